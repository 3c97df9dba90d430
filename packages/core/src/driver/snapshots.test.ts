import { expect, it } from 'vitest';
import { EMPTY_BYTES, utf8 } from '../base/bytes.ts';
import { initialConfiguration } from '../consensus/configuration.ts';
import { raftCodec } from '../consensus/raft/index.ts';
import type { Effect, Entry, Replica, ReplicaEvent, ReplicaStatus } from '../consensus/replica.ts';
import { encodeKvRequest } from '../kv/codec.ts';
import { KvStateMachine } from '../kv/state-machine.ts';
import { SimulatedDisk } from '../verification/simulation/world/disk.ts';
import type { DiskOperation } from '../world/world.ts';
import { Driver } from './driver.ts';
import { FrameWriter } from './frame.ts';
import { SNAPSHOT_RULES } from './snapshot-install.ts';
import { type SnapshotProgress, Snapshots } from './snapshots.ts';

type PendingOperation = { readonly token: number; readonly operation: DiskOperation };

/** A driver with a scripted replica and a disk that the test steps by hand. */
class Member {
  readonly disk: SimulatedDisk;
  readonly events: ReplicaEvent<never>[] = [];
  readonly warnings: string[] = [];
  nowUs = 0;
  /** Returns the code with which an operation fails, or null. */
  getErrorCode: (operation: DiskOperation) => string | null = () => null;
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
        clock: { monotonicUs: () => this.nowUs, wallMs: () => 0, wakeAt: () => undefined },
        network: { send: () => undefined },
        disk: { submit: (token, operation) => void this.#pendingOperations.push({ token, operation }) },
        random: { word: () => 1 } as never,
      },
      codec: raftCodec as never,
      createReplica: (outbox) => {
        this.#emit = (effect) => outbox.put(effect);
        return replica;
      },
      stateMachine: new KvStateMachine() as never,
      clients: {
        onStarted: () => undefined,
        onWarning: (code: string) => this.warnings.push(code),
        onStopped: (error: Error) => {
          throw error;
        },
      } as never,
    });
    this.#driver.start();
    this.runDisk();
  }

  receive(frame: Uint8Array): void {
    this.#driver.onFrame(1, frame);
    this.#driver.turn();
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
      const code = this.getErrorCode(next.operation);
      this.#driver.onDisk(
        next.token,
        code ? { type: 'error', code, message: code } : this.disk.execute(next.operation),
      );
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

/** Applies enough entries for a snapshot. Operations of `failingType` on snapshot files fail with `code`. */
function createMemberWithSnapshot(failingType?: DiskOperation['type'], code = 'EIO'): Member {
  const member = new Member();
  member.getErrorCode = (operation) =>
    operation.type === failingType && !('file' in operation && operation.file.startsWith('log')) ? code : null;
  member.emit(...createEntries(5).map(persistEffect), ...createEntries(5).map(applyEffect));
  member.runDisk();
  return member;
}

function readChunk(member: Member, request = {}) {
  member.emit({ type: 'readSnapshot', to: 3, index: 0, offset: 0, lengthMax: 1 << 20, ...request });
  member.runDisk();
  return member.lastEvent('snapshotRead');
}

it('retries a snapshot that does not fit on the disk after a backoff', () => {
  const member = createMemberWithSnapshot('append', 'ENOSPC');
  expect([member.warnings, member.lastEvent('compacted')]).toEqual([['DiskFull'], undefined]);
  member.getErrorCode = () => null;
  member.nowUs += 60_000_000;
  member.emit();
  member.runDisk();
  expect(new Member(member.disk).lastEvent('start').recovered.snapshotIndex).toBe(5);
});

it.each([
  ['append', 'EIO', 'Repair the disk'],
  ['sync', 'EIO', 'Repair the disk'],
  ['rename', 'ENOSPC', 'ENOSPC'],
  ['read', 'EIO', 'Repair the disk'],
  ['read', 'EMFILE', 'then restart the member'],
  ['read', 'Unreadable', 'damaged'],
] as const)('stops if the %s of a snapshot file fails with %s', (type, code, message) => {
  expect(() => readChunk(createMemberWithSnapshot(type, code))).toThrow(message);
});

it('stops if an unused snapshot file cannot be removed', () => {
  const member = createMemberWithSnapshot('remove');
  const laterEntries = createEntries(50).slice(5);
  member.emit(...laterEntries.map(persistEffect), ...laterEntries.map(applyEffect));
  expect(() => member.runDisk()).toThrow(expect.objectContaining({ code: 'DiskError' }));
});

it('ignores a request for a chunk that does not exist', () => {
  const member = createMemberWithSnapshot();
  expect(readChunk(member, { index: 4 })).toBeUndefined();
  expect(readChunk(member, { offset: 1 << 20 })).toBeUndefined();
});

it('takes a newer snapshot for a peer that repairs its state', () => {
  const member = createMemberWithSnapshot();
  const laterEntries = createEntries(6).slice(5);
  member.emit(...laterEntries.map(persistEffect), ...laterEntries.map(applyEffect));
  member.runDisk();
  expect(readChunk(member, { minIndex: 6 })).toBeUndefined();
  expect(readChunk(member, { minIndex: 6 }).index).toBe(6);
});

it('rejects a snapshot that is not the announced one, and installs the next', () => {
  const { index, term, data } = readChunk(createMemberWithSnapshot());
  const member = new Member();
  member.emit({ type: 'storeSnapshot', index: index + 1, term, offset: 0, data, done: true });
  member.runDisk();
  expect(member.warnings).toEqual(['SnapshotRefused']);
  expect(member.lastEvent('snapshotStored')).toMatchObject({ nextOffset: 0, whole: false });
  member.emit({ type: 'storeSnapshot', index, term, offset: 0, data, done: true });
  member.runDisk();
  expect(member.lastEvent('snapshotInstalled').index).toBe(index);
});

it('drops a truncated frame, and delivers the next', () => {
  const member = new Member();
  const message = { type: 'needSnapshot', minIndex: 5 } as const;
  const frame = new FrameWriter(raftCodec, 1).encode(message, 0);
  member.receive(frame.subarray(0, -1));
  member.receive(frame);
  expect(member.events.filter(({ type }) => type === 'receive')).toMatchObject([{ message }]);
});

it('handles no input after a disk error has stopped it', () => {
  const member = new Member();
  member.getErrorCode = () => 'EIO';
  member.emit(...createEntries(1).map(persistEffect));
  expect(() => member.runDisk()).toThrow('EIO');
  const eventCount = member.events.length;
  member.receive(new FrameWriter(raftCodec, 1).encode({ type: 'removed' }, 0));
  expect(member.events).toHaveLength(eventCount);
});
