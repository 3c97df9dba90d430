import { describe, expect, it } from 'vitest';
import { MemoryStorage } from '../../test/kv/memory-storage.ts';
import { equalBytes, utf8 } from '../base/bytes.ts';
import type { Entry } from '../consensus/replica.ts';
import { encodeKvRequest } from './codec.ts';
import { DurableKvStateMachine } from './durable-state-machine.ts';
import type { KvRequest, RequestOp } from './request.ts';
import { KvStateMachine } from './state-machine.ts';
import { WATCH_LIMITS, Watches } from './watch/watches.ts';

const KEY_COUNT = 3_200;
const LEASE = 7n;
const RANGE = { key: utf8('k'), rangeEnd: utf8('l') };

function toEntry(index: number, request: KvRequest): Entry {
  const origin = { member: 1, boot: 1, sequence: index, acknowledgedThrough: index - 1 };
  return { term: 1, index, origin, command: encodeKvRequest(request) };
}

/** Three state machines: one on disk, one in memory, and a reference that executes each entry in one step. */
class StateMachines {
  readonly storage = new MemoryStorage();
  readonly onDisk = new DurableKvStateMachine({ storage: this.storage });
  readonly inMemory = new KvStateMachine();
  readonly reference = new KvStateMachine();

  constructor() {
    this.onDisk.open(1, 'store-0-0');
    this.completeDiskOperation('done');
    this.apply({ type: 'leaseGrant', id: LEASE, ttlSeconds: 60 });
    this.fill();
    this.apply({ type: 'put', key: utf8('other'), lease: LEASE });
  }

  fill(): void {
    for (let first = 0; first < KEY_COUNT; first += 100) {
      const success = Array.from({ length: 100 }, (_, i): RequestOp => {
        const lease = i % 7 === 0 ? 0n : LEASE;
        return { type: 'put', key: utf8(`k${first + i}`), value: utf8(`${i}`), lease };
      });
      this.apply({ type: 'txn', compare: [], success, failure: [] });
    }
  }

  completeDiskOperation(outcome: 'done' | 'error'): void {
    this.storage.deliver(outcome);
    this.onDisk.settle(outcome);
  }

  /**
   * Applies a request to all three machines. Calls `betweenSteps` between the steps of a long deletion. Returns the
   * number of steps.
   */
  apply(request: KvRequest, betweenSteps: (step: number) => void = () => undefined): number {
    const entry = toEntry(this.reference.appliedIndex() + 1, request);
    const expected = this.reference.apply(entry);
    let steps = 0;
    for (const machine of [this.onDisk, this.inMemory]) {
      for (steps = 1; !machine.prepare(entry); steps++) betweenSteps(steps);
      expect(machine.apply(entry)).toEqual(expected);
    }
    return steps;
  }

  expectEqual(): void {
    const bytes = this.reference.openSnapshot().rest();
    for (const machine of [this.onDisk, this.inMemory]) {
      expect(equalBytes(machine.openSnapshot().rest(), bytes)).toBe(true);
      expect([machine.sizeBytes(), machine.keyCount()]).toEqual([
        this.reference.sizeBytes(),
        this.reference.keyCount(),
      ]);
      expect(machine.versions.operations).toEqual(this.reference.versions.operations);
    }
  }
}

const deletions: readonly KvRequest[] = [
  { type: 'deleteRange', ...RANGE, prevKv: true },
  { type: 'leaseRevoke', id: LEASE },
  { type: 'client', caller: { user: '', since: 0 }, request: { type: 'deleteRange', ...RANGE } },
];

describe('a deletion of many keys', () => {
  it('happens in steps, is invisible until it completes, and gives the same result as a single step (K2, K7)', () => {
    for (const request of deletions) {
      const machines = new StateMachines();
      const observedKeyCounts = new Set<number>();
      const steps = machines.apply(request, () => {
        // The in-memory machine runs after the on-disk machine has finished.
        observedKeyCounts.add(machines.inMemory.keyCount());
        if (machines.onDisk.revision() === machines.inMemory.revision())
          observedKeyCounts.add(machines.onDisk.keyCount());
      });
      expect([steps > 2, [...observedKeyCounts]]).toEqual([true, [KEY_COUNT + 1]]);
      machines.expectEqual();
      machines.apply({ type: 'put', key: utf8('k1') });
      machines.expectEqual();
    }
  });

  it('restarts if its member writes a checkpoint meanwhile, even a failed one (R29)', () => {
    for (const outcome of ['done', 'error'] as const) {
      const machines = new StateMachines();
      machines.apply(deletions[2] as KvRequest, (step) => {
        if (step === 2 && machines.onDisk.durable.index === 0) machines.onDisk.checkpoint(2, 1);
        if (step === 3 && machines.storage.pendingTokens.length > 0) machines.completeDiskOperation(outcome);
      });
      machines.expectEqual();
      machines.onDisk.checkpoint(3, 1);
      machines.completeDiskOperation('done');
      machines.expectEqual();
    }
  });

  it('restarts if a snapshot forces a pending compaction to finish meanwhile (K11)', () => {
    const machines = new StateMachines();
    machines.fill();
    machines.fill();
    machines.apply({ type: 'compact', revision: machines.reference.revision() });
    expect(machines.inMemory.versions.isCompacting).toBe(true);
    machines.apply(deletions[2] as KvRequest, (step) => {
      if (step === 2) for (const machine of [machines.onDisk, machines.inMemory]) machine.openSnapshot().close();
    });
    machines.expectEqual();
    expect(machines.inMemory.versions.past.size).toBe(machines.reference.versions.past.size);
    expect(machines.onDisk.versions.past.size).toBe(machines.reference.versions.past.size);
  });

  it.each([
    ['', KEY_COUNT],
    [', even if it overflows the recent-changes buffer', KEY_COUNT / 2],
  ])('is reported to watches that start before it completes%s (W1)', (_, bufferCapacity) => {
    const machines = new StateMachines();
    const watches = new Watches(machines.inMemory, {
      ...WATCH_LIMITS,
      recent: { changes: bufferCapacity, sizeBytes: 2 ** 20 },
    });
    const keys = { from: RANGE.key, to: RANGE.rangeEnd };
    let eventCount = 0;
    machines.apply(deletions[2] as KvRequest, (step) => {
      if (step !== 2 || watches.size > 0) return;
      const watch = watches.open({ keys, fromRevision: machines.inMemory.revision() + 1 }, () => {
        for (let more = true; more;) {
          const batch = watch.read();
          if (batch.type !== 'events') throw new Error('unexpected compaction');
          eventCount += batch.events.length;
          more = batch.more;
        }
      });
      watch.read();
    });
    watches.observe();
    expect(eventCount).toBe(KEY_COUNT);
  });

  it('is rejected or deduplicated like any other request (K9, K10)', () => {
    const machines = new StateMachines();
    expect(machines.apply({ type: 'leaseRevoke', id: LEASE, expired: { grantedAt: 1, term: 2 } })).toBe(1);
    const entry = toEntry(machines.inMemory.appliedIndex() + 1, deletions[2] as KvRequest);
    const duplicate = { ...entry, origin: { member: 1, boot: 1, sequence: 5, acknowledgedThrough: 4 } };
    while (!machines.inMemory.prepare(duplicate));
    expect(machines.inMemory.apply(duplicate)).toBeNull();
    expect(machines.inMemory.keyCount()).toBe(KEY_COUNT + 1);
  });
});
