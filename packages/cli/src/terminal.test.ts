import { expect, onTestFinished, test, vi } from 'vitest';
import { createProcessTerminal } from './terminal.ts';

test.each([
  ['a terminal gets a value with escaped control characters', true, 'a\\u001b[2J\tb\n'],
  ['a pipe gets the exact value', false, 'a\u001b[2J\tb\n'],
])('%s', (_, isTTY, expected) => {
  const original = process.stdout.isTTY;
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  onTestFinished(() => {
    write.mockRestore();
    process.stdout.isTTY = original;
  });
  process.stdout.isTTY = isTTY;
  createProcessTerminal().bytes(Buffer.from('a\u001b[2J\tb\n'));
  expect(String(write.mock.calls[0]?.[0])).toBe(expected);
});
