import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';

test('this version of Node knows every flag, so V8 prints nothing', () => {
  const url = new URL('../../dist/serve/tune-v8.js', import.meta.url);
  const program = `import(${JSON.stringify(url)}).then(({ tuneV8 }) => tuneV8())`;
  const result = spawnSync(process.execPath, ['--eval', program], { encoding: 'utf8' });
  expect(result).toMatchObject({ status: 0, stdout: '', stderr: '' });
});
