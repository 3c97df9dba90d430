/** Runs Node's tests in real Node, and prints whether each passes. Arguments: the test folder, then the test names. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';

const [folder = '', ...names] = process.argv.slice(2);
for (const name of names) {
  const cwd = temporaryDirectory();
  const options = { cwd, env: { SCRATCH: join(cwd, 'scratch') }, stdio: 'ignore', timeout: 20_000 } as const;
  const { status } = spawnSync(process.execPath, [join(folder, 'parallel', name)], {
    ...options,
    killSignal: 'SIGKILL',
  });
  console.log(JSON.stringify([name, status === 0 ? 'passes' : 'fails']));
}
