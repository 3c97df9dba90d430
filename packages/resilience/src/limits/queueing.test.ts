/** Checks the policies that queue calls against a model of their capacity, under random load. */
import { expect, test } from 'vitest';
import { adaptiveLimit, bulkhead, pipeline, rateLimit, timeout } from '../index.ts';
import { Runtime } from '../runtime/runtime.ts';
import { VirtualPlatform } from '../testing/index.ts';

interface Load {
  now: number;
  running: number;
  readonly starts: number[];
}

/** `free` is the number of calls that could start now. */
const POLICIES = {
  window: {
    create: (runtime: Runtime) => rateLimit({ permits: 3, per: 100, waitFor: 400, runtime }),
    free: ({ now, starts }: Load) => 3 - starts.filter((start) => start > now - 99.99).length,
  },
  bucket: {
    create: (runtime: Runtime) => rateLimit({ permits: 1, per: 40, burst: 2, waitFor: 400, runtime }),
    free: ({ now, starts }: Load) =>
      Math.min(2, ...starts.map((start, index) => Math.floor(2 + (now - start) / 40 + 1e-6) - (starts.length - index))),
  },
  bulkhead: {
    create: (runtime: Runtime) => bulkhead({ limit: 2, queue: 10, queueFor: 400, runtime }),
    free: ({ running }: Load) => 2 - running,
  },
  adaptive: {
    create: (runtime: Runtime) => adaptiveLimit({ initial: 3, min: 3, max: 3, queue: 10, queueFor: 400, runtime }),
    free: ({ running }: Load) => 3 - running,
  },
};
type Name = keyof typeof POLICIES;

async function findViolations(names: readonly Name[], seed: number): Promise<string[]> {
  const clock = new VirtualPlatform(seed);
  const { runtime } = clock;
  const below = (bound: number) => Math.floor(runtime.random() * bound);
  const policies = names.map((name) => POLICIES[name].create(runtime));
  const pipelines = [90, 250, 5_000].map((after) => pipeline('a', timeout({ after, runtime }), ...policies));
  const load: Load = { now: 0, running: 0, starts: [] };
  const listFull = () => names.filter((name) => POLICIES[name].free({ ...load, now: runtime.now() }) < 1);
  const waiting = new Set<AbortController>();
  const violations: string[] = [];
  for (let step = 0; step < 120; step++) {
    const caller = new AbortController();
    const work = async () => {
      violations.push(...listFull().map((name) => `${name} is exceeded in step ${step}`));
      waiting.delete(caller);
      load.starts.push(runtime.now());
      load.running++;
      await new Promise<void>((resolve) => runtime.platform.schedule(below(4) === 0 ? 300 : 1, resolve));
      load.running--;
    };
    waiting.add(caller);
    void pipelines[below(3)]?.tryRun(work, { signal: caller.signal }).then(() => waiting.delete(caller));
    if (below(4) === 0) [...waiting][below(waiting.size)]?.abort();
    await clock.advance(below(35) + 0.25);
    if (names.length === 1 && waiting.size > 0 && listFull().length === 0) violations.push(`idle in step ${step}`);
  }
  await clock.advance(1_000);
  if (waiting.size > 0) violations.push('a call waits beyond its limit');
  if (load.starts.length < 10) violations.push('calls are starved');
  return violations;
}

const NAMES = Object.keys(POLICIES) as Name[];

test.each(NAMES)('alone, %s keeps its limit and is never idle while a call waits', async (name) => {
  for (let seed = 1; seed <= 8; seed++) expect(await findViolations([name], seed), `seed ${seed}`).toEqual([]);
});

test.each(NAMES.flatMap((outer) => NAMES.map((inner) => [outer, inner])))(
  '%s around %s keeps both limits',
  async (...names) => {
    for (let seed = 1; seed <= 3; seed++) expect(await findViolations(names, seed), `seed ${seed}`).toEqual([]);
  },
);

test('a token bucket reaches its rate although timers are coarser than its spacing', async () => {
  const clock = new VirtualPlatform();
  const runtime = new Runtime({
    now: () => clock.now(),
    random: () => clock.random(),
    schedule: (ms, callback) => clock.schedule(Math.ceil(ms), callback),
  });
  const limit = rateLimit({ permits: 10_000, burst: 1, waitFor: '1s', runtime });
  let startCount = 0;
  for (let call = 0; call < 1_000; call++) void limit.run(() => startCount++);
  await clock.advance(50);
  expect(startCount).toBe(501);
});
