/** Tests `polder up` on etcd's default ports, in a separate network namespace. Needs Linux and iproute2. */
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { root } from '@polder/test-support/tree';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { canIsolateNetwork, type RunningCommand, Terminal } from './terminal.test-support.ts';

const POLDER = `exec node '${join(root, 'packages/cli/bin/polder.js')}'`;

describe.runIf(canIsolateNetwork)('polder up', () => {
  let scratch: string;
  let terminal: Terminal;

  beforeEach(async () => {
    scratch = temporaryDirectory();
    terminal = await Terminal.open(scratch);
  });

  afterEach(async () => {
    await terminal.close();
  });

  async function startCluster(data: string): Promise<RunningCommand> {
    const cluster = terminal.start(`${POLDER} up --members 1 --data ${data}`);
    await cluster.waitForOutput(/stays up/);
    return cluster;
  }

  async function runPolder(args: string): Promise<{ code: number | null; output: string }> {
    const { exitCode, output } = terminal.start(`${POLDER} ${args}`);
    return { code: await exitCode, output: output() };
  }

  test('when several clusters start together, one gets port 2379 and the others print a notice', async () => {
    const outputs = (await Promise.all(['a', 'b', 'c'].map(startCluster))).map(({ output }) => output());
    expect(outputs.filter((output) => /http:\/\/127\.0\.0\.1:2379 +127\.0\.0\.1:2380 /.test(output))).toHaveLength(1);
    expect(outputs.filter((output) => output.includes('does not use the default port 2379'))).toHaveLength(2);
  });

  test('uses other ports if another program listens on 2380', async () => {
    await terminal.start(`exec node -e "net.createServer().listen(2380, () => console.log('up'))"`).waitForOutput(/up/);
    expect((await startCluster('a')).output()).toContain('does not use the default port 2379');
  });

  test.each(['SIGTERM', 'SIGKILL'] as const)(
    'after %s stops a cluster, writes meant for it do not reach a new cluster on the same ports',
    async (signal) => {
      const first = await startCluster('first');
      first.signal(signal);
      await first.exitCode;
      await expect.poll(async () => (await runPolder('status --endpoints 127.0.0.1:2379')).output).toContain('refused');
      expect((await startCluster('second')).output()).toContain('127.0.0.1:2379');
      expect(await runPolder('put key value --data first')).toMatchObject({
        code: 3,
        output: expect.stringContaining('The cluster is not running'),
      });
      expect((await runPolder('get key --data second')).output).not.toContain('value');
      expect(await runPolder('up --data first')).toMatchObject({
        code: 1,
        output: expect.stringContaining('is taken'),
      });
    },
  );
});
