import fc from 'fast-check';
import { expect, it } from 'vitest';
import { RangeResponse } from '../generated/etcdserverpb/rpc.ts';
import { UnaryResponseReader } from './answer-reader.ts';
import { decodeRangeResponse } from './fast-decoders.ts';
import { frameMessage } from './frame.ts';

const bytes = fc.uint8Array({ maxLength: 40 });
const number = fc.oneof(fc.bigInt(0n, 300n), fc.bigInt(0n, 2n ** 63n - 1n));
const answers: fc.Arbitrary<RangeResponse> = fc.record({
  header: fc.option(fc.record({ clusterId: number, memberId: number, revision: number, raftTerm: number }), {
    nil: undefined,
  }),
  kvs: fc.array(
    fc.record({
      key: bytes,
      createRevision: number,
      modRevision: number,
      version: number,
      value: bytes,
      lease: number,
    }),
    { maxLength: 50 },
  ),
  more: fc.boolean(),
  count: number,
});
const cuts = fc.array(fc.nat(2_000));

const PAIRS = Array.from({ length: 100 }, (_, at) => ({
  key: Uint8Array.of(100 + at),
  createRevision: 1n,
  modRevision: 1n,
  version: 1n,
  value: Uint8Array.of(7, at),
  lease: 0n,
}));

/** Sends a message in pieces that end at these offsets. */
function received(message: Uint8Array, places: readonly number[], hasPairs = true): Uint8Array | null {
  const reader = new UnaryResponseReader(hasPairs);
  const framed = frameMessage(message);
  let from = 0;
  for (const to of [...places.toSorted((a, b) => a - b), framed.length]) {
    reader.push(framed.subarray(from, to));
    from = Math.max(from, to);
  }
  return reader.answer;
}

function outcomeOf(decode: () => RangeResponse): unknown {
  try {
    return decode();
  } catch (error) {
    return (error as Error).message;
  }
}

it('a response that arrives in chunks equals the message that was sent, and has the same pairs', () => {
  fc.assert(
    fc.property(answers, cuts, (answer, places) => {
      const message = RangeResponse.encode(answer).finish();
      const whole = received(message, places) as Uint8Array;
      expect(whole).toEqual(new Uint8Array(message));
      const first = decodeRangeResponse(whole);
      expect(first).toEqual(answer);
      for (const pair of first.kvs.splice(0)) pair.version = -1n;
      expect(decodeRangeResponse(whole)).toEqual(answer);
    }),
  );
});

it('a pair with a wrong length has the same outcome as in a response that arrives in one chunk', () => {
  const message = new Uint8Array(
    RangeResponse.encode({ header: undefined, kvs: PAIRS, more: true, count: 9n }).finish(),
  );
  // The length of a pair, and that of its key.
  const pairBytes = message.indexOf(18, 1);
  for (const at of [50 * pairBytes + 1, 50 * pairBytes + 3]) {
    for (let length = 0; length < 256; length++) {
      const damaged = message.with(at, length);
      const whole = received(damaged, [52 * pairBytes]) as Uint8Array;
      expect(outcomeOf(() => decodeRangeResponse(whole))).toEqual(outcomeOf(() => RangeResponse.decode(damaged)));
    }
  }
});

it('decodes the pairs before the last piece has arrived', () => {
  const message = RangeResponse.encode({ header: undefined, kvs: PAIRS, more: false, count: 100n }).finish();
  const early = received(message, [message.length - 200]) as Uint8Array;
  const late = received(message, [message.length - 200], false) as Uint8Array;
  // The change of the message in between shows which pairs are decoded later.
  for (const whole of [early, late]) whole.fill(0, 0, 50);
  expect(decodeRangeResponse(early).kvs).toHaveLength(100);
  expect(outcomeOf(() => decodeRangeResponse(late))).not.toMatchObject({ kvs: { length: 100 } });
});
