import { expect } from 'vitest';
import { ByteReader, text, utf8 } from '../../../../src/base/bytes.ts';
import type { PaxosMessage } from '../../../../src/consensus/paxos/index.ts';
import type { RaftMessage } from '../../../../src/consensus/raft/index.ts';
import { KvStateMachine } from '../../../../src/kv/state-machine.ts';
import { PAXOS_DEFINITION } from '../../../../src/verification/protocols/paxos/protocol.ts';
import { RAFT_DEFINITION } from '../../../../src/verification/protocols/raft/definition.ts';
import { StoreCluster } from '../../../../src/verification/protocols/store/cluster.ts';
import type { StoreInvariants } from '../../../../src/verification/protocols/store/invariants.ts';
import { LeaseSafety } from '../../../../src/verification/protocols/store/lease-invariants.ts';
import { exactChanges } from '../../../../src/verification/protocols/store/membership.ts';
import type { Observer } from '../../../../src/verification/protocols/store/observed.ts';
import { StoreProcess } from '../../../../src/verification/protocols/store/process.ts';
import { type StoreProtocolDefinition, storeProtocol } from '../../../../src/verification/protocols/store/protocol.ts';
import { outcomeAfterCrash } from '../../../../src/verification/protocols/store/requests.ts';
import { TrustLogOperator } from '../../../../src/verification/protocols/store/trust-log-operator.ts';
import type { StoreOptions, StoreStatus, StoreTypes } from '../../../../src/verification/protocols/store/types.ts';
import { WatchHistory } from '../../../../src/verification/protocols/store/watch-clients.ts';
import type { Protocol, RunContext } from '../../../../src/verification/simulation/protocol.ts';

export const SECOND_US = 1_000_000;

export type ProtocolName = 'raft' | 'paxos';

interface HostsOptions extends Pick<StoreOptions<never, never>, 'durable' | 'snapshotEntries'> {
  readonly seed: number;
  readonly hostCount?: number;
}

/**
 * A test harness in which each member can start with its own member list, so several clusters can form. The simulator's
 * invariants expect a single cluster and are disabled here. Tests compare the data instead.
 */
export class Hosts {
  readonly simulation: StoreCluster<RaftMessage> | StoreCluster<PaxosMessage>;
  readonly ids: readonly number[];
  /**
   * What each member has reported to its operator. An entry is a warning code, or `waits` (waiting to join a cluster).
   */
  readonly reports = new Map<number, string[]>();
  /** The member list for each member's next start. */
  readonly #memberLists = new Map<number, readonly number[]>();
  #writeCount = 0;

  constructor(name: ProtocolName, { seed, hostCount = 5, ...storeOptions }: HostsOptions) {
    const getInitialMemberList = (member: number): readonly number[] => this.#memberLists.get(member) ?? [member];
    const options = { ...storeOptions, initial: hostCount, trailingEntries: 5, startedWith: getInitialMemberList };
    const clusters = {
      raft: () => this.#createUncheckedCluster(seed, hostCount, RAFT_DEFINITION, options),
      paxos: () => this.#createUncheckedCluster(seed, hostCount, PAXOS_DEFINITION, options),
    };
    this.simulation = clusters[name]();
    this.ids = this.simulation.ids;
    // The simulation starts all members automatically, but tests must choose the member lists first.
    // Wiping a member also stops it.
    for (const id of this.ids) this.simulation.wipe(id);
  }

  #createUncheckedCluster<Message extends object, Rules, Invariants extends StoreInvariants<Message>>(
    seed: number,
    hostCount: number,
    definition: StoreProtocolDefinition<Message, Rules, Invariants>,
    options: StoreOptions<Message, Rules>,
  ): StoreCluster<Message> {
    const directoryIds = new Map<number, number>();
    const begin = (context: RunContext): ReturnType<Protocol<StoreTypes>['begin']> => ({
      createProcess: (environment) => {
        const { member, directory } = environment;
        directoryIds.set(member, directory);
        const checkers = {
          invariants: this.#createObserver<Message>(),
          leaseSafety: new LeaseSafety(context),
          operator: new TrustLogOperator(),
          onLogSuspect: () => {},
          onResult: () => {},
        };
        return new StoreProcess(environment, definition.protocol, options, checkers, (id) => directoryIds.get(id) ?? 0);
      },
      lost: outcomeAfterCrash,
      onAnswered: () => {},
      onCrashed: () => {},
      onWiped: () => {},
      counts: () => ({}),
      settled: () => null,
      stateOf: (process) => (process instanceof StoreProcess ? process.stateBytes() : null),
      sweep: () => {},
      save: () => {},
      load: () => {},
    });
    const protocol = { ...storeProtocol(definition, hostCount, options), begin };
    return new StoreCluster({ seed, protocol }, definition.protocol.codec);
  }

  #createObserver<Message>(): Observer<Message> {
    const noop = (): void => {};
    return {
      watches: new WatchHistory(noop),
      onStart: noop,
      onEffect: (member, effect) => {
        const report = effect.type === 'warning' ? effect.code : effect.type;
        if (report === effect.type && report !== 'waits') return;
        this.reports.set(member, [...(this.reports.get(member) ?? []), report]);
      },
      onPersisted: noop,
      onStatus: noop,
      onMembers: noop,
      onMembershipChanged: noop,
      onRepair: noop,
      onApplied: noop,
      onInstalled: noop,
      onLoaded: noop,
    };
  }

  start(members: readonly number[], memberList: readonly number[]): void {
    for (const member of members) {
      this.#memberLists.set(member, memberList);
      this.simulation.restart(member);
    }
  }

  stop(members: readonly number[]): void {
    for (const member of members) this.simulation.crash(member);
  }

  run(seconds = 3): void {
    this.simulation.run(seconds * SECOND_US);
  }

  status(member: number): StoreStatus {
    return this.simulation.member(member).status() ?? expect.fail(`member ${member} is down`);
  }

  /** Writes a new key through this member. Returns the key, or null if the member did not acknowledge it. */
  write(member: number): string | null {
    const key = `${member} wrote ${++this.#writeCount}`;
    const id = this.simulation.propose(member, { type: 'put', key: utf8(key), value: utf8('') });
    this.simulation.runUntil(() => this.simulation.outcome(id).type !== 'pending', 2 * SECOND_US);
    return this.simulation.outcome(id).type === 'applied' ? key : null;
  }

  /** Writes three keys, which the member must acknowledge. */
  writeThreeKeys(member: number): readonly string[] {
    return [1, 2, 3].map(() => this.write(member) ?? expect.fail(`member ${member} did not acknowledge the write`));
  }

  /** Returns the keys that a running member has. */
  keys(member: number): readonly string[] {
    const bytes = this.simulation.member(member).stateBytes() ?? expect.fail(`member ${member} is down`);
    const machine = new KvStateMachine();
    machine.load(new ByteReader(bytes));
    const result = machine.query({ type: 'range', key: utf8('\0'), rangeEnd: utf8('\0') });
    if (result.type === 'error' || result.response.type !== 'range') expect.fail('the keys cannot be read');
    return result.response.kvs.map(({ key }) => text(key)).sort();
  }

  /** Whether the member waits to be added to a cluster. */
  isAwaitingJoin(member: number): boolean {
    return this.status(member).configuration.members.length === 0;
  }

  /** Adds a waiting member as a voter to the cluster that `existingMember` belongs to. */
  addVoter(existingMember: number, member: number): void {
    for (let i = 0; i < 20 && !this.simulation.voters(member).includes(member); i++) {
      const change =
        this.simulation.voters(existingMember).includes(member) || this.#isMember(existingMember, member)
          ? 'promote'
          : 'add';
      this.simulation.control(this.status(existingMember).leader, exactChanges(`${change} ${member}`));
      this.run(1);
    }
    expect(this.simulation.voters(member)).toContain(member);
  }

  /** Whether `member` appears in the configuration of `existingMember`. */
  #isMember(existingMember: number, member: number): boolean {
    return this.status(existingMember).configuration.members.some(({ id }) => id === member);
  }
}
