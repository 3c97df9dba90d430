/** A durable store keeps large values in a separate tree. The default Raft scenario writes a few such values. */
import { describe, expect, it, vi } from 'vitest';
import { MemoryEngine } from '../../../kv/memory-engine.ts';
import { LARGE_VALUES_TREE } from '../../../kv/open-store.ts';
import { generalRaft } from '../raft/searches.ts';

describe('members that store large values separately', () => {
  it('all guarantees hold under random faults while clients replace the values and compact the history', () => {
    // `restore` applies each durable transaction to the engine, so this spy sees the stored changes.
    const restoreSpy = vi.spyOn(MemoryEngine.prototype, 'restore');
    const scenario = generalRaft();
    expect(scenario.run({ from: 8, seeds: 8 }).violations).toEqual([]);
    const changes = restoreSpy.mock.calls.flatMap(([{ changes }]) => [...(changes.get(LARGE_VALUES_TREE) ?? [])]);
    expect(changes.filter(({ bytes }) => bytes !== null).length, 'values written').toBeGreaterThan(20);
    expect(changes.filter(({ bytes }) => bytes === null).length, 'values removed').toBeGreaterThan(20);
  });
});
