/**
 * Measures model-checking speed and memory per state: `npm run bench -- explore`.
 *
 * To explore a state space that is too large for a test, run this file directly. It prints its progress. Ctrl-C stops
 * it and prints a summary:
 *
 *   node bench/explore.ts --timeouts 3 --proposals 1 --max-states 20000000
 *   node bench/explore.ts --timeouts 2 --crashes 1 --delayed
 */
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import {
  type Exploration,
  Explorer,
  explore,
  type Model,
  raftSystem,
  type SystemBounds,
  SystemModel,
} from '@polder/core/explore';
import { twoPhaseCommit } from '../test/models/two-phase-commit.ts';

const ZERO_BOUNDS: SystemBounds = {
  timeouts: 0,
  proposals: 0,
  crashes: 0,
  duplicates: 0,
  drops: 0,
  persists: 'immediate',
};
const STATES_PER_BATCH = 20_000;

export interface ExploreReport {
  readonly name: string;
  readonly states: number;
  readonly transitions: number;
  readonly depth: number;
  readonly complete: boolean;
  readonly violation: string | null;
  readonly seconds: number;
  readonly statesPerSecond: number;
  /** Memory per entry in the set of visited states. */
  readonly bytesPerState: number;
}

const createRaftModel = (bounds: Partial<SystemBounds>) => new SystemModel(raftSystem(), { ...ZERO_BOUNDS, ...bounds });

export function benchExplore(): ExploreReport[] {
  // Warm up the JIT compiler.
  explore(createRaftModel({ timeouts: 2 }));
  return [
    run('two-phase commit, 7 resource managers', twoPhaseCommit({ managers: 7 })),
    run('Raft, 3 members, 3 timeouts', createRaftModel({ timeouts: 3 })),
    run('Raft, 3 members, 2 timeouts, 1 proposal', createRaftModel({ timeouts: 2, proposals: 1 })),
    run(
      'Raft, 3 members, 2 timeouts, 1 crash, delayed persists',
      createRaftModel({ timeouts: 2, crashes: 1, persists: 'delayed' }),
    ),
  ];
}

function run<State, Action>(name: string, model: Model<State, Action>): ExploreReport {
  const startMs = performance.now();
  return toReport(name, explore(model), performance.now() - startMs);
}

function toReport<State, Action>(
  name: string,
  exploration: Exploration<State, Action>,
  elapsedMs: number,
): ExploreReport {
  const { states, transitions, depth, complete, violation, memoryBytes } = exploration;
  const seconds = elapsedMs / 1_000;
  const figures = { seconds, statesPerSecond: states / seconds, bytesPerState: memoryBytes / states };
  return { name, states, transitions, depth, complete, violation: violation?.sentence ?? null, ...figures };
}

export function formatExplore(reports: readonly ExploreReport[]): string {
  return ['exploration: one thread, properties checked in every state', ...reports.map(format)].join('\n');
}

function format(report: ExploreReport): string {
  const { states, transitions, depth, seconds, statesPerSecond, bytesPerState } = report;
  const outcome = report.violation ?? (report.complete ? 'complete' : 'not complete');
  return [
    `  ${report.name}: ${outcome}`,
    `    ${states} states, ${transitions} transitions, depth ${depth}, in ${seconds.toFixed(1)} s`,
    `    ${Math.round(statesPerSecond)} states/s, ${bytesPerState.toFixed(1)} bytes per visited state`,
  ].join('\n');
}

// ── custom bounds ─────────────────────────────────────────────────────────────────────────────────────────────

async function main(): Promise<void> {
  const numericOption = { type: 'string' } as const;
  const { values } = parseArgs({
    options: {
      timeouts: numericOption,
      proposals: numericOption,
      crashes: numericOption,
      duplicates: numericOption,
      drops: numericOption,
      members: numericOption,
      'max-states': numericOption,
      'max-depth': numericOption,
      delayed: { type: 'boolean' },
      // Also deliver the rejections that only announce a later term.
      notices: { type: 'boolean' },
    },
  });
  const numberOr = (text: string | undefined, fallback: number) => (text === undefined ? fallback : Number(text));
  const { timeouts, proposals, crashes, duplicates, drops } = values;
  const bounds: SystemBounds = {
    timeouts: numberOr(timeouts, 1),
    proposals: numberOr(proposals, 0),
    crashes: numberOr(crashes, 0),
    duplicates: numberOr(duplicates, 0),
    drops: numberOr(drops, 0),
    persists: values.delayed === true ? 'delayed' : 'immediate',
  };
  const system = raftSystem({ members: numberOr(values.members, 3), notices: values.notices === true });
  const model = new SystemModel(system, bounds);
  const unlimited = Number.POSITIVE_INFINITY;
  const explorer = new Explorer(model, {
    maxStates: numberOr(values['max-states'], unlimited),
    maxDepth: numberOr(values['max-depth'], unlimited),
  });
  let interrupted = false;
  process.once('SIGINT', () => {
    interrupted = true;
  });
  const startMs = performance.now();
  while (!interrupted && !explorer.advance(STATES_PER_BATCH)) {
    const { states, depth, waiting } = explorer.progress();
    process.stderr.write(`\r${states} states, depth ${depth}, ${waiting} waiting   `);
    await new Promise((resolve) => setImmediate(resolve));
  }
  process.stderr.write('\n');
  const exploration = explorer.result();
  console.log(format(toReport(`Raft within ${JSON.stringify(bounds)}`, exploration, performance.now() - startMs)));
  const { locals, steps } = model.computed;
  const residentMb = Math.round(process.memoryUsage().rss / 2 ** 20);
  console.log(`    ${locals} per-member states, ${steps} per-member transitions; ${residentMb} MiB resident`);
  for (const line of exploration.violation?.described ?? []) console.log(`    ${line}`);
  if (exploration.violation !== null) process.exitCode = 1;
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) await main();
