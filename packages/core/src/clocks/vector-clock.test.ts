import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { ByteWriter } from '../base/bytes.ts';
import { PolderError } from '../base/error.ts';
import { type Causality, MAX_CLOCK_MEMBERS, VectorClock } from './vector-clock.ts';
import { decodeVectorClock, encodeVectorClock, MAX_CLOCK_TEXT_LENGTH, parseVectorClock } from './vector-clock-codec.ts';

/** Ordinary ids, numeric ids, and ids that are unsafe as object keys. */
const TRICKY_IDS = [
  '__proto__',
  'constructor',
  'clock',
  'toString',
  'hasOwnProperty',
  '10',
  '9',
  'a',
  'b',
  'ü',
  '\ufeffx',
  ' ',
];
const arbitraryId = fc.constantFrom(...TRICKY_IDS);
const randomCounts = fc.uniqueArray(fc.tuple(arbitraryId, fc.nat(4)), { selector: ([key]) => key, maxLength: 6 });
/** Clocks that mostly have the same members, so that many pairs differ only in their counts. */
const similarCounts = fc.array(fc.integer({ min: 1, max: 3 }), { minLength: 3, maxLength: 3 }).map((counts) => {
  return counts.map((count, i): [string, number] => [TRICKY_IDS[i] as string, count]);
});
const arbitraryModel = fc.oneof(randomCounts, similarCounts).map((pairs) => new Map(pairs));
type Model = Map<string, number>;

/**
 * Generates a model and its clock. Half of the clocks are built with `tick`, so that some pairs share their internal
 * member list and others do not.
 */
const modelAndClock = fc
  .tuple(arbitraryModel, fc.boolean())
  .map(([counts, useTicks]) => [counts, useTicks ? buildByTicks(counts) : VectorClock.from(counts)] as const);

function buildByTicks(counts: Model): VectorClock {
  let result = VectorClock.empty;
  for (const [key, count] of counts) for (let i = 0; i < count; i++) result = result.tick(key);
  return result;
}

/** Reference implementation: compares component by component, treating a missing member as 0. */
function modelCompare(a: Model, b: Model): Causality {
  const keys = [...new Set([...a.keys(), ...b.keys()])];
  const less = keys.some((key) => (a.get(key) ?? 0) < (b.get(key) ?? 0));
  const greater = keys.some((key) => (a.get(key) ?? 0) > (b.get(key) ?? 0));
  return less ? (greater ? 'concurrent' : 'before') : greater ? 'after' : 'equal';
}

function catchErrorCode(action: () => unknown): string {
  try {
    action();
    return 'nothing thrown';
  } catch (error) {
    expect(error).toBeInstanceOf(PolderError);
    return (error as PolderError).code;
  }
}

const isBeforeOrEqual = (a: VectorClock, b: VectorClock): boolean => ['before', 'equal'].includes(a.compare(b));
const clockTriple = fc
  .tuple(modelAndClock, modelAndClock, modelAndClock)
  .map((clocks) => clocks.map(([, built]) => built) as [VectorClock, VectorClock, VectorClock]);

describe('compare', () => {
  test('follows the definition, distinguishes equal from concurrent, and treats missing members as zero (VC1, C1, C2)', async () => {
    await fc.assert(
      fc.property(modelAndClock, modelAndClock, ([a, x], [b, y]) => {
        const expected = modelCompare(a, b);
        expect(x.compare(y)).toBe(expected);
        // Compare again to cover the fast path. After the first comparison, the clocks may share their internal member
        // list.
        expect(x.compare(y)).toBe(expected);
      }),
      { numRuns: 2000 },
    );
  });

  test('clocks with the same counts compare as equal, regardless of tick order (C1)', () => {
    const a = VectorClock.empty.tick('a').tick('b');
    const b = VectorClock.empty.tick('b').tick('a');
    expect(a.compare(b)).toBe('equal');
    expect(a.tick('a').compare(b.tick('b'))).toBe('concurrent');
  });

  test('{a: 0} equals the empty clock in every encoding (C2)', () => {
    const zero = VectorClock.from([['a', 0]]);
    expect(zero.compare(VectorClock.empty)).toBe('equal');
    expect(zero.size).toBe(0);
    expect(zero.toString()).toBe('{}');
    expect(encodeVectorClock(zero)).toEqual(encodeVectorClock(VectorClock.empty));
  });

  test('is a partial order, and swapping the clocks mirrors the result (VC2)', async () => {
    const mirror = { before: 'after', after: 'before', equal: 'equal', concurrent: 'concurrent' } as const;
    await fc.assert(
      fc.property(clockTriple, ([x, y, z]) => {
        expect(x.compare(x)).toBe('equal');
        expect(y.compare(x)).toBe(mirror[x.compare(y)]);
        if (isBeforeOrEqual(x, y) && isBeforeOrEqual(y, z)) expect(isBeforeOrEqual(x, z)).toBe(true);
        if (isBeforeOrEqual(x, y) && isBeforeOrEqual(y, x)) expect(x.toString()).toBe(y.toString());
      }),
    );
  });
});

describe('merge and tick', () => {
  test('merge is the least upper bound: idempotent, commutative, associative and minimal (VC3)', async () => {
    await fc.assert(
      fc.property(clockTriple, ([x, y, z]) => {
        const text = (value: VectorClock): string => value.toString();
        expect(text(x.merge(x))).toBe(text(x));
        expect(text(x.merge(y))).toBe(text(y.merge(x)));
        expect(text(x.merge(y).merge(z))).toBe(text(x.merge(y.merge(z))));
        expect(isBeforeOrEqual(x, x.merge(y)) && isBeforeOrEqual(y, x.merge(y))).toBe(true);
        if (isBeforeOrEqual(x, z) && isBeforeOrEqual(y, z)) expect(isBeforeOrEqual(x.merge(y), z)).toBe(true);
        if (isBeforeOrEqual(x, y)) expect(isBeforeOrEqual(x.merge(z), y.merge(z))).toBe(true);
      }),
      { numRuns: 500 },
    );
  });

  test('tick() returns a later clock, and increments only the given member’s count (VC4)', async () => {
    await fc.assert(
      fc.property(modelAndClock, arbitraryId, ([counts, original], key) => {
        const ticked = original.tick(key);
        expect(original.compare(ticked)).toBe('before');
        for (const each of TRICKY_IDS) expect(ticked.get(each)).toBe((counts.get(each) ?? 0) + (each === key ? 1 : 0));
      }),
    );
  });

  test('no operation changes a clock (VC5)', async () => {
    await fc.assert(
      fc.property(modelAndClock, modelAndClock, arbitraryId, ([, x], [, y], key) => {
        const before = [x.toString(), y.toString()];
        x.tick(key);
        x.merge(y);
        y.merge(x);
        x.compare(y);
        expect([x.toString(), y.toString()]).toEqual(before);
      }),
    );
  });

  test('a new member spreads to other clocks through merges, even indirectly (S10)', () => {
    const newMemberClock = VectorClock.empty.tick('d');
    const a = VectorClock.empty.tick('a').merge(newMemberClock).tick('a');
    const b = VectorClock.empty.tick('b').tick('b').merge(a).tick('b');
    expect(b.get('d')).toBe(1);
    expect(newMemberClock.compare(b)).toBe('before');
    expect(newMemberClock.tick('d').compare(b)).toBe('concurrent');
  });
});

describe('hostile and impossible input', () => {
  test('ids such as __proto__ are ordinary ids in every encoding, and pollute no prototype (C3)', () => {
    const original = buildByTicks(new Map(TRICKY_IDS.map((key, i) => [key, i + 1])));
    TRICKY_IDS.forEach((key, i) => expect(original.get(key)).toBe(i + 1));
    expect(original.size).toBe(TRICKY_IDS.length);
    for (const copy of [
      decodeVectorClock(encodeVectorClock(original)),
      parseVectorClock(original.toString()),
      parseVectorClock(JSON.stringify(original)),
      VectorClock.fromJson(original.toJSON()),
    ]) {
      expect(copy.compare(original)).toBe('equal');
    }
    expect(VectorClock.empty.get('constructor')).toBe(0);
    expect(({} as Record<string, unknown>)['10']).toBeUndefined();
  });

  test('clocks round-trip, and equal clocks have equal bytes and equal text (VC6)', async () => {
    await fc.assert(
      fc.property(modelAndClock, modelAndClock, ([, x], [, y]) => {
        expect(decodeVectorClock(encodeVectorClock(x)).compare(x)).toBe('equal');
        expect(parseVectorClock(x.toString()).compare(x)).toBe('equal');
        const equal = x.compare(y) === 'equal';
        expect(x.toString() === y.toString()).toBe(equal);
        expect([...encodeVectorClock(x)].join() === [...encodeVectorClock(y)].join()).toBe(equal);
      }),
    );
  });

  test('malformed bytes are rejected with a code (VC7)', async () => {
    const encodePairs = (...pairs: [string, number][]): Uint8Array => {
      const writer = new ByteWriter();
      writer.varint(pairs.length);
      for (const [key, count] of pairs) {
        writer.string(key);
        writer.varint(count);
      }
      return writer.finish();
    };
    expect(decodeVectorClock(encodePairs(['a', 1], ['b', 2])).toString()).toBe('{"a":1,"b":2}');
    expect(catchErrorCode(() => decodeVectorClock(encodePairs(['b', 1], ['a', 2])))).toBe('MalformedClock');
    expect(catchErrorCode(() => decodeVectorClock(encodePairs(['a', 1], ['a', 2])))).toBe('MalformedClock');
    expect(catchErrorCode(() => decodeVectorClock(encodePairs(['a', 0])))).toBe('MalformedClock');
    expect(catchErrorCode(() => decodeVectorClock(encodePairs(['', 1])))).toBe('MalformedClock');
    expect(catchErrorCode(() => decodeVectorClock(encodePairs(['x'.repeat(256), 1])))).toBe('InvalidMemberId');
    expect(catchErrorCode(() => decodeVectorClock(Uint8Array.of(0, 0)))).toBe('MalformedBytes');
    const oversized = new ByteWriter();
    oversized.varint(MAX_CLOCK_MEMBERS + 1);
    expect(catchErrorCode(() => decodeVectorClock(oversized.finish()))).toBe('ClockLimit');
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 40 }), (hostile) => {
        const code = catchErrorCode(() => decodeVectorClock(hostile));
        expect(['nothing thrown', 'MalformedBytes', 'MalformedClock', 'InvalidMemberId', 'ClockLimit']).toContain(code);
      }),
      { numRuns: 1000 },
    );
  });

  test('passing a known clock as a hint never changes the decoded result, even for hostile bytes (VC7)', async () => {
    const decodeOrErrorCode = (bytes: Uint8Array, known?: VectorClock): string => {
      try {
        return decodeVectorClock(bytes, known).toString();
      } catch (error) {
        return (error as PolderError).code;
      }
    };
    await fc.assert(
      fc.property(modelAndClock, modelAndClock, fc.nat(), fc.nat(255), ([, x], [, y], position, byte) => {
        const bytes = encodeVectorClock(x);
        expect(decodeOrErrorCode(bytes, y)).toBe(x.toString());
        expect(decodeOrErrorCode(bytes, x)).toBe(x.toString());
        const corrupted = bytes.slice();
        corrupted[position % corrupted.length] = byte;
        expect(decodeOrErrorCode(corrupted, x)).toBe(decodeOrErrorCode(corrupted));
        const truncated = bytes.slice(0, position % bytes.length);
        expect(decodeOrErrorCode(truncated, x)).toBe(decodeOrErrorCode(truncated));
        expect(decodeOrErrorCode(new Uint8Array([...bytes, byte]), x)).toBe('MalformedBytes');
      }),
      { numRuns: 1000 },
    );
  });

  test('JSON that is not a clock is rejected with a code (VC7)', () => {
    for (const json of [
      '',
      '[]',
      'null',
      '7',
      '"a"',
      '{"a":-1}',
      '{"a":1.5}',
      '{"a":"1"}',
      '{"a":null}',
      '{"a":1e99}',
    ]) {
      expect(
        catchErrorCode(() => parseVectorClock(json)),
        json,
      ).toBe('MalformedClock');
    }
    expect(catchErrorCode(() => parseVectorClock('{"":1}'))).toBe('InvalidMemberId');
    expect(catchErrorCode(() => parseVectorClock('{"\\ud800":1}'))).toBe('InvalidMemberId');
    expect(catchErrorCode(() => parseVectorClock(' '.repeat(MAX_CLOCK_TEXT_LENGTH + 1)))).toBe('ClockLimit');
    // Properties of a prototype are not counts.
    expect(VectorClock.fromJson(Object.create({ a: 1 })).size).toBe(0);
  });

  test('too many members, an invalid id and a count overflow are rejected with an error code (VC8)', () => {
    const full = VectorClock.from(Array.from({ length: MAX_CLOCK_MEMBERS }, (_, i) => [`m${i}`, 1] as const));
    expect(catchErrorCode(() => full.tick('one more'))).toBe('ClockLimit');
    expect(catchErrorCode(() => full.merge(VectorClock.empty.tick('one more')))).toBe('ClockLimit');
    expect(catchErrorCode(() => VectorClock.from([...full.entries(), ['one more', 1]]))).toBe('ClockLimit');
    expect(full.tick('m7').get('m7')).toBe(2);
    expect(decodeVectorClock(encodeVectorClock(full)).compare(full)).toBe('equal');
    expect(catchErrorCode(() => VectorClock.empty.tick(''))).toBe('InvalidMemberId');
    expect(catchErrorCode(() => VectorClock.empty.tick('é'.repeat(128)))).toBe('InvalidMemberId');
    expect(VectorClock.empty.tick('é'.repeat(127)).size).toBe(1);
    expect(catchErrorCode(() => VectorClock.empty.tick('\udc00'))).toBe('InvalidMemberId');
    expect(catchErrorCode(() => VectorClock.from([['a', Number.MAX_SAFE_INTEGER]]).tick('a'))).toBe('ClockOverflow');
    expect(
      catchErrorCode(() =>
        VectorClock.from([
          ['a', 1],
          ['a', 2],
        ]),
      ),
    ).toBe('MalformedClock');
  });

  test('the largest clock with the longest ids fits within the text length limit (VC8)', () => {
    const longestIds = Array.from(
      { length: MAX_CLOCK_MEMBERS },
      (_, i) => `${String(i).padStart(4, '0')}${'"'.repeat(251)}`,
    );
    const largest = VectorClock.from(longestIds.map((each) => [each, Number.MAX_SAFE_INTEGER] as const));
    expect(parseVectorClock(largest.toString()).compare(largest)).toBe('equal');
  });
});

test("deep equality matches clock equality, and fromJson rejects a copy of a clock's fields", () => {
  const [alice, bob] = [VectorClock.empty.tick('alice'), VectorClock.empty.tick('bob')];
  expect(alice).not.toEqual(bob);
  expect(alice.merge(bob)).toEqual(VectorClock.fromJson({ bob: 1, alice: 1, carol: 0 }));
  expect(() => VectorClock.fromJson({ ids: alice.ids, slotCounts: alice.counts })).toThrow(
    expect.objectContaining({ code: 'MalformedClock' }),
  );
});

test('< and > throw instead of comparing texts, but a clock still goes into a string', () => {
  const [nine, ten] = [9, 10].map((a) => VectorClock.fromJson({ a })) as unknown as [number, number];
  expect(() => nine < ten).toThrow('a.compare(b)');
  expect(`${nine} and ` + ten).toBe('{"a":9} and {"a":10}');
});
