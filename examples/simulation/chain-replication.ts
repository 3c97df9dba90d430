/**
 * Chain replication (van Renesse and Schneider, OSDI 2004) with a fixed chain. Writes enter at the head and travel to
 * the tail, which answers reads. Each member stores a write (an "update" in the paper) before forwarding it. The head
 * responds to the client once the tail has stored the update.
 *
 *   npx polder hunt --scenario examples/simulation/chain-replication.ts --seeds 1000
 *
 * The command finds no violation unless a `bug` is injected, as in chain-replication.long.test.ts.
 */
import {
  blackout,
  type ClientOperation,
  type ComparedProtocol,
  clock,
  crash,
  directWorkload,
  disk,
  type Json,
  linearizable,
  milliseconds,
  network,
  type Participant,
  type ParticipantTypes,
  type Protocol,
  participants,
  partition,
  pause,
  type Scenario,
  type Self,
  type States,
  scenario,
  seconds,
  swarm,
} from '@polder/testing';

interface Update {
  readonly key: string;
  readonly value: Json;
}

/** The head assigns each update a sequence number, starting at 1. */
type Message =
  | { readonly type: 'update'; readonly number: number; readonly update: Update }
  /** The tail has stored all updates up to and including number `through`. */
  | { readonly type: 'acknowledge'; readonly through: number };

interface State {
  /** Whether the member has read its stored updates. */
  started: boolean;
  updates: Update[];
  /** Number of updates that are durable on this member. */
  stored: number;
  /** Number of updates that this member knows to be durable at the tail. */
  acknowledged: number;
  /** At the head: clients that wait until the tail has their update. */
  waiting: { readonly id: number; readonly number: number; readonly value: Json }[];
}

export type InjectedBug =
  | 'none'
  /** Every member answers reads. */
  | 'reads anywhere'
  /**
   * A member forwards an update before storing it. If the head then loses power, it forgets the update and reuses the
   * sequence number for a different one.
   */
  | 'forwards early'
  /** The head acknowledges a write once it is stored locally, without waiting for the tail. */
  | 'answers early';

const RESEND_US = milliseconds(50);

class ChainMember implements Participant<Message> {
  state: State = { started: false, updates: [], stored: 0, acknowledged: 0, waiting: [] };
  readonly #self: Self<Message>;
  readonly #bug: InjectedBug;

  constructor(self: Self<Message>, bug: InjectedBug) {
    this.#self = self;
    this.#bug = bug;
  }

  onStart(stored: Readonly<Record<string, Json>>): void {
    const count = Object.keys(stored).length;
    for (let sequence = 1; sequence <= count; sequence++)
      this.state.updates.push(stored[toStorageKey(sequence)] as unknown as Update);
    this.state.stored = count;
    this.state.started = true;
    this.#self.setTimer('resend', RESEND_US);
  }

  onOperation(id: number, { f, key, value }: ClientOperation): void {
    if (f === 'read') {
      if (!this.#isTail && this.#bug !== 'reads anywhere')
        return this.#self.fail(id, 'not the tail', this.#self.members.length);
      return this.#self.ok(id, this.#readValue(key));
    }
    if (!this.#isHead) return this.#self.fail(id, 'not the head', 1);
    this.#append({ key, value });
    this.state.waiting.push({ id, number: this.state.updates.length, value });
  }

  onMessage(_from: number, message: Message): void {
    switch (message.type) {
      case 'update':
        // Updates are accepted once and in order. Missing ones are retransmitted.
        if (message.number === this.state.updates.length + 1) this.#append(message.update);
        else if (this.#isTail) this.#acknowledge(this.state.stored);
        return;
      case 'acknowledge':
        return this.#acknowledge(message.through);
    }
  }

  onStored(name: string): void {
    const sequence = parseStorageKey(name);
    this.state.stored = sequence;
    if (this.#bug !== 'forwards early') this.#forward(sequence);
    if (this.#isTail) this.#acknowledge(sequence);
    else if (this.#isHead && this.#bug === 'answers early') this.#respondThrough(sequence);
  }

  onTimer(): void {
    for (let sequence = this.state.acknowledged + 1; sequence <= this.state.stored; sequence++) this.#forward(sequence);
    this.#self.setTimer('resend', RESEND_US);
  }

  get #isHead(): boolean {
    return this.#self.member === 1;
  }

  get #isTail(): boolean {
    return this.#self.member === this.#self.members.length;
  }

  #append(update: Update): void {
    const sequence = this.state.updates.push(update);
    this.#self.store(toStorageKey(sequence), { key: update.key, value: update.value });
    if (this.#bug === 'forwards early') this.#forward(sequence);
  }

  #forward(sequence: number): void {
    const update = this.state.updates[sequence - 1];
    if (this.#isTail || update === undefined) return;
    this.#self.send(this.#self.member + 1, { type: 'update', number: sequence, update });
  }

  #acknowledge(through: number): void {
    this.state.acknowledged = Math.max(this.state.acknowledged, through);
    if (!this.#isHead) return this.#self.send(this.#self.member - 1, { type: 'acknowledge', through });
    this.#respondThrough(through);
  }

  #respondThrough(through: number): void {
    const { waiting } = this.state;
    this.state.waiting = waiting.filter(({ number }) => number > through);
    for (const { id, number, value } of waiting) if (number <= through) this.#self.ok(id, value);
  }

  /** Returns the key's latest value that is durable on this member. */
  #readValue(key: string): Json {
    const { updates, stored } = this.state;
    return updates.slice(0, stored).findLast((update) => update.key === key)?.value ?? null;
  }
}

function toStorageKey(sequence: number): string {
  return `update ${sequence}`;
}

function parseStorageKey(name: string): number {
  return Number(name.slice('update '.length));
}

/**
 * The paper's Update Propagation Invariant: the updates that a member has stored are a prefix of the updates of its
 * predecessor in the chain.
 */
function checkUpdatePropagation(states: States<State>): true | string {
  const running = states.flatMap((state, i) => (state?.started === true ? [{ member: i + 1, state }] : []));
  for (const [i, { member, state }] of running.entries()) {
    const predecessor = running[i - 1];
    if (predecessor === undefined) continue;
    for (const [j, update] of state.updates.slice(0, state.stored).entries()) {
      const isSame = JSON.stringify(predecessor.state.updates[j]) === JSON.stringify(update);
      if (!isSame) return `member ${member}'s update ${j + 1} differs from that of member ${predecessor.member}`;
    }
  }
  return true;
}

function findPendingWork(states: States<State>): string | null {
  const updateCount = states[0]?.updates.length ?? 0;
  const laggingIndex = states.findIndex((state) => state?.stored !== updateCount || state.acknowledged !== updateCount);
  return laggingIndex < 0
    ? null
    : `member ${laggingIndex + 1} does not know that all ${updateCount} updates are at the tail`;
}

function chain(members: number, bug: InjectedBug = 'none'): Protocol<ParticipantTypes> {
  return participants<Message, State>({
    name: 'chain-replication',
    members,
    messages: ['update', 'acknowledge'],
    create: (self) => new ChainMember(self, bug),
    always: [{ name: 'Update Propagation', holds: checkUpdatePropagation }],
    settled: findPendingWork,
  });
}

/** Lets `polder compare --with` benchmark this protocol. The chain has no failover. */
export const contestant: ComparedProtocol<ParticipantTypes> = {
  name: 'Chain replication',
  protocol: chain,
  write: (n) => ({ f: 'write', key: `key ${n % 100}`, value: 'x'.repeat(256) }),
  sizes: [3, 5, 7, 9, 15, 21, 31],
  theory: {
    messages: { formula: '2(n − 1)', of: (n) => 2 * (n - 1) },
    delays: 4,
    tolerates: 'no crash (it has no failover)',
  },
};

export function chainReplication(bug: InjectedBug = 'none', members = 3): Scenario<ParticipantTypes> {
  return scenario({
    replicas: chain(members, bug),
    clients: 4,
    timeScaleUs: RESEND_US * 2,
  })
    .workload(
      directWorkload('registers', 'register', ({ draw, fresh }) => {
        // `draw(n)` returns a random integer below n, and `fresh()` a value that is unique within the run.
        const key = `key-${draw(2)}`;
        return draw(2) === 0 ? { f: 'read', key, value: null } : { f: 'write', key, value: fresh() };
      }),
    )
    .faults(swarm(partition(), network.any(), crash(), blackout(), pause(), disk.slow(), clock.drift(500)))
    .sometimes('the tail is behind the head', ({ simulation }) => {
      const [head, tail] = [1, simulation.size].map((id) => simulation.member(id).status()?.state as State | undefined);
      return head !== undefined && tail !== undefined && tail.stored < head.stored;
    })
    .sometimes('an outcome is unknown', ({ operations }) => operations.info > 0)
    .eventually('every update is at the tail', { withinUs: seconds(5) })
    .check(linearizable());
}

export default chainReplication();
