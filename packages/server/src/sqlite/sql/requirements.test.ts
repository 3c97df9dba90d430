import { StatementSync } from 'node:sqlite';
import { expect, it, onTestFinished, vi } from 'vitest';
import { requireNodeSqlite } from './requirements.ts';

it('accepts this Node', () => {
  expect(requireNodeSqlite).not.toThrow();
});

it.each<[string, 'get' | 'run', object]>([
  ['reads text only up to a NUL', 'get', { text: '' }],
  ['stores some binary values as NULL', 'get', { value: null }],
  ['miscounts the changes', 'run', { changes: 0 }],
])('refuses a Node that %s', (defect, method, result) => {
  const spy = vi.spyOn(StatementSync.prototype, method).mockReturnValue(result as never);
  onTestFinished(() => spy.mockRestore());
  expect(requireNodeSqlite).toThrow(
    expect.objectContaining({ code: 'UnsupportedNode', message: expect.stringContaining(defect) }),
  );
});
