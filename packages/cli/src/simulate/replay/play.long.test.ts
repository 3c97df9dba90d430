import { generalRaft } from '@polder/core/protocols/internal';
import { formatTrace, parseTrace, type Trace } from '@polder/core/simulation';
import { EVENTS_PER_HASH } from '@polder/core/simulation/internal';
import { expect, test } from 'vitest';
import type { AnyScenario } from '../scenarios.ts';
import { replayTrace } from './play.ts';

const raft = generalRaft() as unknown as AnyScenario;
const recordedRun = raft.record(4);
const trace = parseTrace(formatTrace(recordedRun.trace as Trace));

test('a trace has a hash for every thousand events', () => {
  expect(trace.hashes.length).toBe(Math.floor(recordedRun.events / EVENTS_PER_HASH));
  expect(trace.hashes.length).toBeGreaterThan(2);
});

test('replaying a recorded run does not diverge', async () => {
  const { report, divergence } = await replayTrace(raft, trace, true);
  expect(report.violation).toBeNull();
  expect(divergence).toBeNull();
});

test('finds the event range and the time range in which a run diverges', async () => {
  const hashes = trace.hashes.map((hash, i) => (i >= 2 ? hash + 1 : hash));
  const { divergence } = await replayTrace(raft, { ...trace, hashes }, false);
  expect(divergence).toMatchObject({ afterEvent: 2_000, beforeEvent: 3_000 });
  expect(divergence?.beforeUs).toBeGreaterThan(divergence?.afterUs as number);
  expect(divergence?.afterUs).toBeGreaterThan(0);
});

test('a run that ends earlier than the recorded one diverges', async () => {
  const hashes = [...trace.hashes, 1, 2];
  const { divergence } = await replayTrace(raft, { ...trace, hashes }, false);
  expect(divergence).toMatchObject({ afterEvent: trace.hashes.length * EVENTS_PER_HASH, beforeUs: null });
});

test('rejects a trace that belongs to another scenario, or has more members than the scenario', async () => {
  await expect(replayTrace(raft, { ...trace, scenario: 'paxos' }, false)).rejects.toThrow(
    'belongs to scenario "paxos"',
  );
  const threeMemberOptions = { ...raft.spec.options, replicas: (seed: number) => createThreeReplicas(seed) };
  const template = generalRaft();
  const scenario = new (template.constructor as new (spec: unknown) => AnyScenario)({
    ...raft.spec,
    options: threeMemberOptions,
  });
  await expect(replayTrace(scenario, { ...trace, members: 9 }, false)).rejects.toThrow('the trace has 9 members');
});

function createThreeReplicas(seed: number): unknown {
  const { replicas } = generalRaft().spec.options;
  return typeof replicas === 'function' ? replicas(seed, 3) : replicas;
}
