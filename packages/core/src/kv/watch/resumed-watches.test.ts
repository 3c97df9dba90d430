import { beforeEach, describe, expect, it } from 'vitest';
import { text, utf8 } from '../../base/bytes.ts';
import { encodeKvRequest } from '../codec.ts';
import { KvStateMachine } from '../state-machine.ts';
import type { WatchEvent } from './event.ts';
import type { WatchOptions } from './watch.ts';
import { Watches } from './watches.ts';

let machine: KvStateMachine;

beforeEach(() => {
  machine = new KvStateMachine();
});

function put(key: string, value: string): void {
  const index = machine.appliedIndex() + 1;
  const origin = { member: 1, boot: 1, sequence: index, acknowledgedThrough: 0 };
  const command = encodeKvRequest({ type: 'put', key: utf8(key), value: utf8(value) });
  machine.apply({ term: 1, index, origin, command });
}

/** Formats events like `3 a=x (was y)`. */
function formatEvent({ revision, key, previous, ...event }: WatchEvent): string {
  const previousSuffix = previous === null ? '' : ` (was ${text(previous.value)})`;
  return `${revision} ${text(key)}=${event.type === 'put' ? text(event.kv.value) : ''}${previousSuffix}`;
}

describe('the change history', () => {
  /**
   * Writes 1,000 keys and overwrites 300. Then watches the last 200 changes, and returns the events and the number of
   * `read` calls needed.
   */
  function resumeWatch(prepare: (watches: Watches) => void): { readonly events: string[]; readonly reads: number } {
    const recentChangeLimits = { changes: 60, sizeBytes: 10_000 };
    const batchLimits = { events: 50, sizeBytes: 10_000, searched: 20 };
    const watches = new Watches(machine, {
      recent: recentChangeLimits,
      piece: batchLimits,
      // How many changes the store scans may buffer, in total and per scan.
      places: { all: 5_000, each: 10 },
    });
    prepare(watches);
    watches.observe();
    for (let i = 0; i < 1_300; i++) {
      put(`k${i % 1_000}`, `${i}`);
      watches.observe();
    }
    const watch = watches.open(
      { keys: { from: utf8('k'), to: utf8('l') }, fromRevision: machine.revision() - 199 },
      () => {},
    );
    const events: string[] = [];
    for (let reads = 1; ; reads++) {
      const batch = watch.read();
      if (batch.type !== 'events') throw new Error('unexpected compaction');
      events.push(...batch.events.map(formatEvent));
      if (!batch.more) return { events, reads };
    }
  }

  it('lets a watch resume without reading all of its keys, even if there was no watch before (W11)', () => {
    const { events, reads } = resumeWatch((watches) => watches.keepHistory());
    expect(events).toEqual(Array.from({ length: 200 }, (_, i) => `${1_102 + i} k${100 + i}=${1_100 + i}`));
    expect(reads).toBeLessThan(20);
  });

  it('is skipped in favour of a store scan if it lacks the requested revisions (W11)', () => {
    const { events, reads } = resumeWatch((watches) => watches.keepHistory({ changes: 100, keysBytes: 10_000 }));
    expect(events).toEqual(Array.from({ length: 200 }, (_, i) => `${1_102 + i} k${100 + i}=${1_100 + i}`));
    expect(reads).toBeGreaterThan(50);
  });
});

describe('watches of the same keys', () => {
  it('share their events while they are at the same revision (W12)', () => {
    put('a', '1');
    put('b', '2');
    put('a', '3');
    const watches = new Watches(machine);
    const readEvents = (options: Omit<WatchOptions, 'keys'>, from = 'a'): readonly WatchEvent[] => {
      const batch = watches
        .open({ keys: { from: utf8(from), to: utf8('z') }, fromRevision: 3, ...options }, () => {})
        .read();
      return batch.type === 'events' ? batch.events : [];
    };
    readEvents({});
    const events = readEvents({});
    expect(events.map(formatEvent)).toEqual(['3 b=2', '4 a=3']);
    expect(readEvents({})).toBe(events);
    expect(readEvents({ withPrevious: true }).map(formatEvent)).toEqual(['3 b=2', '4 a=3 (was 1)']);
    expect(readEvents({ without: ['put'] })).toEqual([]);
    expect(readEvents({ fromRevision: 4 }).map(formatEvent)).toEqual(['4 a=3']);
    expect(readEvents({}, 'b').map(formatEvent)).toEqual(['3 b=2']);
    const eventsBeforeWrite = readEvents({});
    put('a', '5');
    expect(readEvents({})).not.toBe(eventsBeforeWrite);
  });
});
