import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { startPolder } from '../test/processes.ts';

test('the three examples in --help work when run in order', async () => {
  const directory = temporaryDirectory();
  const env = { XDG_STATE_HOME: directory, TMPDIR: directory, POLDER_ENDPOINTS: undefined, POLDER_DATA: undefined };
  const help = startPolder(['--help']);
  await help.closed;
  const examples = [...help.stdout.matchAll(/^ {2}polder (.*?) +#/gm)].map(([, args = '']) => args.split(' '));
  expect(examples).toHaveLength(3);
  const [upArgs = [], ...otherExamples] = examples;
  // Override only the ports, because a real cluster may be using the default ports.
  const cluster = startPolder([...upArgs, '--base-port=0'], env);
  await expect.poll(() => cluster.stderr).toContain('The cluster stays up');
  for (const args of otherExamples) {
    const run = startPolder(args, env);
    expect(await run.closed, run.stderr).toBe(0);
    expect(run.stdout).not.toBe('');
  }
  expect(await cluster.stop('SIGINT')).toBe(0);
});
