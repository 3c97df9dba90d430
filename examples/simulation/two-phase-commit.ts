/**
 * Two-phase commit (Gray, 1978; presumed abort: Mohan and Lindsay, 1983). Member 1 coordinates. A member votes yes only
 * after it has stored its vote. The coordinator announces a decision only once it is stored. A member is in doubt if it
 * has voted yes but does not know the decision. It then asks the coordinator.
 *
 *   npx polder hunt --scenario examples/simulation/two-phase-commit.ts --seeds 1000
 *
 * This finds no violation, unless you inject a `bug` that sends a vote or decision before storing it.
 */
import {
  blackout,
  crash,
  directWorkload,
  disk,
  milliseconds,
  network,
  type Participant,
  type ParticipantTypes,
  participants,
  partition,
  pause,
  type Scenario,
  type Self,
  type StateInvariant,
  scenario,
  seconds,
  swarm,
} from '@polder/testing';

type Json = Parameters<Self<Message>['ok']>[1];
type Operation = Parameters<Participant<Message>['onOperation']>[1];
type Decision = 'commit' | 'abort';

type Message =
  | { readonly type: 'prepare'; readonly transaction: number }
  | { readonly type: 'vote'; readonly transaction: number; readonly yes: boolean }
  | { readonly type: 'decide'; readonly transaction: number; readonly decision: Decision }
  | { readonly type: 'ask'; readonly transaction: number };

interface Transaction {
  prepared: boolean;
  /** The decision while it is being stored. It must not be sent until it is durable. */
  deciding: Decision | null;
  /** The decision once it is stored. */
  decision: Decision | null;
  /** At the coordinator: the members that voted yes. */
  votes: number[];
  /** At the coordinator: the id of the pending client operation, or 0. */
  client: number;
}

interface State {
  transactions: { [transaction: string]: Transaction };
}

const COORDINATOR = 1;
const TIMEOUT_US = milliseconds(300);

/** The injected bug: which message is sent before it is durable. */
export type InjectedBug = 'none' | 'vote' | 'decision';

class Member implements Participant<Message> {
  state: State = { transactions: {} };
  readonly #self: Self<Message>;
  readonly #bug: InjectedBug;

  constructor(self: Self<Message>, bug: InjectedBug) {
    this.#self = self;
    this.#bug = bug;
  }

  onStart(stored: Readonly<Record<string, Json>>): void {
    for (const [name, value] of Object.entries(stored)) {
      const [kind, transaction] = name.split(' ') as [string, string];
      const entry = this.#getTransaction(Number(transaction));
      if (kind === 'prepared') entry.prepared = true;
      else entry.decision = entry.deciding = value as Decision;
    }
    this.#self.setTimer('ask', TIMEOUT_US);
  }

  onOperation(id: number, { value }: Operation): void {
    if (this.#self.member !== COORDINATOR) return this.#self.fail(id, 'not the coordinator', COORDINATOR);
    const transaction = Number(value);
    this.#getTransaction(transaction).client = id;
    this.#self.broadcast({ type: 'prepare', transaction });
    this.#self.setTimer(`give up ${transaction}`, TIMEOUT_US);
  }

  onMessage(from: number, message: Message): void {
    const { transaction } = message;
    const entry = this.#getTransaction(transaction);
    switch (message.type) {
      case 'prepare':
        if (entry.deciding !== null) return;
        // Vote no with a probability of 1 in 8.
        if (this.#self.draw(8) === 0 && !entry.prepared)
          return this.#self.send(from, { type: 'vote', transaction, yes: false });
        this.#self.store(`prepared ${transaction}`, true);
        if (this.#bug === 'vote') this.onStored(`prepared ${transaction}`);
        return;
      case 'vote':
        if (!message.yes) return this.#decide(transaction, 'abort');
        if (!entry.votes.includes(from)) entry.votes.push(from);
        if (entry.votes.length === this.#self.members.length - 1) this.#decide(transaction, 'commit');
        return;
      case 'decide':
        return this.#decide(transaction, message.decision);
      case 'ask':
        // Presumed abort: a transaction that the coordinator has no record of cannot have committed, so abort it.
        if (entry.deciding === null && entry.client === 0) this.#decide(transaction, 'abort');
        else if (entry.decision !== null)
          this.#self.send(from, { type: 'decide', transaction, decision: entry.decision });
        return;
    }
  }

  onStored(name: string): void {
    const [kind, transaction] = name.split(' ') as [string, string];
    const entry = this.#getTransaction(Number(transaction));
    if (kind === 'prepared') {
      entry.prepared = true;
      return this.#self.send(COORDINATOR, { type: 'vote', transaction: Number(transaction), yes: true });
    }
    entry.decision = entry.deciding;
    if (this.#self.member !== COORDINATOR || entry.decision === null) return;
    this.#self.broadcast({ type: 'decide', transaction: Number(transaction), decision: entry.decision });
    if (entry.client !== 0) this.#self.ok(entry.client, entry.decision);
  }

  onTimer(name: string): void {
    if (name !== 'ask') return this.#decide(Number(name.split(' ').at(-1)), 'abort');
    for (const [transaction, { prepared, decision }] of Object.entries(this.state.transactions)) {
      if (prepared && decision === null)
        this.#self.send(COORDINATOR, { type: 'ask', transaction: Number(transaction) });
    }
    this.#self.setTimer('ask', TIMEOUT_US);
  }

  /** Stores a decision. Only the first one counts. */
  #decide(transaction: number, decision: Decision): void {
    const entry = this.#getTransaction(transaction);
    if (entry.deciding !== null) return;
    entry.deciding = decision;
    this.#self.store(`decided ${transaction}`, decision);
    if (this.#bug === 'decision') this.onStored(`decided ${transaction}`);
  }

  #getTransaction(transaction: number): Transaction {
    const { transactions } = this.state;
    transactions[transaction] ??= { prepared: false, deciding: null, decision: null, votes: [], client: 0 };
    return transactions[transaction];
  }
}

/** All members, including the coordinator, make the same decision about a transaction (Gray's atomic commitment). */
const agreement: StateInvariant<State> = {
  name: 'Agreement',
  holds: (states) => {
    const decisions = new Map<string, Decision>();
    for (const state of states) {
      for (const [transaction, { decision }] of Object.entries(state?.transactions ?? {})) {
        if (decision === null) continue;
        const other = decisions.get(transaction) ?? decision;
        if (other !== decision) return `transaction ${transaction} is decided as ${decision} and as ${other}`;
        decisions.set(transaction, decision);
      }
    }
    return true;
  },
};

/**
 * Describes the first unmet liveness condition, or returns null. Every member that voted yes must learn the decision,
 * and a commit must reach all members.
 */
function findLivenessProblem(states: readonly State[]): string | null {
  for (const { transactions } of states) {
    for (const [transaction, { prepared, decision }] of Object.entries(transactions)) {
      if (prepared && decision === null) return `transaction ${transaction} leaves a member in doubt`;
      const commits = states.filter((state) => state.transactions[transaction]?.decision === 'commit').length;
      if (decision === 'commit' && commits < states.length) return `transaction ${transaction} is not committed by all`;
    }
  }
  return null;
}

export function twoPhaseCommit(bug: InjectedBug = 'none', members = 4): Scenario<ParticipantTypes> {
  return scenario({
    replicas: participants<Message, State>({
      name: 'two-phase-commit',
      members,
      messages: ['prepare', 'vote', 'decide', 'ask'],
      create: (self) => new Member(self, bug),
      always: [agreement],
      settled: (states) => findLivenessProblem(states.filter((state) => state !== null)),
    }),
    clients: 2,
    thinkUs: milliseconds(100),
    timeScaleUs: TIMEOUT_US,
  })
    .workload(directWorkload('transactions', 'none', ({ fresh }) => ({ f: 'commit', key: '', value: fresh() })))
    .faults(swarm(partition(), network.any(), crash(), blackout(), pause(), disk.slow()))
    .sometimes('a member is in doubt', ({ simulation }) =>
      simulation.status().some((status) => {
        const transactions = Object.values((status?.state as State | undefined)?.transactions ?? {});
        return transactions.some(({ prepared, decision }) => prepared && decision === null);
      }),
    )
    .eventually('nobody is in doubt', { withinUs: seconds(5) });
}

export default twoPhaseCommit();
