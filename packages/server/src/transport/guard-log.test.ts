import { expect, onTestFinished, test, vi } from 'vitest';
import { guardLog } from './guard-log.ts';

test('a destination that keeps failing causes one warning', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  const log = guardLog({ write: () => Promise.reject(new Error('disk full')) });
  for (const line of ['a', 'b']) await log.write(line);
  expect(warn.mock.calls).toMatchObject([[expect.stringContaining('disk full'), { code: 'LogFailed' }]]);
});
