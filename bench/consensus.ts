/**
 * Compares the write performance of Raft, Multi-Paxos, PBFT, and registers at the `strong` consistency level. Real
 * clusters get the same load in alternating rounds.
 */

import { generateKeyPairSync } from 'node:crypto';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster } from './kv/cluster.ts';
import { describeMachine, type LoadSummary, measureAlternating, measureWarm, summarize } from './kv/kv.ts';
import { LoadGenerator } from './kv/load.ts';
import { formatInteger, formatQuotient, markdownTable } from './markdown.ts';
import { createPolderRequests } from './registers/requests.ts';

type WriteOperation = 'put' | 'strong write';

/** Every member serves the registers regardless of its consensus protocol, so the registers row uses a Raft cluster. */
const PROTOCOLS: readonly { title: string; name: string; members: number; write: WriteOperation }[] = [
  { title: 'Raft', name: 'raft', members: 3, write: 'put' },
  { title: 'Multi-Paxos', name: 'paxos', members: 3, write: 'put' },
  { title: 'Registers, strong', name: 'raft', members: 3, write: 'strong write' },
  { title: 'Raft', name: 'raft', members: 4, write: 'put' },
  { title: 'PBFT', name: 'pbft', members: 4, write: 'put' },
];
const FULL_PLAN = { rounds: 7, sliceMs: 1_000 } as const;
const QUICK_PLAN = { rounds: 3, sliceMs: 700 } as const;
const MANY_CALLERS = 64;
/** Each member compiles its own code. A shorter warm-up would compare the protocols' compile times. */
const WARM_UP = { rounds: 15, sliceMs: 2_000 } as const;
const KEY_COUNT = 1_000;
const VALUE_BYTES = 256;

interface Row extends LoadSummary {
  readonly protocol: string;
  readonly members: number;
  readonly callers: number;
}

export interface ConsensusReport {
  /** The machine's load average at the end of the benchmark. */
  readonly load: number;
  readonly rows: readonly Row[];
}

export async function benchConsensus(progress: (line: string) => void, quick: boolean): Promise<ConsensusReport> {
  const plan = quick ? QUICK_PLAN : FULL_PLAN;
  const generators: LoadGenerator<WriteOperation>[] = [];
  for (const { title, name, members } of PROTOCOLS) {
    progress(`starting ${members} members: ${title}`);
    const getExtraFlags = (member: string, root: string): string[] => [
      '--consensus',
      name,
      ...createKeyFlags(name, members, member, root),
    ];
    const cluster = await Cluster.start({ name: 'polder', members, getExtraFlags });
    generators.push(
      await LoadGenerator.start<WriteOperation>({
        cluster,
        createRequests: createPolderRequests,
        keys: KEY_COUNT,
        valueBytes: VALUE_BYTES,
      }),
    );
  }
  const createLoadRunners = (callers: number) =>
    generators.map((generator, i) => (ms: number) => generator.run(PROTOCOLS[i]?.write ?? 'put', callers, ms));
  await measureAlternating(createLoadRunners(MANY_CALLERS), WARM_UP);
  const rows: Row[] = [];
  // Many callers come first, because they would need another warm-up after the long row of a single caller.
  for (const callers of [MANY_CALLERS, 1]) {
    progress(`measuring writes, callers: ${callers}`);
    const slices = await measureWarm(createLoadRunners(callers), callers, plan);
    for (const [i, { title: protocol, members }] of PROTOCOLS.entries()) {
      rows.push({ protocol, members, callers, ...summarize(slices[i] ?? []) });
    }
  }
  for (const generator of generators) {
    generator.close();
    await generator.cluster.stop();
  }
  return { load: describeMachine().load, rows };
}

/** Returns a member's signing key flags, generating the key files on first use. Only PBFT needs them. */
export function createKeyFlags(protocol: string, memberCount: number, memberName: string, root: string): string[] {
  if (protocol !== 'pbft') return [];
  const publicKeysFile = join(root, 'public-keys');
  if (!existsSync(publicKeysFile)) {
    const lines = Array.from({ length: memberCount }, (_, i) => {
      const { privateKey, publicKey } = generateKeyPairSync('ed25519');
      writeFileSync(join(root, `m${i + 1}.key`), privateKey.export({ format: 'pem', type: 'pkcs8' }), { mode: 0o600 });
      return `m${i + 1} ${publicKey.export({ format: 'der', type: 'spki' }).toString('base64')}\n`;
    });
    writeFileSync(publicKeysFile, lines.join(''));
  }
  return ['--signing-key-file', join(root, `${memberName}.key`), '--public-keys-file', publicKeysFile];
}

/** Formats the Markdown table for docs/reference/benchmarks.md. */
export function formatConsensusTable({ rows, load }: ConsensusReport): string {
  const singleCallerRows = rows.filter(({ callers }) => callers === 1);
  const manyCallerRows = rows.filter(({ callers }) => callers > 1);
  const [raftSingle] = singleCallerRows;
  const [raftMany] = manyCallerRows;
  const many = `${raftMany?.callers} callers`;
  const header = [
    'protocol / Raft with 3 members',
    'throughput, 1 caller',
    `throughput, ${many}`,
    `CPU, ${many}`,
    `writes/s, ${many}`,
  ];
  const lines = manyCallerRows.map(({ protocol, members, opsPerSecond, serverCpuUs }, i) => [
    `${protocol}, ${members} members`,
    formatQuotient(singleCallerRows[i]?.opsPerSecond, raftSingle?.opsPerSecond),
    formatQuotient(opsPerSecond, raftMany?.opsPerSecond),
    formatQuotient(serverCpuUs, raftMany?.serverCpuUs),
    formatInteger(opsPerSecond),
  ]);
  return `${markdownTable(header, lines)}\n\nFinal load average: ${load.toFixed(1)}`;
}
