/** Scenarios for the naive store and the naive Raft implementation. */
import { checkLinearizable } from '../../../checkers/index.ts';
import { blackout, clock, crash, network, partition, pause } from '../../../simulation/faults/index.ts';
import { type ParticipantTypes, participants } from '../../../simulation/participants/index.ts';
import { check, linearizable } from '../../../simulation/search/check.ts';
import { type Scenario, scenario, swarm } from '../../../simulation/search/scenario.ts';
import { milliseconds, seconds } from '../../../simulation/search/spec.ts';
import { type ClientOperation, directWorkload, type WorkloadContext } from '../../../simulation/workloads/index.ts';
import {
  describeLag,
  ELECTION_TIMEOUT_US,
  electionSafety,
  NaiveRaft,
  type RaftMessage,
  type RaftState,
  stateMachineSafety,
} from './raft.ts';
import { describeDivergence, NaiveStore, type StoreMessage, type StoreState } from './store.ts';
import { type BugSwitches, NO_BUGS } from './switches.ts';

const MEMBER_COUNT = 3;
const LEVELS = ['strong', 'strong', 'eventual', 'weak'] as const;

/**
 * The naive store under faults. Each consistency level has different guarantees and therefore its own keys. Only
 * `strong` keys are checked for linearizability.
 */
export function naiveStoreScenario(bugs: Partial<BugSwitches> = {}): Scenario<ParticipantTypes> {
  const switches = { ...NO_BUGS, ...bugs };
  const strongKeysCheck = check('Linearizability', (history) => {
    const { result, violation, reason } = checkLinearizable(history.filter(({ key }) => key.startsWith('strong')));
    return { result, sentence: violation?.sentence ?? reason ?? '' };
  });
  return scenario({
    replicas: participants<StoreMessage, StoreState>({
      name: 'seed-store',
      members: MEMBER_COUNT,
      messages: ['ping', 'ask', 'answer', 'write', 'written'],
      create: (self) => new NaiveStore(self, switches),
      settled: (states) => describeDivergence(states.filter((state) => state !== null)),
    }),
    clients: 8,
    thinkUs: milliseconds(40),
    timeScaleUs: milliseconds(200),
    faultPhaseUs: seconds(3),
    latency: { type: 'exponential', minUs: 1_000, meanUs: milliseconds(15) },
  })
    .workload(
      directWorkload('levels', 'register', (context) =>
        readOrWrite(`${LEVELS[context.draw(4)]} ${context.draw(2)}`, context),
      ),
    )
    .faults(swarm(partition(), network.any(), pause(), clock.jump(1_000)))
    .sometimes('an outcome is unknown', ({ operations }) => operations.info > 0)
    .eventually('whatever spreads is the same everywhere', { withinUs: seconds(2) })
    .check(strongKeysCheck);
}

/** The naive Raft under faults. */
export function naiveRaftScenario(bugs: Partial<BugSwitches> = {}): Scenario<ParticipantTypes> {
  const switches = { ...NO_BUGS, ...bugs };
  return scenario({
    replicas: participants<RaftMessage, RaftState>({
      name: 'seed-raft',
      members: MEMBER_COUNT,
      messages: ['requestVote', 'vote', 'append', 'appended'],
      create: (self) => new NaiveRaft(self, switches),
      always: [electionSafety, stateMachineSafety],
      settled: (states) => describeLag(states.filter((state) => state !== null)),
      leads: ({ role }) => role === 'leader',
    }),
    clients: 3,
    thinkUs: milliseconds(60),
    timeScaleUs: milliseconds(200),
    faultPhaseUs: seconds(3),
  })
    .workload(directWorkload('registers', 'register', (context) => readOrWrite(`key-${context.draw(3)}`, context)))
    .faults(swarm(partition(), network.any(), crash(), blackout(), pause()))
    .always({
      name: 'Terms take time',
      holds: ({ simulation }) => {
        const terms = simulation.status().map((status) => (status?.state as RaftState | undefined)?.term ?? 0);
        const maxTerm = (MEMBER_COUNT * simulation.nowUs) / ELECTION_TIMEOUT_US;
        const term = Math.max(...terms);
        return term <= maxTerm ? true : `term ${term} was reached in less than ${term} election timeouts`;
      },
    })
    .sometimes('the leader changes', ({ simulation }) =>
      simulation.status().some((status) => status?.leads === true && (status.state as RaftState).term > 2),
    )
    .eventually('one leader, and the same log everywhere', { withinUs: seconds(2) })
    .check(linearizable());
}

function readOrWrite(key: string, { draw, fresh }: WorkloadContext): ClientOperation {
  return draw(2) === 0 ? { f: 'read', key, value: null } : { f: 'write', key, value: fresh() };
}
