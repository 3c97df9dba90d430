/**
 * A child process that simulates service.ts, using the Polder packages of a given Git checkout. Its parent sends it the
 * seeds to run.
 */
import { createRequire } from 'node:module';
import { join } from 'node:path';

/** The work simulated in one round, and the CPU time that all threads spent on it. */
export interface Round {
  readonly simulatedUs: number;
  readonly operations: number;
  readonly cpuUs: number;
}

const require = createRequire(join(process.argv[2] ?? '', 'package.json'));
const core: typeof import('@polder/core/simulation') = require('@polder/core/simulation');
const { program, run }: typeof import('@polder/testing') = require('@polder/testing');
const { check, crash, directWorkload, disk, network, partition, scenario, swarm } = core;

const replicas = await program(new URL('service.ts', import.meta.url), {
  members: 3,
  operation: async ({ f, key, value }, { fetch }) => {
    const put = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ value }) };
    const response = await fetch(`http://localhost/notes/${key}`, f === 'put' ? put : {});
    const note = (await response.json()) as { readonly value: number } | null;
    if (!response.ok) throw new Error(`status ${response.status}`);
    return note?.value ?? null;
  },
});

const workload = directWorkload('notes', 'none', ({ draw, fresh }) => {
  const key = `k${draw(8)}`;
  return draw(2) === 0 ? { f: 'put', key, value: fresh() } : { f: 'get', key, value: null };
});
const noUnwrittenReadsCheck = check('Written', (history) => {
  const values = new Set(history.flatMap(({ type, value }) => (type === 'invoke' ? [value] : [])));
  const isValid = history.every(({ type, value }) => type !== 'ok' || values.has(value));
  return {
    result: isValid ? 'valid' : 'invalid',
    sentence: isValid ? '' : 'a read returned a note that was never written',
  };
});
const notesScenario = scenario({ replicas })
  .workload(workload)
  .faults(swarm(partition(), network.any(), crash(), disk.slow()))
  .check(noUnwrittenReadsCheck);

async function runRound(seeds: { readonly from: number; readonly seeds: number }): Promise<Round> {
  const cpuAtStart = process.cpuUsage();
  const { simulatedUs, operations, violations } = await run(notesScenario, seeds);
  const { user, system } = process.cpuUsage(cpuAtStart);
  if (violations.length > 0) throw new Error(`seed ${violations[0]?.seed}: ${violations[0]?.sentence}`);
  return { simulatedUs, operations: operations.ok, cpuUs: user + system };
}

process.on(
  'message',
  (seeds: Parameters<typeof runRound>[0]) => void runRound(seeds).then((round) => process.send?.(round)),
);
process.send?.('ready');
