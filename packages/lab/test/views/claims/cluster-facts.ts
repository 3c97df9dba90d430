/** Observes the replicas, links and clients of a live simulation. Nothing here comes from a recording or a scene. */
import type { HistoryEvent } from '@polder/core/checkers';
import type { RaftTypes } from '@polder/core/simulation';
import type { AnyRun, ProtocolAdapter } from '../../../src/engine/recorder.ts';
import type { LogEntry } from '../../../src/run/recording.ts';
import type { Setup } from '../../../src/run/setup.ts';

/** The union of the protocols' status fields. */
interface Status {
  readonly leads?: boolean;
  readonly role?: string;
  readonly phase?: string;
  readonly term?: number;
  readonly view?: number;
  readonly leader?: number;
  readonly commitIndex?: number;
  readonly executed?: number;
  readonly registered?: boolean;
  readonly configuration?: RaftTypes['status']['configuration'];
}

/** A stopped replica keeps its last term and log. */
export interface Replica {
  readonly id: number;
  isUp: boolean;
  isPaused: boolean;
  hasStoppedItself: boolean;
  role: string;
  term: number;
  /** Whether the replica may vote. */
  isRegistered: boolean;
  leader: number;
  commitIndex: number;
  log: readonly LogEntry[];
  /** Each of these sets needs a majority. */
  voters: readonly (readonly number[])[];
  startedAtUs: number;
  electedAtUs: number;
}

export class ClusterFacts {
  readonly setup: Setup;
  readonly replicas: Replica[] = [];
  /** Each entry that any replica has ever committed, by index. */
  readonly committed = new Map<number, LogEntry>();
  /** The number of replicas that had a copy when a client was told that this value is saved. */
  readonly copiesAtConfirmation = new Map<number, number>();
  /** The member to which each invocation was sent, by its index in the history. */
  readonly targets = new Map<number, number>();
  stoppedLeaderCount = 0;
  readonly #getRun: () => AnyRun;
  readonly #adapter: ProtocolAdapter;
  #observedEventCount = 0;

  constructor(setup: Setup, getRun: () => AnyRun, adapter: ProtocolAdapter) {
    this.setup = setup;
    this.#getRun = getRun;
    this.#adapter = adapter;
    const { ids } = getRun().simulation;
    const flags = { isUp: true, isPaused: false, hasStoppedItself: false, isRegistered: false };
    const numbers = { term: 0, leader: 0, commitIndex: 0, startedAtUs: 0, electedAtUs: 0 };
    for (const id of ids) this.replicas.push({ id, role: 'follower', log: [], voters: [ids], ...flags, ...numbers });
  }

  /** Returns a function that makes this object forget all that it observes from now on. */
  checkpoint(): () => void {
    const { replicas, committed, copiesAtConfirmation, targets, stoppedLeaderCount } = this;
    const state = {
      replicas: replicas.map((replica) => ({ ...replica })),
      committed: new Map(committed),
      copiesAtConfirmation: new Map(copiesAtConfirmation),
      targets: new Map(targets),
      stoppedLeaderCount,
    };
    const eventCount = this.#observedEventCount;
    return () => {
      Object.assign(this, state);
      this.#observedEventCount = eventCount;
    };
  }

  /** Must be called after each event and each change. */
  observe(): void {
    for (const replica of this.replicas) this.#observeReplica(replica);
    for (const { type, f, value, index, process } of this.history.slice(this.#observedEventCount)) {
      if (type === 'invoke') this.targets.set(index, this.#getRun().clients?.memberOf(process) ?? 0);
      if (type !== 'ok' || f !== 'cas' || !Array.isArray(value)) continue;
      this.copiesAtConfirmation.set(Number(value[1]), this.listHolders(`x = ${value[1]}`).length);
    }
    this.#observedEventCount = this.history.length;
  }

  #observeReplica(replica: Replica): void {
    const { simulation } = this.#getRun();
    const member = simulation.member(replica.id);
    const reported = member.status() as Status | null;
    // A replica reports term 0 until it has read its disk.
    const status = reported?.phase === 'opening' ? null : reported;
    const role = status?.role ?? (status?.leads === true ? 'leader' : 'follower');
    if (member.alive && !replica.isUp) replica.startedAtUs = this.nowUs;
    if (role === 'leader' && replica.role !== 'leader') replica.electedAtUs = this.nowUs;
    replica.hasStoppedItself = simulation.stopped.has(replica.id);
    if (!member.alive && replica.role === 'leader' && !replica.hasStoppedItself) this.stoppedLeaderCount++;
    Object.assign(replica, { isUp: member.alive, isPaused: member.paused, role, leader: status?.leader ?? 0 });
    if (status === null) return;
    replica.isRegistered = status.registered !== false;
    replica.term = status.term ?? status.view ?? 0;
    replica.commitIndex = status.commitIndex ?? status.executed ?? 0;
    if (status.configuration !== undefined) {
      const { members, joint } = status.configuration;
      const voterSets = [
        members.filter(({ votes }) => votes),
        ...(joint ? [members.filter(({ voted }) => voted)] : []),
      ];
      replica.voters = voterSets.map((voters) => voters.map(({ id }) => id));
    }
    if (status.phase !== 'running' || this.#adapter.readLog === undefined) return;
    const { snapshotIndex, entries } = this.#adapter.readLog(member.process as object);
    for (const entry of entries) if (entry.index <= replica.commitIndex) this.committed.set(entry.index, entry);
    replica.log = [...[...this.committed.values()].filter(({ index }) => index <= snapshotIndex), ...entries];
  }

  get nowUs(): number {
    return this.#getRun().simulation.nowUs;
  }

  get history(): readonly HistoryEvent[] {
    return this.#getRun().clients?.history ?? [];
  }

  get lastFaultAtUs(): number {
    return this.#getRun().faultTimes.at(-1)?.atUs ?? 0;
  }

  get running(): Replica[] {
    return this.replicas.filter(({ isUp }) => isUp);
  }

  get quorumSize(): number {
    const count = this.replicas.length;
    return this.setup.protocol === 'pbft' ? count - Math.floor((count - 1) / 3) : Math.floor(count / 2) + 1;
  }

  /** The invocations that have no response yet. */
  get pendingRequests(): HistoryEvent[] {
    const latestEvents = new Map(this.history.map((event) => [event.process, event]));
    return [...latestEvents.values()].filter(({ type }) => type === 'invoke');
  }

  get(name: string): Replica {
    return this.replicas[name.charCodeAt(0) - 65] as Replica;
  }

  isBlocked(from: Replica, to: Replica): boolean {
    return this.#getRun().simulation.network.isBlocked(from.id, to.id);
  }

  hasTwoWayLink(a: Replica, b: Replica): boolean {
    return !this.isBlocked(a, b) && !this.isBlocked(b, a);
  }

  /** Whether the replica leads a quorum of voters that it can talk to and that accept its term. */
  leadsQuorum(leader: Replica): boolean {
    const supporters = this.running.filter((other) => this.hasTwoWayLink(leader, other) && other.term <= leader.term);
    const hasQuorum = (voters: readonly number[]): boolean =>
      supporters.filter(({ id }) => voters.includes(id)).length >=
      (this.setup.protocol === 'pbft' ? this.quorumSize : Math.floor(voters.length / 2) + 1);
    return leader.role === 'leader' && !leader.isPaused && leader.voters.every(hasQuorum);
  }

  /** Lists the running replicas that are connected to this one by any chain of links, in any direction. */
  listSide(first: Replica): Replica[] {
    const side = new Set([first]);
    for (const a of side)
      for (const b of this.replicas) if (!this.isBlocked(a, b) || !this.isBlocked(b, a)) side.add(b);
    return [...side].filter(({ isUp }) => isUp);
  }

  /** Lists the replicas whose log has a write, such as `x = 1`. Of a command that recurs, the `source`'s last counts. */
  listHolders(write: string, source?: Replica): Replica[] {
    const isWrite = ({ text }: LogEntry): boolean => text === write.replace(' = ', '=');
    const index = write.includes('=') ? undefined : source?.log.findLast(isWrite)?.index;
    return this.replicas.filter(({ log }) =>
      log.some((entry) => isWrite(entry) && entry.index === (index ?? entry.index)),
    );
  }
}
