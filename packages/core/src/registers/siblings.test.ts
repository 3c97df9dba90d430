/**
 * Tests keys that keep concurrent values (siblings). A read returns all siblings. A write replaces the siblings that
 * its client has seen. All members converge.
 *
 * A *dot* is the unique ID of a write, and a *tag* is its timestamp. A read returns a causal *context*, which tells a
 * later write which siblings the client has seen. A *bucket* is a key prefix with its own settings.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MAX_PHYSICAL_MS } from '../clocks/hybrid-clock.ts';
import { VectorClock } from '../clocks/index.ts';
import {
  type ClusterSettings,
  MS,
  RegistersCluster,
  type SiblingsRead,
  writeHiddenCause,
} from '../verification/protocols/registers/manual-cluster.ts';
import { decodeContext, EMPTY_CAUSAL_CONTEXT, encodeContext } from './causal-context.ts';
import { configurationId } from './options.ts';
import type { RegisterRequest } from './request.ts';
import { compareTags, type Tag } from './version.ts';

const SECOND = 1_000 * MS;
const KEY = 'carts/x';
const BUCKETS = [{ prefix: 'carts/', admits: 'siblings' }] as const;

function createCluster(settings: ClusterSettings = {}): RegistersCluster {
  return new RegistersCluster(3, { buckets: BUCKETS, ...settings });
}

function writtenTag(cluster: RegistersCluster, request: number): Tag | null {
  const outcome = cluster.outcomes.get(request);
  return outcome?.type === 'written' ? outcome.tag : null;
}

describe('siblings', () => {
  it('concurrent writes are all kept; writing with a read’s context replaces the values read (REG15)', () => {
    const cluster = createCluster();
    cluster.partition([1], [2, 3]);
    cluster.runAndGetOutcome(cluster.writeSibling(1, KEY, 'a'), MS);
    cluster.runAndGetOutcome(cluster.writeSibling(2, KEY, 'b'), MS);
    cluster.heal();
    cluster.run(2 * SECOND);
    const read = cluster.readSiblings(3, KEY);
    expect([...read.values].sort()).toEqual(['a', 'b']);
    cluster.runAndGetOutcome(cluster.writeSibling(1, KEY, 'unseen'));
    cluster.runAndGetOutcome(cluster.writeSibling(3, KEY, 'a+b', { context: read.context }));
    cluster.run(2 * SECOND);
    for (const id of cluster.ids) expect([...cluster.readSiblings(id, KEY).values].sort()).toEqual(['a+b', 'unseen']);
  });

  it('a client can use a context at another member, even one that has not yet seen the siblings (REG15)', () => {
    const cluster = createCluster();
    cluster.partition([1], [2, 3]);
    cluster.runAndGetOutcome(cluster.writeSibling(1, KEY, 'a'), MS);
    const { context } = cluster.readSiblings(1, KEY);
    expect(cluster.runAndGetOutcome(cluster.writeSibling(3, KEY, 'b', { context }))).toBe('written at eventual');
    cluster.heal();
    cluster.run(2 * SECOND);
    for (const id of cluster.ids) expect(cluster.readSiblings(id, KEY).values).toEqual(['b']);
  });

  it('a write gets a later tag than the values it replaces, so that no tag is used twice (REG15)', () => {
    const cluster = createCluster();
    cluster.member(2).wallMs -= 400;
    cluster.partition([2], [1, 3]);
    const first = cluster.writeSibling(1, KEY, 'a');
    cluster.run(MS);
    const { context } = cluster.readSiblings(1, KEY);
    const second = cluster.writeSibling(2, KEY, 'b', { context });
    cluster.run(MS);
    expect(compareTags(writtenTag(cluster, second), writtenTag(cluster, first))).toBeGreaterThan(0);
  });

  it('in any delivery order, members converge on the writes that no later writer had seen (REG15, G9)', async () => {
    const step = fc.record({
      member: fc.integer({ min: 1, max: 3 }),
      action: fc.constantFrom('write', 'delete', 'read', 'deliver', 'deliver'),
      choice: fc.nat(1_000),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
        const cluster = createCluster({ limits: { siblings: 100 } });
        cluster.shouldDrop = (_, __, { type }) => type === 'delta' || type === 'repair';
        cluster.shouldHold = (_, __, { type }) => type === 'push';
        const written = new Set<string>();
        const seen = new Set<string>();
        let read: SiblingsRead = { values: [], context: new Uint8Array(0) };
        for (const [i, { member, action, choice }] of steps.entries()) {
          if (action === 'read') read = cluster.readSiblings(member, KEY);
          else if (action === 'deliver') deliverOne(cluster, choice);
          else {
            const value = action === 'write' ? `${i}` : null;
            const context = choice % 3 === 0 ? new Uint8Array(0) : read.context;
            expect(cluster.runAndGetOutcome(cluster.writeSibling(member, KEY, value, { context }), MS)).toBe(
              'written at eventual',
            );
            if (value !== null) written.add(value);
            if (context.length > 0) for (const each of read.values) seen.add(each);
          }
        }
        while (cluster.heldMessages.length > 0) deliverOne(cluster, steps.length * 7);
        cluster.heal();
        cluster.run(3 * SECOND);
        const survivors = [...written].filter((value) => !seen.has(value)).sort();
        for (const id of cluster.ids) {
          expect([...cluster.readSiblings(id, KEY).values].sort()).toEqual(survivors);
          expect([...cluster.readSiblings(id, KEY, 'causal').values].sort()).toEqual(survivors);
          expect(cluster.replica(id).digest()).toEqual(cluster.replica(1).digest());
        }
      }),
      { numRuns: 60 },
    );
  });

  it('writes that become durable with the same sync are all kept (REG15, G9)', () => {
    const cluster = createCluster();
    cluster.stalledDisks.add(1);
    const writes = ['a', 'b', 'c'].map((value) => cluster.writeSibling(1, KEY, value, { timeoutUs: 9 * SECOND }));
    cluster.run(SECOND);
    cluster.stalledDisks.clear();
    cluster.run(2 * SECOND);
    expect(writes.map((write) => cluster.describeOutcome(write))).toEqual(
      Array.from({ length: 3 }, () => 'written at eventual'),
    );
    for (const id of cluster.ids) expect([...cluster.readSiblings(id, KEY).values].sort()).toEqual(['a', 'b', 'c']);
  });

  it('a write that times out before its sync has an unknown outcome and no retry tag (REG6, REG15)', () => {
    const cluster = createCluster();
    cluster.stalledDisks.add(1);
    const write = cluster.writeSibling(1, KEY, 'a');
    cluster.run(SECOND);
    expect(cluster.outcomes.get(write)).toMatchObject({ type: 'Unknown', code: 'TimedOut', tag: null });
    cluster.stalledDisks.clear();
    cluster.run(SECOND);
    expect(cluster.readSiblings(3, KEY).values).toEqual(['a']);
  });

  it('a value whose request timed out before it was durable can be deleted like any other (REG15, G13)', () => {
    const cluster = createCluster();
    cluster.stalledDisks.add(1);
    expect(cluster.runAndGetOutcome(cluster.writeSibling(1, KEY, 'a'))).toBe('Unknown: TimedOut');
    cluster.stalledDisks.clear();
    cluster.run(SECOND);
    const { values, context } = cluster.readSiblings(2, KEY);
    expect(values).toEqual(['a']);
    cluster.runAndGetOutcome(cluster.writeSibling(2, KEY, null, { context }), 30 * SECOND);
    cluster.runAndGetOutcome(cluster.writeSibling(1, KEY, 'b'), SECOND);
    for (const id of cluster.ids) expect(cluster.readSiblings(id, KEY).values).toEqual(['b']);
  });

  it('a deletion removes the values that its client saw and keeps the others (REG15)', () => {
    const cluster = createCluster();
    cluster.runAndGetOutcome(cluster.writeSibling(1, KEY, 'a'), 2 * SECOND);
    const { context } = cluster.readSiblings(2, KEY);
    cluster.partition([1], [2, 3]);
    cluster.runAndGetOutcome(cluster.writeSibling(1, KEY, 'b'), MS);
    cluster.runAndGetOutcome(cluster.writeSibling(2, KEY, null, { context }), MS);
    expect(cluster.readSiblings(3, KEY).values).toEqual([]);
    cluster.heal();
    cluster.run(30 * SECOND);
    for (const id of cluster.ids) expect(cluster.readSiblings(id, KEY).values).toEqual(['b']);
  });

  it('a deleted value stays deleted after its tombstone is removed, even if late copies arrive (REG15, REG9, G8, G13)', () => {
    const cluster = createCluster();
    cluster.shouldHold = (_, to, { type }) => to === 3 && type === 'push';
    cluster.runAndGetOutcome(cluster.writeSibling(1, KEY, 'a'), MS);
    const delayedMessages = cluster.heldMessages;
    expect(delayedMessages.length).toBe(1);
    cluster.shouldHold = () => false;
    const { context } = cluster.readSiblings(1, KEY);
    cluster.runAndGetOutcome(cluster.writeSibling(2, KEY, null, { context }));
    cluster.run(30 * SECOND);
    expect(cluster.ids.map((id) => cluster.replica(id).status().records)).toEqual([0, 0, 0]);
    cluster.heldMessages = delayedMessages;
    cluster.releaseHeld();
    cluster.run(30 * SECOND);
    for (const id of cluster.ids) expect(cluster.readSiblings(id, KEY).values).toEqual([]);
  });

  it('dots are not reused after a tombstone is collected, even with an old context (REG15, G9, G13)', () => {
    const cluster = createCluster();
    cluster.runAndGetOutcome(cluster.writeSibling(1, KEY, 'a'));
    const first = cluster.readSiblings(1, KEY);
    cluster.runAndGetOutcome(cluster.writeSibling(1, KEY, 'b', { context: first.context }));
    const second = cluster.readSiblings(1, KEY);
    cluster.runAndGetOutcome(cluster.writeSibling(1, KEY, null, { context: second.context }));
    cluster.run(30 * SECOND);
    expect(cluster.replica(1).status().records).toBe(0);
    cluster.runAndGetOutcome(cluster.writeSibling(2, KEY, 'c', { context: first.context }), SECOND);
    cluster.runAndGetOutcome(cluster.writeSibling(1, KEY, 'd'), SECOND);
    cluster.runAndGetOutcome(cluster.writeSibling(3, KEY, 'e', { context: second.context }), SECOND);
    for (const id of cluster.ids) expect([...cluster.readSiblings(id, KEY).values].sort()).toEqual(['c', 'd', 'e']);
  });

  it('a key at the sibling limit accepts only writes that replace some siblings (REG15, G9)', () => {
    const cluster = createCluster({ limits: { siblings: 4 } });
    for (let i = 0; i < 4; i++)
      expect(cluster.runAndGetOutcome(cluster.writeSibling(1, KEY, `${i}`), MS)).toBe('written at eventual');
    expect(cluster.describeOutcome(cluster.writeSibling(1, KEY, 'too many'))).toBe('NotApplied: SiblingLimit');
    const { context } = cluster.readSiblings(1, KEY);
    expect(cluster.runAndGetOutcome(cluster.writeSibling(1, KEY, 'all', { context }))).toBe('written at eventual');
    expect(cluster.readSiblings(1, KEY).values).toEqual(['all']);
  });

  it('the total size of a key’s siblings is limited to the maximum value size (REG15, G9)', () => {
    const cluster = createCluster();
    const largeValue = 'x'.repeat(600 * 1_024);
    cluster.runAndGetOutcome(cluster.writeSibling(1, KEY, largeValue), MS);
    expect(cluster.describeOutcome(cluster.writeSibling(1, KEY, largeValue))).toBe('NotApplied: SiblingLimit');
    const { context } = cluster.readSiblings(1, KEY);
    expect(cluster.runAndGetOutcome(cluster.writeSibling(1, KEY, largeValue, { context }))).toBe('written at eventual');
  });

  it('single-value reads and writes of sibling keys are rejected at every level, even with degradeTo (REG16)', () => {
    const cluster = createCluster();
    for (const degradeTo of [null, 'causal', 'eventual', 'weak'] as const) {
      expect(cluster.describeOutcome(cluster.write(1, KEY, 'a', 'strong', { degradeTo }))).toBe(
        'NotApplied: SiblingsOnly',
      );
      expect(cluster.describeOutcome(cluster.read(1, KEY, 'strong', { degradeTo }))).toBe('NotApplied: SiblingsOnly');
    }
    for (const level of ['weak', 'eventual', 'causal'] as const) {
      expect(cluster.describeOutcome(cluster.write(1, KEY, 'a', level))).toBe('NotApplied: SiblingsOnly');
      expect(cluster.describeOutcome(cluster.read(1, KEY, level))).toBe('NotApplied: SiblingsOnly');
    }
    expect(cluster.describeOutcome(cluster.writeSibling(1, 'other', 'a'))).toBe('NotApplied: NoSiblings');
    expect(() => cluster.readSiblings(1, 'other')).toThrow('NoSiblings');
  });

  it('a context is rejected if it is damaged, from another key or store, or names unknown dots (REG16)', () => {
    const cluster = createCluster();
    const storeId = configurationId(cluster.ids, BUCKETS);
    cluster.runAndGetOutcome(cluster.writeSibling(1, KEY, 'a'));
    const { context } = cluster.readSiblings(1, KEY);
    const seen = decodeContext([storeId], KEY, context) ?? EMPTY_CAUSAL_CONTEXT;
    for (const invalidContext of [
      context.subarray(0, context.length - 1),
      Uint8Array.from([9, ...context.subarray(1)]),
      encodeContext(storeId, 'carts/y', seen),
      encodeContext(configurationId(cluster.ids), KEY, seen),
      encodeContext(storeId, KEY, { ...seen, dots: VectorClock.from([['1#101', 99]]) }),
      encodeContext(storeId, KEY, { ...seen, latest: { physicalMs: MAX_PHYSICAL_MS, logical: 0 } }),
    ]) {
      expect(cluster.describeOutcome(cluster.writeSibling(1, KEY, 'b', { context: invalidContext }))).toBe(
        'NotApplied: MalformedContext',
      );
    }
    const unknownOriginContext = encodeContext(storeId, KEY, { ...seen, dots: VectorClock.from([['1#555', 1]]) });
    expect(cluster.runAndGetOutcome(cluster.writeSibling(2, KEY, 'b', { context: unknownOriginContext }))).toBe(
      'NotApplied: BehindToken',
    );
  });

  it('a causal read returns a sibling only when its causes have arrived, from any member (REG3, REG15, G11)', () => {
    const cluster = createCluster();
    const token = writeHiddenCause(cluster);
    cluster.runAndGetOutcome(cluster.writeSibling(1, KEY, 'effect', { level: 'causal', token }), MS);
    cluster.runAndGetOutcome(cluster.writeSibling(2, KEY, 'other'), MS);
    expect([...cluster.readSiblings(3, KEY).values].sort()).toEqual(['effect', 'other']);
    expect(cluster.readSiblings(3, KEY, 'causal').values).toEqual([]);
    cluster.runAndGetOutcome(cluster.writeSibling(3, KEY, 'own'), MS);
    expect(cluster.readSiblings(3, KEY, 'causal').values).toEqual(['own']);
    cluster.heal();
    cluster.run(2 * SECOND);
    expect([...cluster.readSiblings(3, KEY, 'causal').values].sort()).toEqual(['effect', 'other', 'own']);
  });

  it('a wiped member reuses no dot, and gets all siblings back (REG8, REG15, G6)', () => {
    const cluster = createCluster();
    for (const value of ['a', 'b']) cluster.runAndGetOutcome(cluster.writeSibling(1, KEY, value), SECOND);
    cluster.wipe(1);
    cluster.start(1);
    cluster.runAndGetOutcome(cluster.writeSibling(1, KEY, 'c'), MS);
    cluster.run(5 * SECOND);
    for (const id of cluster.ids) expect([...cluster.readSiblings(id, KEY).values].sort()).toEqual(['a', 'b', 'c']);
  });

  it('siblings survive both a restart and a state reload in the middle of a write (REG15)', () => {
    const cluster = createCluster();
    cluster.runAndGetOutcome(cluster.writeSibling(1, KEY, 'a'), MS);
    cluster.runAndGetOutcome(cluster.writeSibling(1, KEY, 'b'), MS);
    cluster.stalledDisks.add(1);
    const write = cluster.writeSibling(1, KEY, 'c', { timeoutUs: 9 * SECOND });
    for (const id of cluster.ids) cluster.reload(id);
    cluster.writeSibling(1, KEY, 'd', { timeoutUs: 9 * SECOND });
    cluster.stalledDisks.clear();
    cluster.run(SECOND);
    expect(cluster.describeOutcome(write)).toBe('written at eventual');
    cluster.crash(1);
    cluster.start(1);
    cluster.run(SECOND);
    for (const id of cluster.ids)
      expect([...cluster.readSiblings(id, KEY).values].sort()).toEqual(['a', 'b', 'c', 'd']);
  });

  it('a range contains each sibling, latest first', () => {
    const cluster = createCluster();
    for (const value of ['a', 'b']) cluster.runAndGetOutcome(cluster.writeSibling(1, KEY, value), MS);
    cluster.runAndGetOutcome(cluster.writeSibling(1, 'carts/y', 'c'), MS);
    const range = {
      type: 'range',
      prefix: 'carts/',
      limit: 10,
      degradeTo: null,
      timeoutUs: SECOND,
      token: null,
    } as const;
    expect(cluster.describeOutcome(cluster.submit(1, { ...range, level: 'eventual' }))).toBe(
      'carts/x=b carts/x=a carts/y=c',
    );
    expect(cluster.describeOutcome(cluster.submit(1, { ...range, level: 'strong' }))).toBe('NotApplied: SiblingsOnly');
  });
});

/** A compile-time test that invalid requests are type errors. It never runs. */
export function invalidRequests(): RegisterRequest[] {
  const commonFields = { key: KEY, degradeTo: null, timeoutUs: SECOND, token: null } as const;
  const write = { type: 'writeSibling', value: null, context: new Uint8Array(0), ...commonFields } as const;
  return [
    // @ts-expect-error: a strong read returns the newest value, but siblings are concurrent
    { type: 'readSiblings', level: 'strong', ...commonFields },
    // @ts-expect-error: sibling requests are never strong, and can only settle for fewer copies
    { ...write, level: 'causal', degradeTo: 'weak' },
    // @ts-expect-error: a sibling's dot must be durable, but weak writes are not logged
    { ...write, level: 'weak' },
    // @ts-expect-error: a write needs a context, which may be empty
    { type: 'writeSibling', value: null, level: 'causal', ...commonFields },
  ];
}

/** Delivers the held message that `choice` selects. */
function deliverOne(cluster: RegistersCluster, choice: number): void {
  const position = cluster.heldMessages.length === 0 ? 0 : choice % cluster.heldMessages.length;
  const [message] = cluster.heldMessages.splice(position, 1);
  if (message === undefined) return;
  const others = cluster.heldMessages;
  cluster.heldMessages = [message];
  cluster.releaseHeld();
  cluster.run(MS);
  cluster.heldMessages.push(...others);
}
