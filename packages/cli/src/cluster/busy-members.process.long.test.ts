import { join } from 'node:path';
import { polderProgram, startBreakablePolder } from '@polder/test-support/polder-process';
import { ProcessCluster } from '@polder/test-support/process-cluster';
import { expect, onTestFinished, test } from 'vitest';
import { runInProcess } from '../../test/in-process.ts';

/** A command that waited this long would fail its test. */
const LONG_TIMEOUT_MS = 600_000;

const listCommands = ({ directory }: ProcessCluster, member: string): string[][] => [
  ['status'],
  ['registers', 'status'],
  ['member', 'list'],
  ['get', 'a'],
  ['registers', 'list'],
  ['registers', 'list', '--member', member],
  ['slow', member, '--delay-ms', '0'],
  ['heal'],
  ['snapshot', 'save', join(directory, 'leader.backup')],
  ['snapshot', 'save', join(directory, 'named.backup'), '--member', member],
];

function run(cluster: ProcessCluster, args: readonly string[], timeoutMs = LONG_TIMEOUT_MS) {
  const flags = [`--endpoints=${cluster.addresses.join()}`, `--timeout-ms=${timeoutMs}`];
  return runInProcess(...args.toSpliced(args.includes('--') ? args.indexOf('--') : args.length, 0, ...flags));
}

async function expectSuccess(cluster: ProcessCluster, commands: readonly string[][]): Promise<void> {
  await Promise.all(
    commands.map(async (args) => {
      const { code, stderr } = await run(cluster, args);
      expect.soft(code, `${args.join(' ')}: ${stderr}`).toBe(0);
    }),
  );
}

test('commands wait for a busy member until their time limit, but not for a stopped one', async () => {
  const cluster = await ProcessCluster.launch(polderProgram({ getExtraFlags: () => ['--breakable'] }), 1);
  onTestFinished(() => cluster.close());
  const commands = [...listCommands(cluster, 'm1'), ['put', 'b', '1'], ['transfer', 'm1']];
  cluster.signalAll('SIGSTOP');
  const patient = expectSuccess(cluster, [...commands, ['lock', 'a', '--', 'true']]);
  const impatient = await Promise.all(commands.map((args) => run(cluster, args, 5_500)));
  cluster.signalAll('SIGCONT');
  await patient;
  expect(impatient.map(({ code }) => code)).not.toContain(0);
  expect(impatient[0]).toMatchObject({ code: 3, stderr: expect.stringContaining('did not respond within 5500 ms') });

  for (const member of cluster.members) await cluster.kill(member);
  for (const args of commands) expect((await run(cluster, args)).code, args.join(' ')).not.toBe(0);
});

test('commands do not wait for one hung member of three', async () => {
  const cluster = await startBreakablePolder();
  onTestFinished(() => cluster.close());
  await expectSuccess(
    cluster,
    ['m2', 'm3'].map((name) => ['registers', 'list', '--level', 'strong', '--member', name]),
  );
  cluster.members[0]?.child?.kill('SIGSTOP');
  await expectSuccess(cluster, listCommands(cluster, 'm2'));
  expect((await run(cluster, ['heal'])).stderr).toContain(
    `${cluster.addresses[0]} does not respond, and keeps its faults`,
  );
});
