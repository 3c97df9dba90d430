import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { PolderError } from '../../base/error.ts';
import { VectorClock } from '../vector-clock.ts';
import {
  extractClock,
  formatClockHeader,
  injectClock,
  MAX_CLOCK_HEADER_LENGTH,
  parseClockHeader,
} from './propagation.ts';

const clock = fc
  .uniqueArray(
    fc.tuple(fc.constantFrom('a', '__proto__', 'x y', 'ü', ':', '|', '%', ',;=', '10', '"\\'), fc.maxSafeNat()),
    {
      selector: ([id]) => id,
    },
  )
  .map((entries) => VectorClock.from(entries));

function catchErrorCode(action: () => unknown): string {
  try {
    action();
    return 'nothing thrown';
  } catch (error) {
    expect(error).toBeInstanceOf(PolderError);
    return (error as PolderError).code;
  }
}

test('an injected clock can be extracted, from a header and from baggage (PR1)', async () => {
  await fc.assert(
    fc.property(clock, fc.constantFrom('header' as const, 'baggage' as const), (sent, propagation) => {
      const headers: Record<string, string> = {};
      injectClock(sent, headers, propagation);
      expect(extractClock(headers)?.toString()).toBe(sent.toString());
      // Only these characters are safe in both HTTP headers (RFC 9110 §5.5) and W3C Baggage (§3.3.1).
      for (const value of Object.values(headers))
        expect(value).toMatch(/^[\x21\x23-\x2b\x2d-\x3a\x3c-\x5b\x5d-\x7e]*$/);
    }),
  );
});

test('the header format is compact and human-readable (PR2)', () => {
  const sent = VectorClock.from([
    ['b', 12],
    ['a b', 3],
  ]);
  expect(formatClockHeader(sent)).toBe('a%20b:3|b:12');
  const headers: Record<string, string> = {};
  injectClock(sent, headers);
  expect(headers).toEqual({ 'polder-clock': 'a%20b:3|b:12' });
});

test('other baggage entries are preserved, and an older clock is replaced (PR3)', () => {
  const headers = { baggage: 'userId=alice;ttl=3, polder-clock=a:1 ,serverNode=DF%2028' };
  injectClock(VectorClock.from([['a', 2]]), headers, 'baggage');
  expect(headers.baggage).toBe('userId=alice;ttl=3,serverNode=DF%2028,polder-clock=a:2');
  expect(extractClock(headers)?.toString()).toBe('{"a":2}');
});

test('the clock survives a relay that re-encodes the baggage and adds properties (PR4)', async () => {
  await fc.assert(
    fc.property(clock, (sent) => {
      const headers: Record<string, string> = {};
      injectClock(sent, headers, 'baggage');
      const value = (headers['baggage'] as string).slice('polder-clock='.length);
      const relayed = { baggage: `x=1, polder-clock = ${encodeURIComponent(decodeURIComponent(value))};hop=2,y=2` };
      expect(extractClock(relayed)?.toString()).toBe(sent.toString());
    }),
  );
});

test('extractClock returns null without a clock, accepts an empty clock, and joins repeated headers (PR5)', () => {
  expect(extractClock({})).toBeNull();
  expect(extractClock({ baggage: 'a=b', 'content-length': 5 })).toBeNull();
  expect(extractClock({ 'polder-clock': '' })?.size).toBe(0);
  expect(extractClock({ baggage: ['a=b', 'polder-clock=a:1'] })?.toString()).toBe('{"a":1}');
  expect(extractClock({ 'polder-clock': 'a:1', baggage: 'polder-clock=a:9' })?.toString()).toBe('{"a":1}');
});

test('a malformed header is rejected with an error code, never misparsed (PR6)', async () => {
  for (const malformedHeader of [
    'a',
    'a:',
    ':1',
    'a:1|',
    'a:-1',
    'a:1.5',
    'a:1e3',
    'a:99999999999999999',
    'a:1|a:2',
    '%:1',
    '%ff:1',
    'a:1,b:2',
    'a:1 ',
  ]) {
    expect(
      catchErrorCode(() => parseClockHeader(malformedHeader)),
      malformedHeader,
    ).toBe('MalformedClock');
    expect(
      catchErrorCode(() => extractClock({ 'polder-clock': malformedHeader })),
      malformedHeader,
    ).toBe('MalformedClock');
  }
  expect(catchErrorCode(() => parseClockHeader(`${'x'.repeat(256)}:1`))).toBe('InvalidMemberId');
  expect(catchErrorCode(() => parseClockHeader('a:1|'.repeat(3000)))).toBe('ClockLimit');
  expect(catchErrorCode(() => parseClockHeader(Array.from({ length: 1025 }, (_, i) => `${i}:1`).join('|')))).toBe(
    'ClockLimit',
  );
  expect(
    catchErrorCode(() => extractClock({ baggage: `polder-clock=a:1,${'x'.repeat(MAX_CLOCK_HEADER_LENGTH)}` })),
  ).toBe('ClockLimit');
  await fc.assert(
    fc.property(fc.string({ maxLength: 60 }), (arbitraryHeader) => {
      const codes = ['nothing thrown', 'MalformedClock', 'ClockLimit', 'InvalidMemberId'];
      expect(codes).toContain(catchErrorCode(() => extractClock({ 'polder-clock': arbitraryHeader })));
      expect(codes).toContain(catchErrorCode(() => extractClock({ baggage: `polder-clock=${arbitraryHeader}` })));
    }),
  );
});

test('a clock that is too large for a header is rejected, not truncated (PR7)', () => {
  const largeClock = VectorClock.from(Array.from({ length: 900 }, (_, i) => [`member-${i}`, 1] as const));
  expect(catchErrorCode(() => injectClock(largeClock, {}))).toBe('ClockLimit');
  const nearlyFullHeaders = { baggage: 'x='.padEnd(MAX_CLOCK_HEADER_LENGTH - 5, 'y') };
  expect(catchErrorCode(() => injectClock(VectorClock.from([['a', 1]]), nearlyFullHeaders, 'baggage'))).toBe(
    'ClockLimit',
  );
  expect(nearlyFullHeaders.baggage.length).toBe(MAX_CLOCK_HEADER_LENGTH - 5);
});
