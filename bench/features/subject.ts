/** A child process that times rows with the packages and a member of one checkout. The n-th seed selects the n-th row. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { RandomStreams } from '@polder/core/simulation';
import { temporaryDirectory } from '@polder/test-support/directories';
import type { SeedRange } from '../checkouts.ts';
import { Cluster, readChildrenCpuMs } from '../kv/cluster.ts';
import { FEATURES } from './catalogue.ts';
import { type Feature, MAX_GROWTH, PATIENT, type Trial } from './feature.ts';

export interface Cost {
  readonly size: number;
  /** For each unit, of the caller, its commands and the member together. */
  readonly cpuUs: number;
  /** The revisions of the member's store for each unit. */
  readonly commits: number;
  readonly seconds: number;
}

/** The costs at the sizes that succeeded, and the error at the first that did not. */
export interface RowResult {
  readonly costs: readonly Cost[];
  readonly error: string | null;
}

const COMMAND_TIMEOUT_MS = 120_000;

const [, , checkout = '', mode, ...rowNames] = process.argv;
const load: Trial['load'] = createRequire(join(checkout, 'package.json'));
const cluster = await Cluster.start({ name: 'polder', members: 1, checkout });
const address = cluster.addresses.join();
let trialCount = 0;

async function polder(...args: string[]): Promise<void> {
  const child = spawn(process.execPath, [join(checkout, 'packages/cli/bin/polder.js'), ...args], {
    stdio: ['ignore', 'ignore', 'pipe'],
    timeout: COMMAND_TIMEOUT_MS,
  });
  const [errorText, [code]] = await Promise.all([text(child.stderr), once(child, 'exit')]);
  if (code !== 0) throw new Error(`exit code ${code} ${errorText}`);
}

function readTotalCpuUs(): number {
  const { user, system } = process.cpuUsage();
  return user + system + 1_000 * (readChildrenCpuMs() + cluster.cpuMs());
}

async function runTrial({ prepare, units }: Feature, size: number, seed: number): Promise<Cost> {
  await using resources = new AsyncDisposableStack();
  const directory = resources.adopt(temporaryDirectory(), (path) => rmSync(path, { recursive: true }));
  const store = resources.use(await load('@polder/client').connect(address, PATIENT));
  const name = `trial-${++trialCount}`;
  const readRevision = async (): Promise<number> => (await store.get(name)).revision;
  const random = new RandomStreams(seed);
  const below = (limit: number): number => random.nextInt(0, 0, limit);
  const work = await prepare({ size, name, checkout, store, address, directory, resources, below, load, polder });
  const before = { revision: await readRevision(), cpuUs: readTotalCpuUs(), ms: performance.now() };
  await work();
  const seconds = (performance.now() - before.ms) / 1_000;
  const cpuUs = (readTotalCpuUs() - before.cpuUs) / (units ?? size);
  return { size, cpuUs, seconds, commits: ((await readRevision()) - before.revision) / (units ?? size) };
}

async function runRow(feature: Feature, seed: number): Promise<RowResult> {
  const costs: Cost[] = [];
  try {
    await runTrial(feature, 10 * feature.size, seed);
    for (const size of [1, 10, 100].map((factor) => factor * feature.size)) {
      const trials: Cost[] = [];
      // A single trial that suggests growth may only have met a garbage collection.
      const seemsToGrow = (): boolean => (trials[0]?.cpuUs ?? 0) > MAX_GROWTH * (costs.at(-1)?.cpuUs ?? Infinity);
      while (trials.length < (mode === 'quick' && !seemsToGrow() ? 1 : 3))
        trials.push(await runTrial(feature, size, seed));
      costs.push(trials.toSorted((a, b) => a.cpuUs - b.cpuUs)[trials.length >> 1] as Cost);
    }
    return { costs, error: null };
  } catch (error) {
    return { costs, error: String(error) };
  }
}

process.on('message', ({ from }: SeedRange) => {
  const name = rowNames[from - 1] as string;
  console.error(name);
  void runRow(FEATURES.get(name) as Feature, from).then((result) => process.send?.(result));
});
process.once('SIGTERM', () => process.exit());
process.once('disconnect', () => process.exit());
process.send?.('ready');
