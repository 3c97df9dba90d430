import { formatStory, StoryRecorder, type Trace } from '@polder/core/simulation';
import { narrateRun, play, record, run, shrink } from '@polder/testing';
import { expect, test } from 'vitest';
import { createBullmqScenario } from './bullmq.scenario.ts';
import { createRedlockScenario } from './redlock.scenario.ts';
import { createReportsScenario } from './reports.scenario.ts';

const untilFirstViolation = { seeds: 100, onSeed: ({ violation }: { violation: unknown }) => violation === null };

test('finds a lock that outlives its holder, and reports the line that acquired it', async () => {
  const scenario = await createReportsScenario(false);
  const [firstViolation] = (await run(scenario, untilFirstViolation)).violations;
  expect(firstViolation?.rule).toBe('Locks expire');
  const { trace } = await shrink(scenario, (await record(scenario, firstViolation?.seed ?? 0)).trace as Trace, {
    maxRuns: 60,
  });
  const report = formatStory((await narrateRun(scenario, trace.seed, trace)).story, {
    members: 3,
    widthColumns: 2_000,
  });
  expect(report).toMatch(/sends `SETNX report \w+` to member 3 \(\S*reports\.mjs:13,/);
  expect(report).toMatch(/reports\.mjs:13 +if \(\(await redis\.setnx\(/);
  expect(report).not.toMatch(/node_modules|HELLO|\\r\\n/);
});

test('finds no violation if one command both acquires the lock and sets its expiry', async () => {
  expect((await run(await createReportsScenario(true), { seeds: 30 })).violations).toEqual([]);
});

test('a critical section can outlive its lock with redlock’s `using`, unless it checks `expiration`', async () => {
  const { violations } = await run(await createRedlockScenario('using'), untilFirstViolation);
  expect(violations.map(({ rule }) => rule)).toEqual(['One holder']);
  expect((await run(await createRedlockScenario('acquire'), { seeds: violations[0]?.seed ?? 0 })).violations).toEqual(
    [],
  );
});

test('BullMQ completes every job if Redis syncs every write, but loses jobs with everysec', async () => {
  expect((await run(await createBullmqScenario('always'), { seeds: 5 })).violations).toEqual([]);
  const { violations } = await run(await createBullmqScenario('everysec'), untilFirstViolation);
  expect(violations.map(({ rule }) => rule)).toEqual(['Completed']);
});

test('a BullMQ run is deterministic, whether or not its events are recorded for a report', async () => {
  const scenario = await createBullmqScenario('everysec');
  expect(await play(scenario, 2, { onBegin: (startedRun) => new StoryRecorder(startedRun) })).toEqual(
    await play(scenario, 2),
  );
});
