/** A toy protocol with a single election. The member with a majority of votes leads forever. */
import { describe, expect, it } from 'vitest';
import { assert } from '../../base/assert.ts';
import type { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { initialConfiguration } from '../../consensus/configuration.ts';
import type { Codec, Outbox, Replica, ReplicaEvent, ReplicaStatus } from '../../consensus/replica.ts';
import { explore } from './explorer.ts';
import type { ExplorableSystem, SystemBounds } from './system.ts';
import { SystemModel } from './system-model.ts';

type Message = 'ask' | 'grant';

const codec: Codec<Message> = {
  encode: (writer, message) => writer.bool(message === 'ask'),
  decode: (reader) => (reader.bool() ? 'ask' : 'grant'),
};

interface Rules {
  readonly persistsVote: boolean;
  readonly waitsForDurability: boolean;
  /** Whether to count distinct voters rather than grant messages. */
  readonly deduplicatesVotes: boolean;
  /** Whether a leader asserts that no other member requests its vote. */
  readonly assertsNoRival: boolean;
}

const CORRECT_RULES: Rules = {
  persistsVote: true,
  waitsForDurability: true,
  deduplicatesVotes: true,
  assertsNoRival: false,
};

class ElectionReplica implements Replica<Message> {
  readonly #rules: Rules;
  readonly #member: number;
  readonly #members: readonly number[];
  readonly #outbox: Outbox<Message>;
  #votedFor = 0;
  /**
   * Sequence number of the latest write, which a `persist` effect calls `mark`. Passing it as a message's `after`
   * delays the message until that write is durable.
   */
  #writeSequence = 0;
  #grants: number[] = [];

  constructor(rules: Rules, member: number, members: readonly number[], outbox: Outbox<Message>) {
    this.#rules = rules;
    this.#member = member;
    this.#members = members;
    this.#outbox = outbox;
  }

  step(_: number, event: ReplicaEvent<Message>): void {
    if (event.type === 'start') this.#votedFor = event.recovered.votedFor;
    if (event.type === 'tick' && this.#votedFor === 0) {
      this.#vote(this.#member);
      for (const peer of this.#members) if (peer !== this.#member) this.#send(peer, 'ask');
      if (!this.#rules.persistsVote || !this.#rules.waitsForDurability) this.#countVote(this.#member);
    }
    // The vote is the only record that this replica persists.
    if (event.type === 'persisted' && this.#votedFor === this.#member) this.#countVote(this.#member);
    if (event.type !== 'receive') return;
    if (event.message === 'ask') {
      if (this.#rules.assertsNoRival) assert(!this.#isLeader, 'nobody else asks once this member leads');
      if (this.#votedFor === 0) this.#vote(event.from);
      if (this.#votedFor === event.from) this.#send(event.from, 'grant');
    } else {
      this.#countVote(event.from);
    }
  }

  #countVote(voter: number): void {
    if (this.#rules.deduplicatesVotes && this.#grants.includes(voter)) return;
    this.#grants = [...this.#grants, voter].sort();
  }

  #vote(votedFor: number): void {
    this.#votedFor = votedFor;
    if (!this.#rules.persistsVote) return;
    this.#writeSequence++;
    this.#outbox.put({ type: 'persist', mark: this.#writeSequence, record: { type: 'vote', term: 1, votedFor } });
  }

  #send(to: number, message: Message): void {
    this.#outbox.put({ type: 'send', to, message, after: this.#rules.waitsForDurability ? this.#writeSequence : 0 });
  }

  get #isLeader(): boolean {
    return this.#grants.length > this.#members.length / 2;
  }

  deadlineUs(): number {
    return this.#votedFor === 0 ? 10 : Number.POSITIVE_INFINITY;
  }

  status(): ReplicaStatus {
    const role = this.#isLeader ? 'leader' : 'follower';
    const log = { commitIndex: 0, lastIndex: 0, firstIndex: 1 };
    const configuration = initialConfiguration(this.#members);
    return { role, term: 1, leader: 0, ...log, registered: true, configuration, configurationIndex: 0 };
  }

  save(writer: ByteWriter): void {
    for (const value of [this.#votedFor, this.#writeSequence, this.#grants.length, ...this.#grants])
      writer.varint(value);
  }

  load(reader: ByteReader): void {
    this.#votedFor = reader.varint();
    this.#writeSequence = reader.varint();
    this.#grants = Array.from({ length: reader.varint() }, () => reader.varint());
  }
}

function createElectionSystem(rules: Partial<Rules> = {}, symmetric = true, size = 3): ExplorableSystem<Message> {
  const members = Array.from({ length: size }, (_, i) => i + 1);
  const disk = { boot: 1, term: 0, votedFor: 0, snapshotIndex: 0, snapshotTerm: 0, snapshotFile: '', entries: [] };
  return {
    members,
    codec,
    create: (member, outbox) => new ElectionReplica({ ...CORRECT_RULES, ...rules }, member, members, outbox),
    directoryOf: (member) => member,
    disk: () => ({ ...disk, directories: new Map(), registered: true }),
    symmetric,
    describe: (message) => message,
    always: [
      {
        name: 'one leader',
        sentence: ({ facts }) => `${facts.length} members led`,
        holds: ({ facts }) => facts.filter((fact) => fact.type === 'led').length <= 1,
      },
    ],
    sometimes: [{ name: 'a leader', reached: ({ members }) => members.some(({ status }) => status.role === 'leader') }],
  };
}

const ZERO_BOUNDS: SystemBounds = {
  timeouts: 0,
  proposals: 0,
  crashes: 0,
  duplicates: 0,
  drops: 0,
  persists: 'immediate',
};
const exploreSystem = (system: ExplorableSystem<Message>, bounds: Partial<SystemBounds>) =>
  explore(new SystemModel(system, { ...ZERO_BOUNDS, ...bounds }));

describe('model checking a custom protocol through the Replica interface', () => {
  it('finds at most one leader despite losses, delays, duplicates, reordering and crashes (E16)', () => {
    const bounds = { timeouts: 3, crashes: 2, duplicates: 2, drops: 1, persists: 'delayed' } as const;
    const result = exploreSystem(createElectionSystem(), bounds);
    expect(result).toMatchObject({ complete: true, violation: null, unreached: [] });
    expect(result.states).toBeGreaterThan(10_000);
  });

  it('needs crashes to expose an unpersisted vote (E16)', () => {
    expect(exploreSystem(createElectionSystem({ persistsVote: false }), { timeouts: 3 })).toMatchObject({
      complete: true,
      violation: null,
    });
    const { violation } = exploreSystem(createElectionSystem({ persistsVote: false }), { timeouts: 3, crashes: 2 });
    expect(violation).toMatchObject({ property: 'one leader', sentence: '2 members led' });
    expect(violation?.described).toContain('member 3 crashes and starts again');
  });

  it('needs delayed disk writes to expose a vote sent before it is durable (E16)', () => {
    const bounds = { timeouts: 3, crashes: 3 };
    expect(exploreSystem(createElectionSystem({ waitsForDurability: false }), bounds)).toMatchObject({
      complete: true,
      violation: null,
    });
    const { violation } = exploreSystem(createElectionSystem({ waitsForDurability: false }), {
      ...bounds,
      persists: 'delayed',
    });
    expect(violation?.property).toBe('one leader');
  });

  it('needs duplicated messages to expose double-counted votes (E16, R4)', () => {
    const fiveMemberSystem = createElectionSystem({ deduplicatesVotes: false }, true, 5);
    expect(exploreSystem(fiveMemberSystem, { timeouts: 2 })).toMatchObject({ complete: true, violation: null });
    const { violation } = exploreSystem(fiveMemberSystem, { timeouts: 2, duplicates: 2 });
    expect(violation?.property).toBe('one leader');
    expect(violation?.described.filter((action) => action.endsWith('and stays in flight'))).not.toEqual([]);
  });

  it('reports a failed assertion as a violation, with its message (E16)', () => {
    const { violation } = exploreSystem(createElectionSystem({ assertsNoRival: true }), { timeouts: 2 });
    expect(violation).toMatchObject({
      property: 'Assertions',
      sentence: 'member 1 failed an assertion: nobody else asks once this member leads',
    });
  });

  it('gives the same verdict with symmetry reduction (E12)', () => {
    for (const rules of [{}, { persistsVote: false }, { deduplicatesVotes: false }]) {
      const bounds = { timeouts: 2, crashes: 2, duplicates: 1 };
      const [full, reduced] = [
        exploreSystem(createElectionSystem(rules, false), bounds),
        exploreSystem(createElectionSystem(rules), bounds),
      ];
      expect(reduced.violation?.actions.length).toBe(full.violation?.actions.length);
      expect(reduced.states).toBeLessThan(full.states);
      if (full.violation === null) expect(reduced.depth).toBe(full.depth);
    }
  });

  it('replays each counterexample with new replicas (E17)', () => {
    const bounds = { ...ZERO_BOUNDS, timeouts: 3, crashes: 2 };
    const { violation } = explore(new SystemModel(createElectionSystem({ persistsVote: false }), bounds));
    const model = new SystemModel(createElectionSystem({ persistsVote: false }), bounds);
    let [state] = model.initial();
    for (const line of violation?.described ?? []) {
      const action = model.actions(state as never).find((each) => model.describe(each) === line);
      state = model.next(state as never, action as never) ?? undefined;
    }
    expect(model.view(state as never).facts).toEqual(violation === null ? [] : [ledFact(1), ledFact(2)]);
  });
});

const ledFact = (member: number) => ({ type: 'led', term: 1, member });
