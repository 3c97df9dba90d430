import { afterEach, describe, expect, it, vi } from 'vitest';
import { randomAt } from '../../base/random.ts';
import { generalRaft } from '../protocols/raft/searches.ts';
import { createEmptyBugHooks } from '../protocols/store/bug-hooks.ts';
import { findDivergentRange, firstDivergence, type SeekableRun } from './divergence.ts';
import { EVENTS_PER_HASH } from './search/run.ts';
import type { Step } from './step-log.ts';
import type { Timeline } from './timeline.ts';

const SEED = 4;

/**
 * Returns a Raft scenario that drops each message with probability 1 / `oneIn`. It uses `Math.random`, which no seed
 * controls.
 */
function nondeterministicRaft(oneIn: number) {
  return generalRaft({
    bugHooks: {
      ...createEmptyBugHooks(),
      outbox: (outbox) => ({
        put: (effect) => {
          if (effect.type === 'send' && Math.floor(Math.random() * oneIn) === 0) return;
          outbox.put(effect);
        },
      }),
    },
  });
}

/** Reference implementation: compares both runs step by step and returns the first step that differs. */
function findDivergenceLinearly(a: Timeline<never>, b: Timeline<never>): Step | undefined {
  for (let event = 1; ; event++) {
    const [stepsA, stepsB] = [a.stepsAt(event), b.stepsAt(event)];
    const differingStep = stepsA.find((step, i) => JSON.stringify(step) !== JSON.stringify(stepsB[i]));
    if (differingStep !== undefined) return differingStep;
  }
}

/** Returns a fake run in which event i has hash i. From event `divergesAt` onwards, it has hash i + 0.5 instead. */
function fakeRun(length: number, divergesAt: number): SeekableRun {
  const hashAt = (event: number): number => Math.min(event, length) + (Math.min(event, length) >= divergesAt ? 0.5 : 0);
  const createStep = (event: number): Step => ({
    ...{ timeUs: event, sequence: event, member: 1, kind: 'wake', from: 0, frameKind: '', draws: 0, events: event },
    fingerprint: hashAt(event),
  });
  return {
    hashAt,
    reaches: (event) => event <= length,
    stepsAt: (event) => (event <= length ? [createStep(event)] : []),
  };
}

describe('finding the first divergence of two runs', () => {
  afterEach(() => vi.restoreAllMocks());

  it('returns null for identical runs', () => {
    expect(firstDivergence(generalRaft().timeline(SEED), generalRaft().timeline(SEED))).toBeNull();
  });

  it.each([1, 2, 3])('finds the divergence if a process uses unseeded randomness (variant %i)', (variant) => {
    let callCount = 0;
    vi.spyOn(Math, 'random').mockImplementation(() => randomAt(variant, 0, 0, callCount++) / 2 ** 32);
    const [a, b] = [nondeterministicRaft(1_000).timeline(SEED), nondeterministicRaft(1_000).timeline(SEED)];
    for (const timeline of [a, b]) timeline.end();
    const divergence = firstDivergence(a, b);
    if (divergence === null) throw new Error('expected the runs to diverge');
    expect(divergence.event).toBeGreaterThan(10);
    expect(a.hashAt(divergence.event - 1)).toBe(b.hashAt(divergence.event - 1));
    expect(a.hashAt(divergence.event)).not.toBe(b.hashAt(divergence.event));
    expect(divergence.a).toEqual(findDivergenceLinearly(a as never, b as never));
    expect(divergence.sentence).toContain(`at event ${divergence.event} they differ in `);
    expect(divergence.sentence).toContain(`${divergence.a?.timeUs} µs, member ${divergence.a?.member}`);
  });

  it('returns the right event, wherever the runs diverge', () => {
    for (const divergesAt of [1, 2, 1_023, 1_024, 1_025, 5_000, 9_999, 10_000]) {
      expect(firstDivergence(fakeRun(10_000, Infinity), fakeRun(10_000, divergesAt))?.event).toBe(divergesAt);
    }
    expect(firstDivergence(fakeRun(10_000, 10_001), fakeRun(10_000, Infinity))).toBeNull();
  });

  it('if one run is a prefix of the other, returns the first event after that prefix', () => {
    const divergence = firstDivergence(fakeRun(3_000, Infinity), fakeRun(2_500, Infinity));
    expect(divergence).toMatchObject({ event: 2_501, a: { events: 2_501 }, b: null });
    expect(divergence?.sentence).toContain('the second run is over');
  });

  it('narrows the divergence to the interval that ends at the first hash mismatch', () => {
    const recordedHashes = generalRaft().record(SEED).hashes;
    const divergentHashes = [...recordedHashes.slice(0, 3), 5, 6];
    expect(findDivergentRange(recordedHashes, recordedHashes, EVENTS_PER_HASH)).toBeNull();
    expect(findDivergentRange(recordedHashes, divergentHashes, EVENTS_PER_HASH)).toEqual({ after: 3_000, upTo: 4_000 });
    expect(findDivergentRange([1, 2], [1], EVENTS_PER_HASH)).toEqual({ after: 1_000, upTo: 2_000 });
  });
});
