import * as fc from 'fast-check';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { MemoryStorage } from '../../../test/kv/memory-storage.ts';
import { createMachineAt, NEAR_GENERATION_END } from '../../../test/kv/revision.ts';
import { ByteReader, ByteWriter, compareBytes, text, utf8 } from '../../base/bytes.ts';
import type { Entry } from '../../consensus/replica.ts';
import { upperBound } from '../bounds.ts';
import { encodeKvRequest } from '../codec.ts';
import { DurableKvStateMachine } from '../durable-state-machine.ts';
import type { KvRequest } from '../request.ts';
import { KvStateMachine } from '../state-machine.ts';
import type { WatchEvent } from './event.ts';
import type { WatchOptions } from './watch.ts';
import { Watch } from './watch.ts';
import { Watches, type WatchLimits } from './watches.ts';

/**
 * Tiny limits, so that tests easily exceed them. `recent` bounds the recent-changes buffer, `piece` bounds one read,
 * and `places` bounds the changes held by catch-up scans.
 */
const SMALL_LIMITS: WatchLimits = {
  recent: { changes: 4, sizeBytes: 100 },
  piece: { events: 2, sizeBytes: 20, searched: 3 },
  places: { all: 3, each: 3 },
};

function entry(index: number, request: KvRequest): Entry {
  const origin = { member: 1, boot: 1, sequence: index, acknowledgedThrough: 0 };
  return { term: 3, index, origin, command: encodeKvRequest(request) };
}

const put = (key: string, value: string): KvRequest => ({ type: 'put', key: utf8(key), value: utf8(value) });
const del = (key: string, end = ''): KvRequest => ({ type: 'deleteRange', key: utf8(key), rangeEnd: utf8(end) });
const compact = (revision: number): KvRequest => ({ type: 'compact', revision });
const keys = (key: string, end = '') => ({ from: utf8(key), to: upperBound(utf8(key), utf8(end)) });
const ALL_KEYS = keys('\0', '\0');

/** Formats events like `3 a=x (was y)`. */
function formatEvent({ revision, key, previous, ...event }: WatchEvent): string {
  const previousSuffix = previous === null ? '' : ` (was ${text(previous.value)})`;
  return `${revision} ${text(key)}${event.type === 'put' ? `=${text(event.kv.value)}` : ' deleted'}${previousSuffix}`;
}

/** Reads until no events remain, or until the next events are compacted. */
function readAll(watch: Watch): string[] {
  const lines: string[] = [];
  for (;;) {
    const batch = watch.read();
    if (batch.type === 'compacted') return [...lines, `compacted, from ${batch.from}`];
    lines.push(...batch.events.map(formatEvent));
    if (!batch.more) return lines;
  }
}

let machine: KvStateMachine;

beforeEach(() => {
  machine = new KvStateMachine();
});

function apply(...requests: readonly KvRequest[]): void {
  for (const request of requests) machine.apply(entry(machine.appliedIndex() + 1, request));
}

/** Replaces the machine's state with that of a peer that has also applied `requests`. */
function installFromPeer(...requests: readonly KvRequest[]): void {
  const peer = new KvStateMachine();
  const writer = new ByteWriter();
  machine.save(writer);
  peer.load(new ByteReader(writer.finish()));
  for (const request of requests) peer.apply(entry(peer.appliedIndex() + 1, request));
  const peerSnapshot = new ByteWriter();
  peer.save(peerSnapshot);
  machine.load(new ByteReader(peerSnapshot.finish()));
}

describe('a watch that is up to date', () => {
  it('is notified once when a key changes, and reads the change (W1)', () => {
    const watches = new Watches(machine);
    const notifiedNames: string[] = [];
    const open = (name: string, options: WatchOptions): Watch => watches.open(options, () => notifiedNames.push(name));
    const [keyWatch, rangeWatch] = [open('one', { keys: keys('b') }), open('some', { keys: keys('b', 'd') })];
    expect([readAll(keyWatch), readAll(rangeWatch)]).toEqual([[], []]);
    apply(put('a', '1'), put('d', '1'));
    watches.observe();
    expect(notifiedNames).toEqual([]);
    apply(put('c', '1'), put('b', '1'), put('b', '2'), del('b'));
    watches.observe();
    expect(notifiedNames.toSorted()).toEqual(['one', 'some']);
    expect(readAll(keyWatch)).toEqual(['5 b=1', '6 b=2', '7 b deleted']);
    expect(readAll(rangeWatch)).toEqual(['4 c=1', '5 b=1', '6 b=2', '7 b deleted']);
    expect([keyWatch.deliveredRevision, rangeWatch.deliveredRevision]).toEqual([7, 7]);
    watches.observe();
    expect(notifiedNames.length).toBe(2);
  });

  it('gets all events of a revision in one read, no matter how many there are (W1)', () => {
    const watches = new Watches(machine, SMALL_LIMITS);
    const watch = watches.open({ keys: ALL_KEYS }, () => {});
    watch.read();
    apply(...['a', 'b', 'c', 'd', 'e', 'f', 'g'].map((key) => put(key, key)), del('a', 'g'), put('h', ''));
    watches.observe();
    const eventCountByRevision = new Map<number, number>();
    for (let more = true; more;) {
      const batch = watch.read();
      if (batch.type !== 'events') throw new Error('unexpected compaction');
      for (const revision of new Set(batch.events.map((event) => event.revision))) {
        expect(eventCountByRevision.has(revision)).toBe(false);
        eventCountByRevision.set(revision, batch.events.filter((event) => event.revision === revision).length);
      }
      more = batch.more;
    }
    expect([...eventCountByRevision]).toEqual([
      ...[2, 3, 4, 5, 6, 7, 8].map((revision) => [revision, 1]),
      [9, 6],
      [10, 1],
    ]);
  });

  it('omits the event types listed in `without` (W1)', () => {
    const watches = new Watches(machine);
    const open = (excludedTypes: readonly WatchEvent['type'][]) =>
      watches.open({ keys: ALL_KEYS, without: excludedTypes }, () => {});
    const [puts, deletions, none] = [open(['delete']), open(['put']), open(['put', 'delete'])];
    apply(put('a', '1'), del('a'));
    expect([readAll(puts), readAll(deletions), readAll(none)]).toEqual([['2 a=1'], ['3 a deleted'], []]);
  });

  it('may start at a future revision (W1)', () => {
    const watches = new Watches(machine);
    const watch = watches.open({ keys: ALL_KEYS, fromRevision: 4 }, () => {});
    expect([readAll(watch), watch.deliveredRevision]).toEqual([[], 1]);
    apply(put('a', '2'), put('a', '3'));
    watches.observe();
    expect([readAll(watch), watch.deliveredRevision]).toEqual([[], 3]);
    apply(put('a', '4'));
    watches.observe();
    expect([readAll(watch), watch.deliveredRevision]).toEqual([['4 a=4'], 4]);
  });

  it('gets changes that were compacted in the same batch (W5)', () => {
    const watches = new Watches(machine);
    const watch = watches.open({ keys: ALL_KEYS }, () => {});
    watch.read();
    apply(put('a', '1'), put('a', '2'), compact(3));
    watches.observe();
    expect(readAll(watch)).toEqual(['2 a=1', '3 a=2']);
  });
});

describe('a watch that is behind', () => {
  it('replays past revisions with the same events that a live watch would have seen (W2)', () => {
    apply(put('a', '1'), put('b', '1'), put('a', '2'), del('a'), put('a', '3'), put('c', '1'));
    const watches = new Watches(machine, SMALL_LIMITS);
    const readFrom = (fromRevision: number, keyRange = ALL_KEYS) =>
      readAll(watches.open({ keys: keyRange, fromRevision }, () => {}));
    const allEvents = ['2 a=1', '3 b=1', '4 a=2', '5 a deleted', '6 a=3', '7 c=1'];
    expect(readFrom(1)).toEqual(allEvents);
    expect(readFrom(4)).toEqual(allEvents.slice(2));
    expect(readFrom(4, keys('a'))).toEqual(['4 a=2', '5 a deleted', '6 a=3']);
    expect(readFrom(2, keys('b', 'd'))).toEqual(['3 b=1', '7 c=1']);
  });

  it('finds all events across a generation boundary, even if keys change during catch-up (W2)', () => {
    // The store groups past versions into generations, each of which covers a fixed range of revisions.
    const firstRevision = NEAR_GENERATION_END + 1;
    machine = createMachineAt(NEAR_GENERATION_END);
    const expected: string[] = [];
    const writeRevision = (revision: number): void => {
      const [key, value] = [`k${revision % 3}`, `${revision}`];
      const previousSuffix = revision - 3 < firstRevision ? '' : ` (was ${revision - 3})`;
      apply(put(key, value));
      expected.push(`${revision} ${key}=${value}${previousSuffix}`);
    };
    for (let revision = firstRevision; revision < firstRevision + 20; revision++) writeRevision(revision);
    const watch = new Watches(machine, SMALL_LIMITS).open(
      { keys: ALL_KEYS, fromRevision: firstRevision, withPrevious: true },
      () => {},
    );
    const seen: string[] = [];
    for (let more = true, revision = firstRevision + 20; more; revision++) {
      const batch = watch.read();
      if (batch.type !== 'events') throw new Error('unexpected compaction');
      seen.push(...batch.events.map(formatEvent));
      more = batch.more;
      if (revision < firstRevision + 30) writeRevision(revision);
    }
    expect([...seen, ...readAll(watch)]).toEqual(expected);
  });

  it('buffers no events and misses none if it is read slowly (W3)', () => {
    const watches = new Watches(machine, SMALL_LIMITS);
    const watch = watches.open({ keys: ALL_KEYS }, () => {});
    watch.read();
    const expected: string[] = [];
    const seen: string[] = [];
    for (let i = 0; i < 200; i++) {
      apply(put(`k${i % 5}`, `${i}`));
      expected.push(`${i + 2} k${i % 5}=${i}`);
      watches.observe();
      if (i % 9 !== 0) continue;
      const batch = watch.read();
      if (batch.type === 'events') seen.push(...batch.events.map(formatEvent));
    }
    expect(seen.length).toBeLessThan(100);
    expect([...seen, ...readAll(watch)]).toEqual(expected);
  });

  it('may start at the compacted revision, but gets a compaction notice if it starts earlier (W5)', () => {
    apply(put('a', '1'), put('a', '2'), del('a'), put('b', '1'), compact(4));
    const watches = new Watches(machine, SMALL_LIMITS);
    const readFrom = (fromRevision: number) => readAll(watches.open({ keys: ALL_KEYS, fromRevision }, () => {}));
    expect(readFrom(3)).toEqual(['compacted, from 4']);
    expect(readFrom(4)).toEqual(['4 a deleted', '5 b=1']);
    expect(watches.size).toBe(1);
  });

  it('is notified if its next revision is compacted (W5)', () => {
    const watches = new Watches(machine, SMALL_LIMITS);
    const watch = watches.open({ keys: ALL_KEYS }, () => {});
    watch.read();
    for (let i = 0; i < 20; i++) apply(put('a', `${i}`));
    apply(compact(15));
    watches.observe();
    expect(readAll(watch)).toEqual(['compacted, from 15']);
  });

  it('reads a limited number of versions at a time (W7)', () => {
    for (let i = 0; i < 50; i++) apply(put(`k${i}`, ''));
    const watch = new Watches(machine, SMALL_LIMITS).open({ keys: ALL_KEYS, fromRevision: 50 }, () => {});
    let reads = 0;
    const events: string[] = [];
    for (let more = true; more; reads++) {
      const batch = watch.read();
      if (batch.type !== 'events') throw new Error('unexpected compaction');
      events.push(...batch.events.map(formatEvent));
      more = batch.more;
    }
    expect(events).toEqual(['50 k48=', '51 k49=']);
    expect(reads).toBeGreaterThan(50 / 3);
  });
});

describe('many watches', () => {
  it('are not visited when other keys change (W9)', () => {
    const watches = new Watches(machine);
    const shouldDeliver = vi.spyOn(Watch.prototype, 'shouldDeliver');
    for (let i = 0; i < 500; i++) readAll(watches.open({ keys: keys(`${i}/`, `${i}0`) }, () => {}));
    const watch = watches.open({ keys: keys('x', 'z') }, () => {});
    readAll(watch);
    shouldDeliver.mockClear();
    apply(put('y', '1'));
    watches.observe();
    expect(shouldDeliver).toHaveBeenCalledTimes(1);
    expect(readAll(watch)).toEqual(['2 y=1']);
    shouldDeliver.mockRestore();
  });

  it('are notified only of their own keys, even if a batch overflows the recent-changes buffer (W9)', () => {
    const watches = new Watches(machine, SMALL_LIMITS);
    const notifiedKeys: string[] = [];
    for (const key of ['a', 'b', 'c']) readAll(watches.open({ keys: keys(key) }, () => notifiedKeys.push(key)));
    apply(put('b', '1'), ...Array.from({ length: 20 }, (_, i) => put('x', `${i}`)));
    watches.observe();
    expect(notifiedKeys).toEqual(['b']);
  });

  it('share one catch-up scan if they watch the same keys (W10)', () => {
    for (let i = 0; i < 200; i++) apply(put(`k${i % 50}`, `${i}`));
    const countVisits = (count: number): number => {
      const { stores } = machine.versions;
      let visits = 0;
      const scans = [stores.current, stores.past].map((store) => {
        const scan = store.scan.bind(store);
        return vi.spyOn(store, 'scan').mockImplementation((from, to, visit) => {
          scan(from, to, (key, version) => {
            visits++;
            return visit(key, version);
          });
        });
      });
      const watches = new Watches(machine);
      const openWatches = Array.from({ length: count }, (_, i) =>
        watches.open({ keys: ALL_KEYS, fromRevision: 2 + i }, () => {}),
      );
      const seen = openWatches.map((): string[] => []);
      for (const laggingIndexes = new Set(openWatches.keys()); laggingIndexes.size > 0;) {
        for (const i of laggingIndexes) {
          const batch = (openWatches[i] as Watch).read();
          if (batch.type !== 'events') throw new Error('unexpected compaction');
          seen[i]?.push(...batch.events.map(formatEvent));
          if (!batch.more) laggingIndexes.delete(i);
        }
      }
      for (const [i, lines] of seen.entries()) {
        expect(lines).toEqual(Array.from({ length: 200 - i }, (_, k) => `${2 + i + k} k${(i + k) % 50}=${i + k}`));
      }
      for (const scan of scans) scan.mockRestore();
      return visits;
    };
    expect(countVisits(50)).toBeLessThan(2 * countVisits(1));
  });
});

describe('a lagging watch’s catch-up scan', () => {
  it('absorbs changes evicted from the buffer, so the watch catches up under steady writes (W10)', () => {
    for (let i = 0; i < 1_000; i++) apply(put(`k${i}`, ''));
    const limits = {
      recent: { changes: 60, sizeBytes: 10_000 },
      piece: { events: 50, sizeBytes: 10_000, searched: 20 },
    };
    const watches = new Watches(machine, { ...limits, places: { all: 5_000, each: 10 } });
    const watch = watches.open({ keys: ALL_KEYS, fromRevision: 900 }, () => {});
    let nextRevision = 900;
    for (let reads = 0; ; reads++) {
      expect(reads).toBeLessThan(200);
      const batch = watch.read();
      if (batch.type !== 'events') throw new Error('unexpected compaction');
      for (const { revision } of batch.events) expect(revision).toBe(nextRevision++);
      if (!batch.more) break;
      // These writes overflow the recent-changes buffer before the scan has read all keys.
      for (let i = 0; i < 3; i++) apply(put(`k${reads * 3 + i}`, 'new'));
      watches.observe();
    }
    expect(nextRevision).toBe(machine.revision() + 1);
  });

  it('rarely restarts, even if it shares its memory limit with many small scans (W10)', () => {
    for (let i = 0; i < 4_000; i++) apply(put(`${i % 2 === 0 ? 'a' : 'b'}/${i % 100}`, `${i}`));
    const recent = { changes: 4, sizeBytes: 100 };
    const places = { all: 1_000, each: 20 };
    const watches = new Watches(machine, { recent, piece: { events: 100, sizeBytes: 10_000, searched: 100 }, places });
    for (let i = 0; i < 300; i++) watches.open({ keys: keys(`a/${i % 100}`), fromRevision: 2 + i }, () => {}).read();
    const watch = watches.open({ keys: keys('b/', 'b0'), fromRevision: 2 }, () => {});
    let reads = 0;
    let events = 0;
    for (let more = true; more; reads++) {
      const batch = watch.read();
      if (batch.type !== 'events') throw new Error('unexpected compaction');
      events += batch.events.length;
      more = batch.more;
    }
    expect(events).toBe(2_000);
    // One scan of these keys takes at least 20 reads, and delivering 2,000 events takes another 20.
    expect(reads).toBeLessThan(150);
  });
});

describe('after a peer’s snapshot has replaced the store (R17)', () => {
  it('a watch continues with its next revision, and is notified although nothing was applied (W4)', () => {
    const watches = new Watches(machine);
    let notifyCount = 0;
    const watch = watches.open({ keys: keys('a') }, () => notifyCount++);
    apply(put('a', '1'));
    watches.observe();
    expect(readAll(watch)).toEqual(['2 a=1']);
    installFromPeer(put('a', '2'), del('a'), put('b', '1'));
    watches.observe();
    expect(notifyCount).toBe(1);
    expect(readAll(watch)).toEqual(['3 a=2', '4 a deleted']);
    apply(put('a', '3'));
    watches.observe();
    expect(readAll(watch)).toEqual(['6 a=3']);
  });

  it('a watch gets a compaction notice if the snapshot lacks its next revision (W4)', () => {
    const watches = new Watches(machine);
    const watch = watches.open({ keys: ALL_KEYS }, () => {});
    watch.read();
    installFromPeer(put('a', '1'), put('a', '2'), put('a', '3'), compact(3));
    watches.observe();
    expect(readAll(watch)).toEqual(['compacted, from 3']);
  });

  it('a watch of a durable machine continues on the new store (W4)', () => {
    const storage = new MemoryStorage();
    const durable = new DurableKvStateMachine({ storage });
    const settle = (): void => {
      storage.deliver('done');
      durable.settle('done');
    };
    durable.open(1, 'store-0-0');
    settle();
    const watches = new Watches(durable);
    const watch = watches.open({ keys: ALL_KEYS }, () => {});
    durable.apply(entry(1, put('a', '1')));
    watches.observe();
    expect(readAll(watch)).toEqual(['2 a=1']);
    apply(put('a', '1'), put('a', '2'), put('b', '1'));
    durable.stage(3, 'store-3-3');
    settle();
    durable.staging.write(machine.openSnapshot().rest());
    durable.finishStage(4, 3);
    settle();
    durable.adopt();
    // The snapshot and the next entry both arrive before `observe` is called.
    durable.apply(entry(4, put('c', '1')));
    watches.observe();
    expect(readAll(watch)).toEqual(['3 a=2', '4 b=1', '5 c=1']);
  });
});

describe('the previous key-value pair of an event', () => {
  it('is the pair at the previous revision; it is missing at creation and after compaction (W6)', () => {
    apply(put('a', '1'), put('a', '2'), del('a'), put('a', '3'), put('a', '4'));
    const watches = new Watches(machine);
    const readFrom = (fromRevision: number) =>
      readAll(watches.open({ keys: ALL_KEYS, fromRevision, withPrevious: true }, () => {}));
    expect(readFrom(2)).toEqual(['2 a=1', '3 a=2 (was 1)', '4 a deleted (was 2)', '5 a=3', '6 a=4 (was 3)']);
    apply(compact(3));
    expect(readFrom(3)).toEqual(['3 a=2', '4 a deleted (was 2)', '5 a=3', '6 a=4 (was 3)']);
  });
});

it('a store does not record its changes while there are no watches (W8)', () => {
  const recordingStates: boolean[] = [];
  const { versions } = machine;
  const record = versions.record.bind(versions);
  versions.record = (recent) => {
    recordingStates.push(recent !== null);
    record(recent);
  };
  const watches = new Watches(machine);
  apply(put('a', '1'));
  watches.observe();
  expect(recordingStates).toEqual([]);
  const [first, second] = [watches.open({ keys: ALL_KEYS }, () => {}), watches.open({ keys: ALL_KEYS }, () => {})];
  first.close();
  expect(recordingStates).toEqual([true]);
  second.close();
  second.close();
  expect(recordingStates).toEqual([true, false]);
});

// ── randomized operations ───────────────────────────────────────────────────────────────────────────────────────

const keyNames = fc.constantFrom('a', 'a\0', 'ab', 'b', 'c');
const rangeEnds = fc.constantFrom('', '\0', 'b', 'c');
const requests: fc.Arbitrary<KvRequest> = fc.oneof(
  { weight: 6, arbitrary: fc.tuple(keyNames, fc.string({ maxLength: 2 })).map(([key, value]) => put(key, value)) },
  { weight: 2, arbitrary: fc.tuple(keyNames, rangeEnds).map(([key, end]) => del(key, end)) },
  { weight: 1, arbitrary: fc.integer({ min: 1, max: 40 }).map(compact) },
);
type Step =
  | { readonly type: 'apply' | 'install'; readonly requests: readonly KvRequest[] }
  | { readonly type: 'open'; readonly key: string; readonly end: string; readonly fromRevision: number }
  | { readonly type: 'read'; readonly watchIndex: number };
const steps: fc.Arbitrary<readonly Step[]> = fc.array(
  fc.oneof(
    { weight: 8, arbitrary: fc.record({ type: fc.constant('apply' as const), requests: fc.array(requests) }) },
    { weight: 1, arbitrary: fc.record({ type: fc.constant('install' as const), requests: fc.array(requests) }) },
    {
      weight: 2,
      arbitrary: fc.record({
        type: fc.constant('open' as const),
        key: keyNames,
        end: rangeEnds,
        fromRevision: fc.integer({ min: 0, max: 40 }),
      }),
    },
    { weight: 8, arbitrary: fc.record({ type: fc.constant('read' as const), watchIndex: fc.nat(5) }) },
  ),
  { maxLength: 60, size: 'max' },
);

/** A reference model: derives the expected events from reads before and after each request. */
class EventModel {
  readonly events: { readonly revision: number; readonly key: Uint8Array; readonly line: string }[] = [];
  #pairs = new Map<string, string>();

  observe(machine: KvStateMachine): void {
    const result = machine.query({ type: 'range', key: utf8('\0'), rangeEnd: utf8('\0') });
    const response = result.type === 'ok' ? result.response : null;
    if (response?.type !== 'range') throw new Error('expected a range response');
    const { revision } = response.header;
    const currentPairs = new Map(
      response.kvs.map(({ key, value, modRevision }) => [text(key), `${modRevision}=${text(value)}`]),
    );
    for (const name of [...new Set([...this.#pairs.keys(), ...currentPairs.keys()])].toSorted()) {
      const pair = currentPairs.get(name);
      if (pair === this.#pairs.get(name)) continue;
      const suffix = pair === undefined ? ' deleted' : pair.slice(pair.indexOf('='));
      this.events.push({ revision, key: utf8(name), line: `${revision} ${name}${suffix}` });
    }
    this.#pairs = currentPairs;
  }
}

interface OpenWatch {
  readonly watch: Watch;
  readonly getExpectedLines: (from: number, through: number) => readonly string[];
  readonly lines: string[];
  readonly from: number;
  isNotified: boolean;
  isEnded: boolean;
}

it('each watch gets every change of its keys once and in order, or a compaction notice (W1, W2, W3, W4, W5)', async () => {
  await fc.assert(
    fc.property(steps, fc.constantFrom(0, 5, 100), (stepList, historySize) => {
      machine = new KvStateMachine();
      const model = new EventModel();
      const watches = new Watches(machine, SMALL_LIMITS);
      if (historySize > 0) watches.keepHistory({ changes: historySize, keysBytes: 2 * historySize });
      const openWatches: OpenWatch[] = [];
      const perform = (request: KvRequest, target: KvStateMachine): void => {
        target.apply(entry(target.appliedIndex() + 1, request));
        model.observe(target);
      };
      const read = (openWatch: OpenWatch): boolean => {
        const batch = openWatch.watch.read();
        if (batch.type === 'compacted') {
          expect(batch.from).toBe(machine.compactRevision());
          expect(openWatch.watch.deliveredRevision + 1).toBeLessThan(batch.from);
          openWatch.isEnded = true;
          return false;
        }
        openWatch.lines.push(...batch.events.map(formatEvent));
        expect(openWatch.lines).toEqual(openWatch.getExpectedLines(openWatch.from, batch.through));
        openWatch.isNotified = batch.more;
        return batch.more;
      };
      for (const step of stepList) {
        if (step.type === 'apply') for (const request of step.requests) perform(request, machine);
        if (step.type === 'install') {
          const peer = new KvStateMachine();
          const copy = (from: KvStateMachine, to: KvStateMachine): void => {
            const writer = new ByteWriter();
            from.save(writer);
            to.load(new ByteReader(writer.finish()));
          };
          copy(machine, peer);
          for (const request of step.requests) perform(request, peer);
          copy(peer, machine);
        }
        if (step.type === 'open') {
          const range = keys(step.key, step.end);
          if (range.to !== null && compareBytes(range.from, range.to) >= 0) continue;
          const from = step.fromRevision === 0 ? machine.revision() + 1 : step.fromRevision;
          const getExpectedLines = (first: number, through: number): readonly string[] =>
            model.events
              .filter(({ revision, key }) => {
                const isInRange =
                  compareBytes(key, range.from) >= 0 && (range.to === null || compareBytes(key, range.to) < 0);
                return isInRange && revision >= first && revision <= through;
              })
              .map((event) => event.line);
          const watch = watches.open({ keys: range, fromRevision: step.fromRevision }, () => {
            (openWatches.find((each) => each.watch === watch) as OpenWatch).isNotified = true;
          });
          openWatches.push({ watch, getExpectedLines, lines: [], from, isNotified: true, isEnded: false });
        }
        watches.observe();
        const reader = step.type === 'read' ? openWatches[step.watchIndex] : undefined;
        if (reader?.isNotified === true && !reader.isEnded) read(reader);
      }
      for (const openWatch of openWatches) {
        if (openWatch.isEnded) continue;
        while (openWatch.isNotified && read(openWatch));
        if (openWatch.isEnded) continue;
        expect(openWatch.lines).toEqual(openWatch.getExpectedLines(openWatch.from, machine.revision()));
      }
    }),
    { numRuns: 200 },
  );
});

it('a watch repeats nothing when a scan that it shares is truncated in its last step', () => {
  const puts = (prefix: string) => Array.from({ length: 60 }, (_, index) => put(`${prefix}${index}`, 'v'));
  for (const searched of [50, 70, 90, 110]) {
    for (const each of [30, 40, 50]) {
      machine = new KvStateMachine();
      const limits = { ...SMALL_LIMITS, piece: { ...SMALL_LIMITS.piece, searched }, places: { all: each, each } };
      const watches = new Watches(machine, limits);
      const ahead = watches.open({ keys: ALL_KEYS }, () => {});
      apply(...puts('a'));
      watches.observe();
      expect(readAll(ahead)).toHaveLength(60);
      apply(...puts('b'));
      watches.observe();
      watches.open({ keys: ALL_KEYS, fromRevision: 2 }, () => {}).read();
      expect(readAll(ahead), JSON.stringify(limits)).toEqual(puts('b').map((_, index) => `${62 + index} b${index}=v`));
    }
  }
});
