/** Compares the store with a model that keeps every version that it was ever given. */
import { describe, expect, it } from 'vitest';
import { createSeededRandom } from '../../test/verification/simulation/world/disk.ts';
import { ByteReader, encodeToBytes } from '../base/bytes.ts';
import { DottedVersionVectorSet, VectorClock } from '../clocks/index.ts';
import { decodeRegisterRecord, encodeRegisterRecord, type RegisterRecord } from './record.ts';
import { REGISTER_RULES } from './rules.ts';
import { addSiblingVersion } from './siblings.ts';
import { Store } from './store.ts';
import { compareTags, covers, dominatesOrEquals, type SiblingSet, VERSION, type Version } from './version.ts';

const ORIGINS = ['1#1', '2#2', '3#3'];
const ALPHABET = ['a', 'b', '\0', 'é', '\uffee', '😀'];
const keepsSiblings = (key: string) => key.startsWith('s');
const createStore = (arenaPageBytes = 1_024) => new Store(REGISTER_RULES, { keepsSiblings, arenaPageBytes });
const format = (version: Version | null) =>
  version && Buffer.from(encodeToBytes((writer) => VERSION.encode(writer, version))).toString('base64');
const tagAt = (physicalMs: number, logical = 0) => ({
  time: { physicalMs, logical },
  member: 1,
  incarnation: 1,
  boot: 1,
});
const plain = (key: string, sequence: number, value: Uint8Array | null): Version => ({
  key,
  tag: tagAt(sequence),
  dot: { origin: '1#1', sequence },
  dependencies: VectorClock.empty,
  value,
  siblings: null,
});

function apply(store: Store, record: RegisterRecord): void {
  store.apply(decodeRegisterRecord(encodeRegisterRecord(record)));
  while (store.isDelivering) store.deliver();
}

const install = (store: Store, ...versions: Version[]) => apply(store, { type: 'install', versions, vector: null });

function describeDurable(store: Store, keys: readonly string[]) {
  const rows = keys.map((key) => [
    format(store.durableVersion(key)),
    format(store.visibleVersion(key)),
    ...[false, true].map((isCausal) => store.siblings(key, isCausal).map(format).sort()),
  ]);
  return { rows, vector: store.vector.toString() };
}

class Model {
  vector = VectorClock.empty;
  readonly versions = new Map<string, Version[]>();
  readonly weak: Version[] = [];
  queued: Version[] = [];

  install(versions: Version[], vector: VectorClock | null): void {
    for (const version of versions) this.versions.set(version.key, [...this.of(version.key), version]);
    this.queued.push(...versions);
    if (vector !== null) this.vector = this.vector.merge(vector);
    const isNext = ({ dot, dependencies }: Version) =>
      dot?.sequence === this.vector.get(dot?.origin ?? '') + 1 && dominatesOrEquals(this.vector, dependencies);
    for (let next = this.queued.find(isNext); next?.dot; next = this.queued.find(isNext))
      this.vector = this.vector.tick(next.dot.origin);
    this.queued = this.queued.filter(({ dot }) => dot !== null && !covers(this.vector, dot));
  }

  of(key: string): Version[] {
    return this.versions.get(key) ?? [];
  }

  static newest(versions: Version[]): Version | null {
    const plainVersions = versions.filter(({ siblings }) => siblings === null);
    return plainVersions.sort((a, b) => compareTags(a.tag, b.tag)).at(-1) ?? null;
  }

  describe(keys: readonly string[]) {
    const rows = keys.map((key) => {
      const lists = [this.of(key), this.of(key).filter((version) => !this.queued.includes(version))];
      const toSiblings = (list: Version[]) => list.filter((each) => each.siblings).reduce(addSiblingVersion, []);
      return [
        ...lists.map((list) => format(Model.newest(list))),
        ...lists.map((list) => toSiblings(list).map(format).sort()),
      ];
    });
    return { rows, vector: this.vector.toString() };
  }
}

describe('with random records', () => {
  it.each([1, 2, 3, 4, 5, 6])('the store, its feed and its checkpoints agree with a model (seed %i)', (seed) => {
    const below = createSeededRandom(seed, 1);
    const suffix = () => Array.from({ length: below(20) === 0 ? 150 : below(5) }, () => ALPHABET[below(6)]).join('');
    const keyCount = seed % 2 === 0 ? 20 : 300;
    const keys = [...new Set(Array.from({ length: keyCount }, () => (below(6) === 0 ? 's' : 'k') + suffix()))].sort();
    const model = new Model();
    let store = createStore();
    const peer = { store: createStore(), position: 0 };
    const pull = () => {
      const { versions, nextPosition, isLast } = store.readFeedPage(peer.position, peer.store.vector, 1 + below(20));
      peer.position = nextPosition;
      apply(peer.store, { type: 'install', versions, vector: isLast ? store.vector : null });
      return isLast;
    };
    let written = VectorClock.empty;
    const inFlight: Version[] = [];
    const siblingSets = new Map<string, SiblingSet>();
    let checkpoint = { restored: createStore(), expected: {} };
    let checkpointCount = 0;

    for (let step = 1; step <= 2_000; step++) {
      const key = keys[below(keys.length)] as string;
      const tag = tagAt(step + below(30), step);
      const value = new Uint8Array(below(20) === 0 ? below(2_000) : below(100)).fill(step);
      const origin = ORIGINS[below(3)] as string;
      const dependencies = below(5) === 0 ? written : VectorClock.empty;
      const version = { key, tag, dot: null, dependencies, value, siblings: null };
      if (!keepsSiblings(key) && below(8) === 0) {
        store.putWeak(version);
        model.weak.push(version);
      } else {
        written = written.tick(origin);
        const dot = { origin, sequence: written.get(origin) };
        if (keepsSiblings(key)) {
          const set = siblingSets.get(key) ?? DottedVersionVectorSet.empty();
          const siblings = set.update(below(2) === 0 ? set.join() : VectorClock.empty, origin, { tag, value });
          siblingSets.set(key, siblings);
          inFlight.push({ ...version, dot, value: null, siblings });
        } else inFlight.push({ ...version, dot, value: below(5) === 0 ? null : value });
      }
      const isFlush = below(300) === 0;
      const count = isFlush ? inFlight.length : inFlight.length - below(seed > 3 ? 80 : 5);
      const versions = Array.from({ length: count }).flatMap(() => inFlight.splice(below(inFlight.length), 1));
      apply(store, { type: 'install', versions, vector: isFlush ? written : null });
      model.install(versions, isFlush ? written : null);

      if (below(10) === 0) pull();
      if (below(200) === 0) {
        const saved = encodeToBytes((writer) => store.save(writer));
        store = createStore();
        store.load(new ByteReader(saved));
        expect(
          Buffer.compare(
            encodeToBytes((writer) => store.save(writer)),
            saved,
          ),
        ).toBe(0);
      }
      if (!store.isCheckpointing && below(100) === 0) {
        store.beginCheckpoint();
        checkpoint = { restored: createStore(), expected: [model.describe(keys), model.queued.length] };
      }
      if (store.isCheckpointing && below(3) === 0) {
        const { isLast, ...piece } = store.readCheckpoint(1 + below(3_000));
        const { restored, expected } = checkpoint;
        restored.apply(decodeRegisterRecord(encodeRegisterRecord({ type: 'checkpoint', at: 1, ...piece })));
        if (isLast) expect([describeDurable(restored, keys), restored.awaitingDependenciesCount]).toEqual(expected);
        if (isLast) checkpointCount++;
      }
      if (step % 250 !== 0) continue;
      expect(describeDurable(store, keys)).toEqual(model.describe(keys));
      const versionsOf = (each: string) => [...model.of(each), ...model.weak.filter((weak) => weak.key === each)];
      const storedKeys = keys.filter((each) => versionsOf(each).length > 0);
      expect([[...store.keys()], store.keyCount]).toEqual([storedKeys, storedKeys.length]);
      expect(keys.map((each) => format(store.newestVersion(each)))).toEqual(
        keys.map((each) => format(Model.newest(versionsOf(each)))),
      );
      while (!pull());
      expect(describeDurable(peer.store, keys)).toEqual(model.describe(keys));
      expect(peer.store.durable.checksums()).toEqual(store.durable.checksums());
    }
    expect(checkpointCount).toBeGreaterThan(3);
  });
});

describe('the memory of versions', () => {
  const VALUE = new Uint8Array(100);
  const countRows = ({ durable }: Store) => {
    let count = 0;
    durable.arena.scan(0, () => ++count > 0);
    return count;
  };

  it('stays within twice their size when keys are overwritten at random, and returns when they are collected', () => {
    const store = createStore(4_096);
    const below = createSeededRandom(1, 1);
    for (let i = 1; i <= 20_000; i++) install(store, plain(`k${i <= 2_000 ? i - 1 : below(2_000)}`, i, VALUE));
    expect(store.durable.arena.pageCount * 4_096).toBeLessThan(2 * store.liveBytes);
    const tombstones = Array.from({ length: 2_000 }, (_, i) => plain(`k${i}`, 20_001 + i, null));
    install(store, ...tombstones);
    apply(store, { type: 'collect', tombstones });
    expect([store.keyCount, store.liveBytes, store.memoryBytes, store.durable.arena.pageCount]).toEqual([0, 0, 0, 1]);
    expect(store.durable.arena.rows.memoryBytes).toBe(32 * 1_024);
  });

  it('holds a queued version once, also after a checkpoint that lists it twice', () => {
    const store = createStore();
    install(store, ...Array.from({ length: 50 }, (_, i) => plain(`k${i}`, 2 + i, VALUE)));
    store.beginCheckpoint();
    const { standing, uncovered, held } = store.readCheckpoint(Infinity);
    const pieces = [
      { type: 'checkpoint', at: 1, standing, uncovered, held: [] },
      { type: 'checkpoint', at: 1, standing: null, uncovered: [], held },
    ] as const;
    const restored = [pieces, pieces.toReversed()].map((order) => {
      const each = createStore();
      for (const piece of order) apply(each, piece);
      return each;
    });
    for (const each of [store, ...restored]) {
      expect([countRows(each), each.awaitingDependenciesCount]).toEqual([50, 50]);
      install(each, plain('first', 1, VALUE));
      expect([countRows(each), each.visibleVersion('k49')?.value]).toEqual([51, VALUE]);
    }
  });

  it('does not count versions that are only queued, so that no limit stops a catch-up', () => {
    const store = createStore();
    install(store, plain('k', 2, VALUE));
    const { memoryBytes } = store;
    for (let i = 3; i < 100; i++) install(store, plain('k', i, VALUE));
    expect([store.memoryBytes, store.awaitingDependenciesCount]).toEqual([memoryBytes, 98]);
  });

  it('does not count a version that stays visible only until its successor is delivered', () => {
    const store = createStore();
    install(store, plain('k', 1, VALUE));
    const { memoryBytes } = store;
    install(store, plain('k', 3, VALUE));
    expect([store.memoryBytes, store.awaitingDependenciesCount]).toEqual([memoryBytes, 1]);
  });

  it('is not copied for a reader of an earlier state, and returns when that reader is closed', () => {
    const store = createStore();
    const large = new Uint8Array(5_000);
    const write = (first: number) =>
      install(store, ...Array.from({ length: 200 }, (_, i) => plain(`k${i}`, first + i, large)));
    write(1);
    const oldBuffers = new Set([...store.keys()].map((key) => store.durableVersion(key)?.value?.buffer));
    const reader = store.openReader();
    write(201);
    const { held } = reader.read(50_000);
    expect(held.map(({ newest }) => oldBuffers.has(newest?.value?.buffer))).toEqual(Array(10).fill(true));
    const { pageCount } = store.durable.arena;
    reader.close();
    expect(store.durable.arena.pageCount).toBeLessThan(0.7 * pageCount);
  });

  it('counts a key towards the quota by its length, in any script', () => {
    const [latin, chinese] = ['a', '字'].map((character) => {
      const store = createStore();
      install(store, plain(character.repeat(200), 1, VALUE));
      return store;
    }) as [Store, Store];
    expect([chinese.liveBytes, chinese.checkpointBytes]).toEqual([latin.liveBytes, latin.checkpointBytes + 400]);
  });

  it('frees an expired value that is still queued, and later delivers its tombstone', () => {
    const store = createStore();
    install(store, { ...plain('k', 2, VALUE), expiresAtMs: 5 });
    store.freeExpiredValue('k');
    install(store, plain('first', 1, null));
    expect([countRows(store), store.vector.get('1#1'), store.visibleVersion('k')?.value]).toEqual([2, 2, null]);
  });
});

it('a deleted sibling that no vector covers counts as collected, and is offered to no peer (REG29)', () => {
  const store = createStore();
  const tag = tagAt(1);
  const siblings: SiblingSet = DottedVersionVectorSet.new(VectorClock.empty, '2#2', { tag, value: new Uint8Array(1) });
  // The origin's first write was lost with its disk, so this one waits in the queue for ever.
  const sibling = { ...plain('s', 1, null), tag, dot: { origin: '2#2', sequence: 2 }, siblings };
  const tombstone = { ...plain('s', 1, null), tag: tagAt(2), siblings: siblings.discard(siblings.join()) };
  apply(store, { type: 'joined', collected: null });
  install(store, sibling, tombstone);
  apply(store, { type: 'collect', tombstones: store.collectableTombstones('s', store.vector) });
  expect([store.keyCount, store.vector.get('2#2'), store.wasCollected(sibling)]).toEqual([0, 0, true]);
  expect(store.readFeedPage(0, VectorClock.empty, 10).versions).toEqual([]);
});
