import { expect, it } from 'vitest';
import { EMPTY_BYTES, utf8 } from '../base/bytes.ts';
import { initialConfiguration } from '../consensus/configuration.ts';
import type { Effect, Entry, Replica, ReplicaEvent, ReplicaStatus } from '../consensus/replica.ts';
import { encodeKvRequest, KvStateMachine } from '../kv/index.ts';
import { SimulatedDisk } from '../verification/simulation/world/disk.ts';
import type { DiskOperation } from '../world/world.ts';
import { Driver } from './driver.ts';
import { SNAPSHOT_RULES } from './snapshot-install.ts';
import { type SnapshotProgress, Snapshots } from './snapshots.ts';

type PendingOperation = { readonly token: number; readonly operation: DiskOperation };

/** A driver with a scripted replica and a disk that the test steps by hand. */
class Member {
  readonly disk: SimulatedDisk;
  readonly events: ReplicaEvent<never>[] = [];
  readonly #driver: Driver<never, unknown, never, unknown>;
  #emit: (effect: Effect<never>) => void = () => undefined;
  #pendingOperations: PendingOperation[] = [];

  constructor(disk = new SimulatedDisk()) {
    this.disk = disk;
    const status: ReplicaStatus = {
      ...{ role: 'follower', term: 1, leader: 1, commitIndex: 0, lastIndex: 0, firstIndex: 1, registered: true },
      ...{ configuration: initialConfiguration([1, 2, 3]), configurationIndex: 0 },
    };
    const replica: Replica<never> = {
      step: (_, event) => {
        this.events.push(event);
        if (event.type === 'snapshotStored' && event.whole) this.#emit({ ...event, type: 'installSnapshot' });
      },
      deadlineUs: () => Number.POSITIVE_INFINITY,
      status: () => status,
      save: () => undefined,
      load: () => undefined,
    };
    this.#driver = new Driver({
      ...{ member: 2, directory: 2, snapshotEntries: 3, trailingEntries: 0 },
      world: {
        clock: { monotonicUs: () => 0, wallMs: () => 0, wakeAt: () => undefined },
        network: { send: () => undefined },
        disk: { submit: (token, operation) => void this.#pendingOperations.push({ token, operation }) },
        random: { word: () => 1 } as never,
      },
      codec: {} as never,
      createReplica: (outbox) => {
        this.#emit = (effect) => outbox.put(effect);
        return replica;
      },
      stateMachine: new KvStateMachine() as never,
      clients: {
        onStarted: () => undefined,
        onStopped: (error: Error) => {
          throw error;
        },
      } as never,
    });
    this.#driver.start();
    this.runDisk();
  }

  emit(...effects: readonly Effect<never>[]): void {
    for (const effect of effects) this.#emit(effect);
    this.#driver.turn();
  }

  /**
   * Completes the pending disk operations on files that match `filePrefix`, and any further operations that they
   * trigger. Stops early after the first operation of type `stopAfter`.
   */
  runDisk(filePrefix = '', stopAfter: DiskOperation['type'] | null = null): void {
    const isSelected = ({ operation }: PendingOperation) =>
      'file' in operation ? operation.file.startsWith(filePrefix) : filePrefix !== 'log';
    for (
      let index = this.#pendingOperations.findIndex(isSelected);
      index >= 0;
      index = this.#pendingOperations.findIndex(isSelected)
    ) {
      const [next] = this.#pendingOperations.splice(index, 1) as [PendingOperation];
      this.#driver.onDisk(next.token, this.disk.execute(next.operation));
      this.#driver.turn();
      if (next.operation.type === stopAfter) return;
    }
  }

  lastEvent<Type extends ReplicaEvent<never>['type']>(type: Type) {
    return this.events.findLast((event) => event.type === type) as Extract<ReplicaEvent<never>, { type: Type }>;
  }
}

const createEntries = (count: number): Entry[] =>
  Array.from({ length: count }, (_, i) => ({
    ...{ term: 1, index: i + 1 },
    origin: { member: 1, boot: 1, sequence: i + 1, acknowledgedThrough: i },
    command: encodeKvRequest({ type: 'put', key: utf8(`key ${i}`), value: EMPTY_BYTES }),
  }));
const persistEffect = (entry: Entry) =>
  ({ type: 'persist', mark: entry.index, record: { type: 'entry', entry } }) as const;
const applyEffect = (entry: Entry) => ({ type: 'apply', entry, after: entry.index }) as const;

/**
 * Snapshots are recorded in the log in the order in which they finish writing. If the older, local snapshot were
 * recorded last, the next startup would load that snapshot, and the entries between the two snapshots would be missing.
 */
it("starts no local snapshot until the log has recorded the leader's newer one (R17)", () => {
  const leader = new Member();
  leader.emit(...createEntries(5).map(persistEffect), ...createEntries(5).map(applyEffect));
  leader.runDisk();
  leader.emit({ type: 'readSnapshot', to: 2, index: 0, offset: 0, lengthMax: 1 << 20 });
  leader.runDisk();
  const { index, term, data } = leader.lastEvent('snapshotRead');
  expect(index).toBe(5);

  const member = new Member();
  member.emit(...createEntries(3).map(persistEffect), ...createEntries(3).map(applyEffect));
  // The log is slow: it is still writing the entries when the leader's snapshot arrives.
  member.emit({ type: 'storeSnapshot', index, term, offset: 0, data, done: true });
  member.runDisk('snapshot');
  expect(member.lastEvent('snapshotStored').whole).toBe(true);
  member.runDisk('log', 'sync');
  // Applying the entries makes a local snapshot due. The log has not yet finished recording the leader's snapshot.
  member.runDisk('snapshot');
  member.runDisk();
  expect(member.lastEvent('snapshotInstalled').index).toBe(5);
  expect(new Member(member.disk).lastEvent('start').recovered.snapshotIndex).toBe(5);
});

it('starts no second snapshot until the log has recorded the first (R17)', () => {
  const member = new Member();
  member.emit(...createEntries(3).map(persistEffect), ...createEntries(3).map(applyEffect));
  member.runDisk('log', 'sync');
  const laterEntries = createEntries(9).slice(3);
  member.emit(...laterEntries.map(persistEffect), ...laterEntries.map(applyEffect));
  // Finish the first snapshot while the log is still writing the later entries. Those entries then trigger the second
  // snapshot.
  member.runDisk('snapshot');
  member.runDisk('log', 'sync');
  member.runDisk('snapshot');
  member.runDisk();
  expect(member.events.filter(({ type }) => type === 'compacted')).toHaveLength(2);
  expect(new Member(member.disk).lastEvent('start').recovered.snapshotIndex).toBe(9);
});

it('warns once for each snapshot that cannot be used (R20)', () => {
  const disk = new SimulatedDisk();
  const submittedOperations: DiskOperation[] = [];
  const snapshots = new Snapshots({
    submit: (operation) => submittedOperations.push(operation),
    createStage: () => new KvStateMachine().stageSnapshot(),
    sink: null,
    pieceBytes: 1_024,
    rules: SNAPSHOT_RULES,
  });
  let token = 0;
  const receive = (index: number): string | null => {
    snapshots.storeChunk({
      index,
      term: 1,
      offset: 0,
      data: utf8('no snapshot'.repeat(9)),
      done: true,
    });
    let warning: string | null = null;
    for (let operation = submittedOperations[token]; operation !== undefined; operation = submittedOperations[token]) {
      const progress: SnapshotProgress | null = snapshots.onDisk(++token, disk.execute(operation));
      if (progress?.type === 'stored' && progress.stored.whole) snapshots.install();
      if (progress?.type === 'rejected') warning = progress.warning;
    }
    return warning;
  };
  expect(receive(5)).toContain('stays behind until it gets one that it can use');
  expect(receive(5)).toBe('');
  expect(receive(6)).toContain('stays behind');
});
