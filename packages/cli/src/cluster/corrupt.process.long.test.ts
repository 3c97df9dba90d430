/** Injects Byzantine faults into a member of a real PBFT cluster. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { BYZANTINE_FAULTS } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { runProgram } from '../program.ts';
import { clientUrl, readClusterFile } from './cluster-file.ts';

const COMMAND = fileURLToPath(new URL('../../bin/polder.js', import.meta.url));

let directory = '';
let cluster: ChildProcess;

beforeAll(async () => {
  directory = temporaryDirectory();
  const flags = ['--consensus', 'pbft', '--members', '4', '--breakable', '--data', directory];
  cluster = spawn(process.execPath, [COMMAND, 'up', '--base-port=0', ...flags], { stdio: ['pipe', 'ignore', 'pipe'] });
  for await (const line of createInterface({ input: cluster.stderr as NodeJS.ReadableStream })) {
    if (line.startsWith('The cluster stays up')) break;
  }
  cluster.stderr?.resume();
});

afterAll(async () => {
  cluster.kill('SIGTERM');
  if (cluster.exitCode === null) await once(cluster, 'exit');
});

async function polder(...args: string[]): Promise<string> {
  const out: string[] = [];
  const terminal = {
    data: (text: string) => void out.push(text),
    bytes: (bytes: Uint8Array) => void out.push(Buffer.from(bytes).toString()),
    progress: () => undefined,
    style: (_: unknown, text: string) => text,
  };
  expect(await runProgram(args, terminal), args.join(' ')).toBe(0);
  return out.join('\n');
}

it.each(BYZANTINE_FAULTS)('with one Byzantine member of four, the others keep serving and agree: %s', async (fault) => {
  const clusterFile = readClusterFile(directory);
  if (clusterFile === null) throw new Error('the cluster file is missing');
  const [byzantine, ...honest] = clusterFile.members;
  const flagsFor = (member: (typeof honest)[number]) => [
    '--endpoints',
    clientUrl(clusterFile, member),
    '--timeout-ms',
    '60000',
  ];
  await polder('corrupt', byzantine?.name ?? '', '--mode', fault, '--data', directory);
  for (const member of honest) await polder('put', `${fault} ${member.name}`, 'true', ...flagsFor(member));
  for (const writer of honest) {
    for (const reader of honest) {
      expect(
        await polder('get', `${fault} ${writer.name}`, ...flagsFor(reader)),
        `${writer.name} to ${reader.name}`,
      ).toContain('true');
    }
  }
  await polder('heal', '--data', directory);
});
