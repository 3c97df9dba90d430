/**
 * A child process that runs one benchmark of `simulator.ts` with the packages of one checkout. Its parent sends it the
 * seeds to run.
 */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { CampaignReport } from '@polder/core/simulation';
import type { SeedRange } from './checkouts.ts';

/** The work done in one timed slice of the benchmark, and the CPU time that all threads used for it. */
export interface Slice {
  /** Number of delivered frames, fired timers, completed disk operations and client requests. */
  readonly events: number;
  readonly simulatedUs: number;
  readonly cpuUs: number;
}

interface SeedRunner {
  run(seeds: SeedRange): Pick<CampaignReport, 'events' | 'simulatedUs' | 'violations'>;
}

const [, , checkout = '', benchmarkName] = process.argv;
const require = createRequire(join(checkout, 'package.json'));
const core: typeof import('@polder/core/simulation') = require('@polder/core/simulation');
// An older checkout has these scenarios in its public entry point.
const scenarios: typeof import('@polder/core/protocols/internal') = {
  ...core,
  ...('generalRaft' in core ? {} : require('@polder/core/protocols/internal')),
};
const { generalRaft } = scenarios;
const { milliseconds, raft, Simulation, seconds } = core;

const MEMBERS = 5;

/** The benchmarks by name. Each `general…` function creates the default fault scenario of its protocol. */
const RUNNERS = {
  raft: generalRaft,
  paxos: scenarios.generalPaxos,
  pbft: scenarios.generalPbft,
  registers: scenarios.generalRegisters,
  production: createProductionRunner,
  idle: createIdleRunner,
} satisfies Record<string, () => SeedRunner>;

export type BenchmarkName = keyof typeof RUNNERS;

/** Raft with production settings: three clients, election timeouts of 1 to 2 s, and runs of 60 s. */
function createProductionRunner(): SeedRunner {
  return generalRaft(
    { timing: {} },
    {
      replicas: (_, members) => raft(members ?? MEMBERS, { timing: {}, snapshotEntries: 60, trailingEntries: 20 }),
      clients: 3,
      thinkUs: seconds(1),
      timeoutUs: seconds(6),
      timeScaleUs: seconds(1),
      faultPhaseUs: seconds(60),
      latency: { type: 'uniform', minUs: 100, maxUs: milliseconds(1) },
    },
  );
}

/** A single cluster without clients. Each seed advances this cluster by 100 s instead of starting a new run. */
function createIdleRunner(): SeedRunner {
  const simulation = new Simulation({ protocol: raft(MEMBERS, { timing: {} }), seed: 1 });
  return {
    run: ({ seeds }) => {
      const { events, nowUs } = simulation;
      simulation.run(seconds(100 * seeds));
      return { events: simulation.events - events, simulatedUs: simulation.nowUs - nowUs, violations: [] };
    },
  };
}

const runner: SeedRunner = RUNNERS[benchmarkName as BenchmarkName]();

process.on('message', (seeds: SeedRange) => {
  const cpuAtStart = process.cpuUsage();
  const { events, simulatedUs, violations } = runner.run(seeds);
  const { user, system } = process.cpuUsage(cpuAtStart);
  if (violations.length > 0) throw new Error(`seed ${violations[0]?.seed}: ${violations[0]?.sentence}`);
  process.send?.({ events, simulatedUs, cpuUs: user + system } satisfies Slice);
});
process.send?.('ready');
