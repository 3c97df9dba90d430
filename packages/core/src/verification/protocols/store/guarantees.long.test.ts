import { expect, it } from 'vitest';
import { RAFT_RULES } from '../../../consensus/raft/rules.ts';
import { runOnce } from '../../simulation/search/run.ts';
import { scenario } from '../../simulation/search/scenario.ts';
import { BUGS } from '../catalog.ts';
import { paxos } from '../paxos/protocol.ts';
import { type RaftBugHooks, raft } from '../raft/protocol.ts';
import { raftLeases } from '../raft/searches.ts';
import { mapEffects, sendBeforeDurable, skipDiskOperations, withHalfQuorum } from '../zoo/broken-parts.ts';
import { detect } from '../zoo/bug.ts';
import { createEmptyBugHooks } from './bug-hooks.ts';
import { kv } from './workloads/kv.ts';

const OPTIONS = { checksGuarantees: true, probesReads: true, segmentBytes: 4_096 };

function runWithoutFaults(replicas: ReturnType<typeof raft>) {
  const { spec } = scenario({ replicas, clients: 3, faultPhaseUs: 1_000_000 }).workload(kv.registers());
  return runOnce(spec, 1).violation;
}

it('correct members keep their guarantees across segments of the log', () => {
  expect(runWithoutFaults(raft(3, OPTIONS))).toBeNull();
  expect(runWithoutFaults(paxos(3, OPTIONS))).toBeNull();
});

it.each<[string, Partial<RaftBugHooks>, string]>([
  ['acknowledges entries before its sync', { outbox: sendBeforeDurable('appended') }, 'Durable Commit'],
  ['commits with half of the voters', { rules: withHalfQuorum(RAFT_RULES, 'commit') }, 'Durable Commit'],
  ['never syncs its files', { disk: skipDiskOperations(({ type }) => type === 'sync') }, 'Durable Election'],
  ['never syncs their names', { disk: skipDiskOperations(({ type }) => type === 'syncDirectory') }, 'Durable Election'],
  [
    'releases reads one index early',
    { outbox: mapEffects((effect) => (effect.type === 'readReady' ? { ...effect, index: effect.index - 1 } : effect)) },
    'Read Index',
  ],
])('a member that %s is caught without any fault', (_, change, rule) => {
  const bugHooks: RaftBugHooks = { ...createEmptyBugHooks(), ...change };
  expect(runWithoutFaults(raft(3, { ...OPTIONS, bugHooks }))).toMatchObject({ rule });
});

it('a deposed leader that renews a lease is caught', () => {
  const { violations } = raftLeases({ rules: withHalfQuorum(RAFT_RULES, 'read') }).run({
    seeds: 200,
    onSeed: ({ violation }) => violation === null,
  });
  expect(violations).toMatchObject([{ rule: 'Lease Renewal' }]);
});

it('a read that the reply about the end of the log releases is caught (RI11)', () => {
  const bug = BUGS.find(({ id }) => id === 'log-end-releases-reads') ?? expect.fail();
  expect(detect(bug, { seeds: 40 }).violation).toMatchObject({ rule: 'Read Index' });
});
