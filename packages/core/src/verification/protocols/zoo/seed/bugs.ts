/**
 * The bugs of a naive store and a naive Raft. Each entry injects one bug, except that the last entry of each system
 * injects them all. In the bug IDs, "seed" refers to these naive systems, not to a random seed.
 */
import type { ParticipantTypes } from '../../../simulation/participants/index.ts';
import type { Scenario } from '../../../simulation/search/scenario.ts';
import { type Bug, type BugDefinition, defineBugs } from '../bug.ts';
import { naiveRaftScenario, naiveStoreScenario } from './scenarios.ts';
import { type BugSwitches, NO_BUGS } from './switches.ts';

type BugSelection = Partial<BugSwitches>;

const ALL_BUGS = Object.fromEntries(Object.keys(NO_BUGS).map((name) => [name, true])) as BugSelection;

/**
 * Defines the bugs of one naive system. Their `caughtBy.type` is `seed`, which marks a scenario that runs a naive
 * system. The usual type, `general`, is for scenarios that run the production code.
 */
function defineNaiveBugs(
  createScenario: (change: BugSelection) => Scenario<ParticipantTypes>,
  table: Readonly<Record<string, BugDefinition<BugSelection, BugSelection, ParticipantTypes>>>,
): readonly Bug[] {
  return defineBugs({ applyChange: (change) => change, createScenario }, table).map((bug) => ({
    ...bug,
    caughtBy: { type: 'seed', seeds: bug.caughtBy.seeds },
  }));
}

const STORE_BUGS = defineNaiveBugs(naiveStoreScenario, {
  's1-seed-counts-only-the-reachable': {
    breaks: 'the majority is computed over the reachable members, so an isolated node is a majority',
    source: 'Gifford, "Weighted voting for replicated data" (1979)',
    change: { countsOnlyReachable: true },
  },
  's2-seed-heals-without-exchange': {
    breaks: 'healing a partition exchanges no data',
    source: 'Demers and others, "Epidemic algorithms for replicated database maintenance" (1987): anti-entropy',
    change: { skipsSyncAfterPartition: true },
  },
  's3-seed-rolls-back-by-deleting': {
    breaks: 'a write that reached too few members is undone by deleting its key',
    source: 'zoo rule S3',
    change: { rollsBackByDeleting: true },
  },
  's4-seed-orders-by-wall-clock': {
    breaks: 'the later wall clock wins; with equal times an acknowledged write is dropped',
    source: 'Lamport, "Time, clocks, and the ordering of events in a distributed system" (1978)',
    change: { ordersByWallClock: true },
  },
  's5-seed-reads-count-only-holders': {
    breaks: 'a strong read counts only members that have the key, and does not write back',
    source: 'Attiya, Bar-Noy and Dolev, "Sharing memory robustly in message-passing systems" (1995)',
    change: { countsOnlyMembersWithKey: true },
  },
  's6-seed-locks-while-waiting': {
    breaks: 'a node holds its lock while it waits for others, so two nodes that write to each other deadlock',
    source: 'Coffman, Elphick and Shoshani, "System deadlocks" (1971): hold and wait',
    change: { locksWhileWaiting: true },
  },
  's7-seed-sends-once': {
    breaks: 'each write is sent once',
    source:
      'Demers and others, "Epidemic algorithms for replicated database maintenance" (1987): direct mail can lose updates',
    change: { sendsOnce: true },
  },
  's1-seed-store-as-written': {
    extraRules: ['S2', 'S3', 'S4', 'S5', 'S6', 'S7'],
    breaks: 'all bugs of the store together',
    source: 'the sources of the individual bugs',
    change: ALL_BUGS,
  },
});

const RAFT_BUGS = defineNaiveBugs(naiveRaftScenario, {
  's8-seed-keeps-nothing': {
    breaks: 'term, vote and log are lost at a restart',
    source: 'Raft paper, Figure 2: currentTerm, votedFor and log[] are persistent',
    change: { persistsNothing: true },
  },
  's8-seed-votes-by-chance': {
    extraRules: ['S9'],
    breaks: 'members vote at random, even twice in a term',
    source: 'Raft paper §5.2, §5.4.1',
    change: { votesRandomly: true },
  },
  's8-seed-races-through-terms': {
    breaks: 'a candidate that reaches nobody raises its term in a loop',
    source: 'Raft paper §5.2: a candidate waits for an election timeout',
    change: { incrementsTermEveryTick: true },
  },
  's9-seed-never-steps-down': {
    breaks: 'a leader ignores later terms',
    source: 'Raft paper §5.1',
    change: { neverStepsDown: true },
  },
  's9-seed-sends-no-entries': {
    breaks: 'heartbeats carry no entries, but the leader counts the entries as replicated',
    source: 'Raft paper §5.3',
    change: { sendsNoEntries: true },
  },
  's9-seed-skips-the-first-entry': {
    breaks: 'the first entry counts as applied from the start',
    source: 'Raft paper, Figure 2: the first index is 1',
    change: { skipsFirstEntry: true },
  },
  's8-seed-raft-as-written': {
    extraRules: ['S9'],
    breaks: 'all bugs of the naive Raft together',
    source: 'the sources of the individual bugs',
    change: ALL_BUGS,
  },
});

export const NAIVE_BUGS: readonly Bug[] = [...STORE_BUGS, ...RAFT_BUGS];
