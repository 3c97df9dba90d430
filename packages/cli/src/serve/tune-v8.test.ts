import { spawnSync } from 'node:child_process';
import { syncBuiltinESMExports } from 'node:module';
import v8 from 'node:v8';
import { expect, onTestFinished, test, vi } from 'vitest';
import { tuneV8 } from './tune-v8.ts';

test('the heap grows by half while it is large, and fourfold otherwise', () => {
  const statistics = v8.getHeapStatistics();
  const getStatistics = vi.spyOn(v8, 'getHeapStatistics');
  const setFlags = vi.spyOn(v8, 'setFlagsFromString').mockReturnValue();
  syncBuiltinESMExports();
  vi.useFakeTimers();
  onTestFinished(() => {
    vi.useRealTimers();
    vi.restoreAllMocks();
    syncBuiltinESMExports();
  });
  tuneV8();
  for (const megabytes of [50, 400, 600, 50]) {
    getStatistics.mockReturnValue({ ...statistics, used_heap_size: megabytes * 1e6 });
    vi.advanceTimersToNextTimer();
  }
  const flags = setFlags.mock.calls.join(' ');
  expect(flags.match(/(?<=--heap-growing-percent=)\d+/g)).toEqual(['300', '50', '300']);
});

test('this version of Node knows every flag, so V8 prints nothing', () => {
  const url = new URL('../../dist/serve/tune-v8.js', import.meta.url);
  const program = `import(${JSON.stringify(url)}).then(({ tuneV8 }) => tuneV8())`;
  const result = spawnSync(process.execPath, ['--eval', program], { encoding: 'utf8' });
  expect(result).toMatchObject({ status: 0, stdout: '', stderr: '' });
});
