import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { ByteReader, ByteWriter } from '../base/bytes.ts';
import { DottedVersionVectorSet, MAX_SIBLINGS_PER_ID } from './dotted-version-vector-set.ts';
import { VectorClock } from './vector-clock.ts';

type NumberSet = DottedVersionVectorSet<number>;

/** The reference model: every dot (the ID of a write) seen so far, and the values that are still live. */
class CausalHistoryModel {
  seenDots = new Set<string>();
  liveValues = new Map<string, number>();

  copy(): CausalHistoryModel {
    const copy = new CausalHistoryModel();
    copy.seenDots = new Set(this.seenDots);
    copy.liveValues = new Map(this.liveValues);
    return copy;
  }

  /** `context` holds the dots that the client saw in its last read. */
  write(context: ReadonlySet<string>, id: string, value: number): void {
    for (const dot of context) {
      this.seenDots.add(dot);
      this.liveValues.delete(dot);
    }
    let count = 1;
    while (this.seenDots.has(`${id}:${count}`)) count++;
    this.seenDots.add(`${id}:${count}`);
    this.liveValues.set(`${id}:${count}`, value);
  }

  sync(other: CausalHistoryModel): void {
    const survivors = new Map<string, number>();
    for (const [dot, value] of this.liveValues)
      if (other.liveValues.has(dot) || !other.seenDots.has(dot)) survivors.set(dot, value);
    for (const [dot, value] of other.liveValues) if (!this.seenDots.has(dot)) survivors.set(dot, value);
    this.liveValues = survivors;
    for (const dot of other.seenDots) this.seenDots.add(dot);
  }
}

const IDS = ['a#1', '__proto__', '10'];
const step = fc.record({
  type: fc.constantFrom('write', 'read', 'sync'),
  processIndex: fc.nat(2),
  senderIndex: fc.nat(2),
  client: fc.nat(2),
});

const sorted = (values: Iterable<number>): number[] => [...values].sort((x, y) => x - y);

function run(steps: readonly { type: string; processIndex: number; senderIndex: number; client: number }[]): {
  sets: NumberSet[];
  models: CausalHistoryModel[];
} {
  const sets = IDS.map(() => DottedVersionVectorSet.empty<number>());
  const models = IDS.map(() => new CausalHistoryModel());
  const contexts = IDS.map(() => ({ clock: VectorClock.empty, dots: new Set<string>() as ReadonlySet<string> }));
  let value = 0;
  for (const { type, processIndex, senderIndex, client } of steps) {
    const [set, model, context] = [
      sets[processIndex] as NumberSet,
      models[processIndex] as CausalHistoryModel,
      contexts[client],
    ];
    if (context === undefined) throw new Error('expected every client to have a context');
    if (type === 'write') {
      value++;
      sets[processIndex] = set.update(context.clock, IDS[processIndex] as string, value);
      model.write(context.dots, IDS[processIndex] as string, value);
    } else if (type === 'read') contexts[client] = { clock: set.join(), dots: new Set(model.seenDots) };
    else {
      sets[processIndex] = set.sync(sets[senderIndex] as NumberSet);
      model.sync((models[senderIndex] as CausalHistoryModel).copy());
    }
  }
  return { sets, models };
}

describe('dotted version vector sets', () => {
  test('a set keeps exactly the values that are not superseded, like explicit causal histories (DV1)', async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
        const { sets, models } = run(steps);
        sets.forEach((set, i) => {
          const model = models[i] as CausalHistoryModel;
          expect(sorted(set.values())).toEqual(sorted(model.liveValues.values()));
          expect(
            set
              .dots()
              .map(({ id, count }) => `${id}:${count}`)
              .sort(),
          ).toEqual([...model.liveValues.keys()].sort());
          expect(
            set
              .join()
              .entries()
              .reduce((sum, [, count]) => sum + count, 0),
          ).toBe(model.seenDots.size);
        });
      }),
      { numRuns: 1000 },
    );
  });

  test('sync() is idempotent, commutative and associative on encoded sets, and agrees with includes() (DV2)', async () => {
    const encode = (set: NumberSet): string => {
      const writer = new ByteWriter();
      set.write(writer, (value) => writer.varint(value));
      return writer.finish().join();
    };
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
        const [a, b, c] = run(steps).sets as [NumberSet, NumberSet, NumberSet];
        expect(encode(a.sync(a))).toBe(encode(a));
        expect(encode(a.sync(b))).toBe(encode(b.sync(a)));
        for (const other of [a, b, c]) expect(a.includes(other)).toBe(encode(a.sync(other)) === encode(a));
        expect(encode(a.sync(b).sync(c))).toBe(encode(a.sync(b.sync(c))));
      }),
    );
  });

  test('a set round-trips through its binary encoding (DV3)', async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
        for (const set of run(steps).sets) {
          const writer = new ByteWriter();
          set.write(writer, (value) => writer.varint(value));
          const reader = new ByteReader(writer.finish());
          const decoded = DottedVersionVectorSet.read(reader, () => reader.varint());
          reader.end();
          expect(decoded.dots()).toEqual(set.dots());
          expect(decoded.join().compare(set.join())).toBe('equal');
        }
      }),
    );
  });

  test('the paper’s example: two clients write concurrently at one member, and a third resolves the conflict (DV4)', () => {
    const first = DottedVersionVectorSet.new(VectorClock.empty, 'a', 'v1');
    const withSiblings = first.update(VectorClock.empty, 'a', 'v2');
    expect(withSiblings.values()).toEqual(['v2', 'v1']);
    expect(withSiblings.join().toString()).toBe('{"a":2}');
    // A writer that saw only v1 replaces only v1. A plain version vector would have dropped v2 or kept v1.
    expect(withSiblings.update(first.join(), 'a', 'v3').values()).toEqual(['v3', 'v2']);
    expect(withSiblings.update(withSiblings.join(), 'b', 'v4').values()).toEqual(['v4']);
  });

  test('malformed bytes, too many values and too many ids are rejected with an error code (DV5)', () => {
    const decoderFor = (...fields: (number | string)[]): (() => unknown) => {
      const writer = new ByteWriter();
      for (const each of fields) {
        if (typeof each === 'string') writer.string(each);
        else writer.varint(each);
      }
      const reader = new ByteReader(writer.finish());
      return () => DottedVersionVectorSet.read(reader, () => reader.varint());
    };
    const errorWithCode = (expected: string): unknown => expect.objectContaining({ code: expected });
    expect(decoderFor(1, 'a', 2, 1, 7)).not.toThrow();
    expect(decoderFor(1, 'a', 1, 2, 7, 7)).toThrow(errorWithCode('MalformedClock'));
    expect(decoderFor(1, 'a', 0, 0)).toThrow(errorWithCode('MalformedClock'));
    expect(decoderFor(2, 'b', 1, 0, 'a', 1, 0)).toThrow(errorWithCode('MalformedClock'));
    expect(decoderFor(1, '', 1, 0)).toThrow(errorWithCode('InvalidMemberId'));
    expect(decoderFor(1_000_000)).toThrow(errorWithCode('ClockLimit'));
    expect(decoderFor(1, 'a', 1_000_000, 1_000_000)).toThrow(errorWithCode('SiblingLimit'));
    let set = DottedVersionVectorSet.empty<number>();
    for (let i = 0; i < MAX_SIBLINGS_PER_ID; i++) set = set.update(VectorClock.empty, 'a', i);
    expect(() => set.update(VectorClock.empty, 'a', 0)).toThrow(errorWithCode('SiblingLimit'));
    expect(set.update(set.join(), 'a', 0).values()).toEqual([0]);
  });
});
