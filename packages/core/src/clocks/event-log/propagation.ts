/**
 * Propagates vector clocks in the headers of requests and messages. A clock is encoded as `id:count|id:count`, with
 * percent-encoded ids in ascending order. It travels in the `polder-clock` header, or in a W3C Baggage entry of the
 * same name.
 */
import { checkArgument, createValidator, OBJECT, oneOf, STRING } from '../../base/argument-checks.ts';
import { PolderError } from '../../base/error.ts';
import { CLOCK_VALIDATOR, MAX_CLOCK_MEMBERS, VectorClock } from '../vector-clock.ts';

/** Rejects `Headers` and `Map`: their entries are not properties, so the clock would be lost silently. */
const HEADERS_VALIDATOR = createValidator(
  (value) => OBJECT(value, '') === null && !(Symbol.iterator in Object(value)),
  'a plain object',
);
const PROPAGATION_VALIDATOR = oneOf('header', 'baggage');

export const CLOCK_HEADER = 'polder-clock';
export const BAGGAGE_HEADER = 'baggage';
/** The length that W3C Baggage §3.3.2 requires implementations to support. Node's HTTP server accepts twice as much. */
export const MAX_CLOCK_HEADER_LENGTH = 8192;

/** Header names are in lower case, as in Node and the Fetch standard. */
export type ClockHeaders = Readonly<Record<string, string | readonly string[] | number | undefined>>;
export type Propagation = 'header' | 'baggage';

/** Adds the clock to `headers`, preserving other baggage entries. Throws `ClockLimit` if the clock is too large. */
export function injectClock(
  clock: VectorClock,
  headers: Record<string, unknown>,
  propagation: Propagation = 'header',
): void {
  const usage = "injectClock(clock, headers), or injectClock(clock, headers, 'baggage')";
  checkArgument(CLOCK_VALIDATOR, clock, 'clock', usage);
  checkArgument(HEADERS_VALIDATOR, headers, 'headers', usage);
  checkArgument(PROPAGATION_VALIDATOR, propagation, 'the third argument', usage);
  if (propagation === 'header') {
    headers[CLOCK_HEADER] = formatClockHeader(clock);
    return;
  }
  const existingBaggage = joinHeader(headers[BAGGAGE_HEADER]) ?? '';
  const otherEntries = existingBaggage
    .split(',')
    .filter((entry) => entry.trim() !== '' && baggageKey(entry) !== CLOCK_HEADER);
  const baggage = [
    ...otherEntries.map((entry) => entry.trim()),
    `${CLOCK_HEADER}=${encodeBaggage(formatClockHeader(clock))}`,
  ].join(',');
  if (baggage.length > MAX_CLOCK_HEADER_LENGTH) throw tooLongError(baggage.length);
  headers[BAGGAGE_HEADER] = baggage;
}

/**
 * Reads the clock from `headers`, or returns null if there is none. Throws `MalformedClock`, `ClockLimit` or
 * `InvalidMemberId` if the clock is invalid.
 */
export function extractClock(headers: ClockHeaders): VectorClock | null {
  checkArgument(
    HEADERS_VALIDATOR,
    headers,
    'headers',
    'extractClock(request.headers), or extractClock(Object.fromEntries(response.headers))',
  );
  const header = joinHeader(headers[CLOCK_HEADER]);
  if (header !== null) return parseClockHeader(header);
  const baggage = joinHeader(headers[BAGGAGE_HEADER]);
  if (baggage === null) return null;
  if (baggage.length > MAX_CLOCK_HEADER_LENGTH) throw tooLongError(baggage.length);
  for (const entry of baggage.split(',')) {
    if (baggageKey(entry) !== CLOCK_HEADER) continue;
    const value = (entry.split(';')[0] as string).slice(entry.indexOf('=') + 1).trim();
    return parseClockHeader(decode(value));
  }
  return null;
}

/** Throws `ClockLimit` if the result is too long for a header. */
export function formatClockHeader(clock: VectorClock): string {
  checkArgument(CLOCK_VALIDATOR, clock, 'clock', 'formatClockHeader(clock)');
  const text = clock
    .entries()
    .map(([id, count]) => `${encodeURIComponent(id)}:${count}`)
    .join('|');
  if (text.length > MAX_CLOCK_HEADER_LENGTH) throw tooLongError(text.length);
  return text;
}

/** Throws `MalformedClock`, `ClockLimit` or `InvalidMemberId`. */
export function parseClockHeader(text: string): VectorClock {
  checkArgument(STRING, text, 'text', "parseClockHeader('alice:2|bob:1')");
  if (text.length > MAX_CLOCK_HEADER_LENGTH) throw tooLongError(text.length);
  if (text === '') return VectorClock.empty;
  const parts = text.split('|', MAX_CLOCK_MEMBERS + 1);
  return VectorClock.from(
    parts.map((part) => {
      const match = /^([^:]+):(\d{1,16})$/.exec(part);
      if (match === null) throw malformedError(part);
      return [decode(match[1] as string), Number(match[2])] as const;
    }),
  );
}

/** Escapes `%`, so that the percent-encoded ids survive when a proxy decodes and re-encodes the baggage value. */
function encodeBaggage(text: string): string {
  return text.replaceAll('%', '%25');
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw malformedError(text);
  }
}

function baggageKey(entry: string): string {
  return (entry.split('=')[0] as string).trim();
}

/** Joins repeated headers, which count as one list (RFC 9110 §5.3). */
function joinHeader(value: unknown): string | null {
  if (typeof value === 'string') return value;
  return Array.isArray(value) && value.every((each) => typeof each === 'string') ? value.join(',') : null;
}

function malformedError(part: string): PolderError {
  const excerpt = JSON.stringify(part.slice(0, 40));
  return new PolderError(
    'MalformedClock',
    `${excerpt} is not a valid "id:count" entry of a clock header: ignore the header and notify its sender`,
  );
}

function tooLongError(length: number): PolderError {
  const message = `a clock of ${length} characters does not fit a header of ${MAX_CLOCK_HEADER_LENGTH}: retire old members`;
  return new PolderError('ClockLimit', message);
}
