/**
 * Checks each guarantee of Raft and Paxos at the moment when a member gives it. A history shows a broken guarantee only
 * if a fault and an observation happen to follow. Core's searches and the server's share this checker.
 */
import {
  type FieldSerializer,
  objectCodec,
  orNull,
  record,
  SerializableState,
  sortedMap,
  sortedSet,
  varint,
} from '../../../consensus/codecs.ts';
import {
  configurationCodec,
  decodeConfiguration,
  isConfiguration,
  votingSets,
} from '../../../consensus/configuration.ts';
import type {
  Configuration,
  Entry,
  Outbox,
  RecoveredState,
  Replica,
  ReplicaStatus,
} from '../../../consensus/replica.ts';
import type { RunContext } from '../../simulation/protocol.ts';
import { intercept } from './observed.ts';
import { type LogLocation, SyncedLog } from './synced-log.ts';

/** How far the whole cluster had come at some moment, such as the arrival of a request. */
export interface ClusterPosition {
  /** The highest index that any member has committed. */
  readonly committedIndex: number;
  /** The highest term that has had a leader. */
  readonly leaderTerm: number;
}

/** The events that follow a sync of the log. */
const LOG_WRITTEN_EVENTS = ['start', 'persisted', 'compacted', 'snapshotInstalled'];

const positionCodec = record<ClusterPosition>({ committedIndex: varint, leaderTerm: varint });

export class GuaranteeChecker extends SerializableState {
  position: ClusterPosition = { committedIndex: 0, leaderTerm: 0 };
  /** The newest committed configuration. */
  configuration: Configuration | null = null;
  readonly #violated: RunContext['violated'];
  /** In Paxos, the new voters of a joint configuration decide alone. */
  readonly #needsOldVoters: boolean;
  #logs = new Map<number, SyncedLog>();
  #membersWithLyingDisks = new Set<number>();
  /** The position at which each pending read began, by member and request ID. */
  #reads = new Map<number, Map<number, ClusterPosition>>();

  constructor(protocol: string, violated: RunContext['violated']) {
    super();
    this.#needsOldVoters = protocol !== 'paxos';
    this.#violated = violated;
  }

  /** Creates the replica of one incarnation, and checks its elections, commits and read indexes. */
  observe<Message>(
    member: number,
    location: LogLocation,
    outbox: Outbox<Message>,
    createReplica: (outbox: Outbox<Message>) => Replica<Message>,
  ): Replica<Message> {
    const replica: Replica<Message> = createReplica({
      put: (effect) => {
        if (effect.type === 'apply' && effect.entry.index > this.position.committedIndex)
          this.#onCommitted(member, effect.entry, replica.status());
        if (effect.type === 'readReady') this.checkRead(member, this.#reads.get(member)?.get(effect.id), effect.index);
        outbox.put(effect);
      },
    });
    return intercept(replica, (event, forward) => {
      const { type } = event;
      if (type === 'start') this.#onStart(member, location, event.recovered);
      if (LOG_WRITTEN_EVENTS.includes(type)) this.#readLog(member, location);
      if (type === 'read') this.#reads.get(member)?.set(event.id, this.position);
      // A leader acts only at the end of a batch of events.
      if (type === 'flush') this.#checkLeader(member, replica.status());
      forward(event);
    });
  }

  /** Called when a fault makes a disk report syncs of bytes that it does not keep. No member can notice that. */
  onLyingDisk(member: number): void {
    this.#membersWithLyingDisks.add(member);
  }

  /** Forgets a read, and returns the position at which it began. Returns undefined if the replica never saw it. */
  endRead(member: number, id: number): ClusterPosition | undefined {
    const began = this.#reads.get(member)?.get(id);
    this.#reads.get(member)?.delete(id);
    return began;
  }

  /** A linearizable read is released at an index that covers everything that was committed before it began. */
  checkRead(member: number, began: ClusterPosition | undefined, index: number): void {
    if (began === undefined || index >= began.committedIndex) return;
    const sentence = `member ${member} released a read at index ${index}, but ${began.committedIndex} was committed before it began`;
    this.#violated('Read Index', sentence, { members: [member], index });
  }

  /** A lease is renewed by a member that still led after the request arrived. */
  checkRenewal(member: number, arrived: ClusterPosition, { role, term }: Pick<ReplicaStatus, 'role' | 'term'>): void {
    if (role === 'leader' && term >= arrived.leaderTerm) return;
    const sentence = `member ${member} renewed a lease as ${role} of term ${term}, but the request arrived under the leader of term ${arrived.leaderTerm}`;
    this.#violated('Lease Renewal', sentence, { members: [member], term });
  }

  serializeFields(field: FieldSerializer): void {
    this.position = field(positionCodec, this.position);
    this.configuration = field(orNull(configurationCodec), this.configuration);
    this.#logs = field(sortedMap(objectCodec(() => new SyncedLog())), this.#logs);
    this.#membersWithLyingDisks = field(sortedSet, this.#membersWithLyingDisks);
    this.#reads = field(sortedMap(sortedMap(positionCodec)), this.#reads);
  }

  #onStart(member: number, location: LogLocation, recovered: RecoveredState): void {
    const log = this.#logs.get(member) ?? new SyncedLog();
    log.restart(location, recovered);
    this.#logs.set(member, log);
    this.#reads.set(member, new Map());
  }

  #readLog(member: number, location: LogLocation): void {
    const log = this.#logs.get(member);
    log?.advance(location, this.position.committedIndex);
    const loss = log?.findLoss(location) ?? null;
    if (loss !== null && !this.#membersWithLyingDisks.has(member))
      this.#violated('Durable Snapshot', `member ${member} could lose entries: ${loss}`, { members: [member] });
  }

  /** A write is acknowledged only after its commit, so a majority must have synced it by then. */
  #onCommitted(member: number, entry: Entry, status: ReplicaStatus): void {
    const { index, term } = entry;
    if (isConfiguration(entry)) this.configuration = decodeConfiguration(entry.command);
    const minority = this.#findMinority(status, (log) => (log.termsByIndex.get(index) ?? -1) >= term);
    if (minority !== null) {
      const sentence = `member ${member} committed index ${index}, but ${minority} had synced it`;
      this.#violated('Durable Commit', sentence, { members: [member], index });
    }
    this.position = { ...this.position, committedIndex: index };
    for (const log of this.#logs.values()) log.termsByIndex.delete(index);
  }

  #checkLeader(member: number, status: ReplicaStatus): void {
    const { role, term } = status;
    if (role !== 'leader' || term <= this.position.leaderTerm) return;
    const minority = this.#findMinority(status, (log) => log.term >= term);
    if (minority !== null) {
      const sentence = `member ${member} leads term ${term}, but ${minority} had synced that term`;
      this.#violated('Durable Election', sentence, { members: [member], term });
    }
    this.position = { ...this.position, leaderTerm: term };
  }

  /** Describes the voters whose logs pass the test, or returns null if they are a quorum. */
  #findMinority({ configuration }: ReplicaStatus, hasSynced: (log: SyncedLog) => boolean): string | null {
    for (const voters of votingSets(configuration).slice(0, this.#needsOldVoters ? 2 : 1)) {
      const synced = voters.filter((voter) => {
        const log = this.#logs.get(voter);
        return this.#membersWithLyingDisks.has(voter) || (log !== undefined && hasSynced(log));
      });
      if (2 * synced.length <= voters.length) return `only [${synced}] of the voters [${voters}]`;
    }
    return null;
  }
}
