import * as fc from 'fast-check';
import { describe, expect, test, vi } from 'vitest';
import { createMachineAt, NEAR_GENERATION_END } from '../../test/kv/revision.ts';
import { text, utf8 } from '../base/bytes.ts';
import { successor } from './bounds.ts';
import { encodeKvRequest } from './codec.ts';
import { CountCache } from './key-count.ts';
import { RangeReader } from './range-reader.ts';
import type { KeyValue, KvRequest, RangeRequest } from './request.ts';
import type { KvStateMachine } from './state-machine.ts';
import { DEFAULT_STEP_SIZE, type StepSize } from './step-size.ts';

function apply(machine: KvStateMachine, request: KvRequest): void {
  const index = machine.appliedIndex() + 1;
  const origin = { member: 1, boot: 1, sequence: index, acknowledgedThrough: 0 };
  machine.apply({ term: 1, index, origin, command: encodeKvRequest(request) });
}

interface RangeResult {
  readonly kvs: readonly KeyValue[];
  readonly more: boolean;
  readonly count: number;
}

/**
 * Reads a range in steps. Once some key-value pairs have been read, forks the reader after each step, and checks that
 * every fork returns the same remaining pairs as the original reader.
 */
function readInSteps(
  machine: KvStateMachine,
  request: RangeRequest,
  countCache: CountCache,
  size: StepSize,
): RangeResult {
  const view = machine.versions.view();
  const reader = new RangeReader(request, view, countCache, size);
  const kvs: KeyValue[] = [];
  const forkResults: { readonly from: number; readonly kvs: KeyValue[] }[] = [];
  while (!reader.isDone) {
    kvs.push(...reader.next(view));
    if (kvs.length === 0 || reader.isDone) continue;
    const fork = reader.forkRemaining();
    if (fork === null) continue;
    const forkKvs: KeyValue[] = [];
    while (!fork.isDone) forkKvs.push(...fork.next(view));
    forkResults.push({ from: kvs.length, kvs: forkKvs });
  }
  for (const forkResult of forkResults) expect(forkResult.kvs).toEqual(kvs.slice(forkResult.from));
  return { kvs, more: reader.more, count: reader.count };
}

const keys = fc.constantFrom('a', 'a\0', 'a\0b', 'ab', 'b', 'ba', 'c', 'd', 'e', 'é');
const revisionBounds = fc.integer({ min: 0, max: 12 });
const requests = fc.record({
  key: keys,
  end: fc.oneof(keys, fc.constantFrom('', '\0', '\0')),
  revisionsAgo: fc.integer({ min: 0, max: 30 }),
  limit: fc.integer({ min: 0, max: 5 }),
  sortOrder: fc.constantFrom('none', 'ascend', 'descend'),
  sortTarget: fc.constantFrom('key', 'key', 'version', 'create', 'mod', 'value'),
  keysOnly: fc.boolean(),
  countOnly: fc.integer({ min: 0, max: 5 }).map((each) => each === 0),
  minMod: revisionBounds,
  maxCreate: revisionBounds,
});
const writes = fc.record({
  key: keys,
  value: fc.option(fc.string({ maxLength: 3 })),
  times: fc.integer({ min: 1, max: 12 }),
});
const stepSizes = fc.record({
  maxVersions: fc.integer({ min: 1, max: 4 }),
  maxBytes: fc.constantFrom(1, 1_000),
  maxPastVersions: fc.integer({ min: 1, max: 8 }),
  minPastPerGeneration: fc.integer({ min: 1, max: 4 }),
  maxCountedKeys: fc.integer({ min: 1, max: 3 }),
  maxSortedPairs: fc.integer({ min: 1, max: 3 }),
});

describe('a range that is read in steps', () => {
  test('matches a single-step read, at every revision and with every option (K22)', async () => {
    await fc.assert(
      fc.property(
        fc.constantFrom(1, NEAR_GENERATION_END),
        fc.array(writes, { minLength: 1, maxLength: 30, size: 'max' }),
        fc.array(requests, { minLength: 1, maxLength: 20, size: 'max' }),
        stepSizes,
        (firstRevision, writeList, requestList, size) => {
          const machine = createMachineAt(firstRevision);
          const countCache = new CountCache();
          for (const { key, value, times } of writeList) {
            for (let i = 0; i < times; i++) {
              if (value === null) apply(machine, { type: 'deleteRange', key: utf8(key) });
              else apply(machine, { type: 'put', key: utf8(key), value: utf8(`${value}${i}`) });
            }
          }
          for (const { key, end, revisionsAgo, minMod, maxCreate, ...options } of requestList) {
            const request: RangeRequest = {
              type: 'range',
              key: utf8(key),
              rangeEnd: utf8(end),
              revision: Math.max(firstRevision, machine.revision() - revisionsAgo),
              minModRevision: minMod === 0 ? 0 : firstRevision + minMod,
              maxCreateRevision: maxCreate === 0 ? 0 : firstRevision + 3 * maxCreate,
              ...options,
            };
            const expected = machine.query(request);
            if (expected.type !== 'ok' || expected.response.type !== 'range')
              throw new Error('expected a range response');
            const { kvs, more: hasMore, count } = expected.response;
            expect(readInSteps(machine, request, countCache, size)).toEqual({ kvs, more: hasMore, count });
            const uncounted = readInSteps(machine, { ...request, skipCount: true }, countCache, size);
            expect(uncounted).toEqual({ kvs, more: hasMore, count: options.countOnly ? count : 0 });
          }
        },
      ),
      { numRuns: 200 },
    );
  });

  test('a paginated read scans about one page of keys per request, even at an old revision', () => {
    const keyCount = 3_000;
    const machine = createMachineAt(1);
    const makeKey = (index: number): Uint8Array => utf8(`k${String(index).padStart(4, '0')}`);
    for (let index = 0; index < keyCount; index++)
      apply(machine, { type: 'put', key: makeKey(index), value: utf8('old') });
    const revision = machine.revision();
    for (let index = 0; index < keyCount; index += 2)
      apply(machine, { type: 'put', key: makeKey(index), value: utf8('new') });
    const countCache = new CountCache();
    const view = machine.versions.view();
    let visits = 0;
    for (const store of [view.current, view.past]) {
      const scan = store.scan.bind(store);
      vi.spyOn(store, 'scan').mockImplementation((from, to, visit) =>
        scan(from, to, (key, version) => {
          visits++;
          return visit(key, version);
        }),
      );
    }
    const readPage = (
      from: Uint8Array,
    ): { readonly kvs: KeyValue[]; readonly visits: number; readonly count: number } => {
      visits = 0;
      const request = { type: 'range', key: from, rangeEnd: utf8('l'), revision, limit: 100 } as const;
      const reader = new RangeReader(request, view, countCache, DEFAULT_STEP_SIZE);
      const kvs: KeyValue[] = [];
      while (!reader.isDone) kvs.push(...reader.next(view));
      return { kvs, visits, count: reader.count };
    };
    let { kvs, count } = readPage(makeKey(0));
    expect([kvs.length, count]).toEqual([100, keyCount]);
    for (let keysRead = 100; keysRead < keyCount; keysRead += 100) {
      const next = readPage(successor((kvs.at(-1) as KeyValue).key));
      expect([next.kvs.length, next.count]).toEqual([100, keyCount - keysRead]);
      expect(next.kvs.every(({ value }) => text(value) === 'old')).toBe(true);
      expect(next.visits).toBeLessThan(300);
      ({ kvs, count } = next);
    }
    expect(count).toBe(100);
  });

  test.each([
    ['ascend', 'current'],
    ['descend', 'current'],
    ['ascend', 'past'],
    ['descend', 'past'],
  ] as const)('a page without a count does the same work in a long range (%s, %s revision)', (sortOrder, age) => {
    const makeKey = (index: number): Uint8Array => utf8(`k${String(index).padStart(5, '0')}`);
    const countKeysTouched = (keyCount: number): number => {
      const machine = createMachineAt(1);
      for (let index = 0; index < keyCount; index++) apply(machine, { type: 'put', key: makeKey(index) });
      const revision = age === 'past' ? machine.revision() : 0;
      for (let index = 0; index < keyCount; index += 2) apply(machine, { type: 'put', key: makeKey(index) });
      const view = machine.versions.view();
      let touchedCount = 0;
      for (const store of [view.current, view.past]) {
        for (const method of ['scan', 'scanBackward'] as const) {
          const scan = store[method].bind(store);
          store[method] = (from, to, visit) =>
            scan(from, to, (key, version) => ++touchedCount > 0 && visit(key, version));
        }
        const count = store.count.bind(store);
        store.count = (from, to) => {
          touchedCount += count(from, to);
          return count(from, to);
        };
      }
      const range = { key: makeKey(10), rangeEnd: makeKey(keyCount - 10) };
      const request = { type: 'range', ...range, limit: 20, revision, sortOrder, skipCount: true } as const;
      const reader = new RangeReader(request, view, new CountCache());
      while (!reader.isDone) reader.next(view);
      return touchedCount;
    };
    expect(countKeysTouched(5_000)).toBe(countKeysTouched(100));
  });
});
