/** The interface of commands, and parsers for their arguments. Error messages match those of Redis 7.0. */
import { NotSimulated } from '../../node/not-simulated.ts';
import type { Database, Kind } from './database.ts';
import { fail, type Reply } from './resp.ts';

/** The context of a data command. */
export interface Call {
  readonly db: Database;
  /** The wall clock, which stands still during a script or transaction. */
  readonly nowMs: number;
  readonly draw: (bound: number) => number;
  /** What the append-only file records if the command changes data. A randomized command must replace it. */
  logged: readonly string[];
}

/** The result of a blocking command, which waits until one of these keys holds a value of this kind. */
export class Blocked {
  readonly kind: Kind;
  readonly keys: readonly string[];
  /** 0: no limit. */
  readonly timeoutMs: number;
  /** Returns the command to try when this key has changed. */
  readonly retry: (key: string) => readonly string[];
  /** The reply inside a script or transaction, where commands never block. */
  readonly immediateReply: Reply;

  constructor({ kind, keys, timeoutMs, retry, immediateReply }: Blocked) {
    this.kind = kind;
    this.keys = keys;
    this.timeoutMs = timeoutMs;
    this.retry = retry;
    this.immediateReply = immediateReply;
  }
}

/**
 * Commands by their names in lower case. The arity counts the name, and a negative one is a minimum. A command must
 * throw before it changes anything.
 */
export type Commands<Context = Call> = Readonly<
  Record<string, readonly [arity: number, run: (call: Context, ...args: string[]) => Reply | Blocked]>
>;

export function failSyntax(): never {
  return fail('syntax error');
}

export function failArity(name: string): never {
  return fail(`wrong number of arguments for '${name}' command`);
}

/**
 * Ends the run. If this were an error reply, the program might catch it, and a search would pass without testing
 * anything.
 */
export function throwNotSimulated(what: string): never {
  throw new NotSimulated(what, 'the simulated Redis has only what src/databases/README.md of @polder/testing lists');
}

const NO_INTEGER = 'value is not an integer or out of range';

/** Reads an integer of 64 bits. */
export function long(text: string | undefined, complaint = NO_INTEGER): bigint {
  if (text === undefined) failSyntax();
  if (!/^(?:0|-?[1-9]\d{0,18})$/.test(text)) fail(complaint);
  const value = BigInt(text);
  return BigInt.asIntN(64, value) === value ? value : fail(complaint);
}

export function integer(text: string | undefined, complaint?: string): number {
  return Number(long(text, complaint));
}

export function natural(text: string | undefined, complaint = 'value is out of range, must be positive'): number {
  const value = integer(text, complaint);
  return value < 0 ? fail(complaint) : value;
}

const DECIMAL = /^([+-]?)(?=\.?\d)(\d*)\.?(\d*)(?:e([+-]?\d+))?$/i;

export function float(text: string | undefined, complaint = 'value is not a valid float'): number {
  if (text === undefined) failSyntax();
  if (/^[+-]?inf(?:inity)?$/i.test(text)) return text.startsWith('-') ? -Infinity : Infinity;
  return DECIMAL.test(text) && Number.isFinite(Number(text)) ? Number(text) : fail(complaint);
}

/** Reads the seconds of a blocking command, and returns milliseconds. */
export function timeoutOf(text: string | undefined): number {
  const seconds = float(text, 'timeout is not a float or out of range');
  return seconds < 0 ? fail('timeout is negative') : Math.ceil(1_000 * seconds);
}

export function sumOf(a: bigint, b: bigint): bigint {
  return BigInt.asIntN(64, a + b) === a + b ? a + b : fail('increment or decrement would overflow');
}

/** Bits after the point in `floatSumOf`. */
const POINT = 256n;

/** Adds as Redis does on x86: with a mantissa of 64 bits, and to 17 decimals. So 0.1 and 0.2 make 0.3. */
export function floatSumOf(a: string, b: string): string {
  if (!Number.isFinite(float(a) + float(b))) fail('increment would produce NaN or Infinity');
  const sum = roundToMantissa(fixedPointOf(a) + fixedPointOf(b));
  const decimals = shiftAndRound((sum < 0n ? -sum : sum) * 10n ** 17n, POINT);
  const figures = String(decimals).padStart(18, '0');
  const sign = sum < 0n && decimals > 0n ? '-' : '';
  return `${sign}${figures.slice(0, -17)}${`.${figures.slice(-17)}`.replace(/\.?0*$/, '')}`;
}

function fixedPointOf(text: string): bigint {
  if (Number(text) === 0) return 0n;
  const [, sign, whole, fraction = '', power = '0'] = DECIMAL.exec(text) ?? [];
  const [scaled, exponent] = [BigInt(`${whole}${fraction}`) << POINT, BigInt(Number(power) - fraction.length)];
  const value = roundToMantissa(exponent < 0n ? scaled / 10n ** -exponent : scaled * 10n ** exponent);
  return sign === '-' ? -value : value;
}

function roundToMantissa(value: bigint): bigint {
  if (value < 0n) return -roundToMantissa(-value);
  const excess = BigInt(value.toString(2).length - 64);
  return excess > 0n ? shiftAndRound(value, excess) << excess : value;
}

/** Shifts to the right, and rounds a tie to the even result. */
function shiftAndRound(value: bigint, bits: bigint): bigint {
  return (value + (1n << (bits - 1n)) - 1n + ((value >> bits) & 1n)) >> bits;
}

/** Turns two inclusive positions, which may count from the end, into the arguments of `slice`. */
export function sliceOf(first: number, last: number, length: number): [number, number] {
  const start = Math.max(0, first < 0 ? length + first : first);
  return [start, Math.max(start, Math.min(length, (last < 0 ? length + last : last) + 1))];
}

export function pairsOf<Item>(items: readonly Item[]): [Item, Item][] {
  return Array.from({ length: items.length >> 1 }, (_, at) => [items[2 * at] as Item, items[2 * at + 1] as Item]);
}

/** Returns a test for a pattern with `*`, `?`, `[a-z]` and `\`. */
export function globOf(pattern: string): (text: string) => boolean {
  const escaped = (part: string): string =>
    `\\x${part
      .charCodeAt(part.length - 1)
      .toString(16)
      .padStart(2, '0')}`;
  const source = pattern.replace(/\*+|\[(\^?)((?:\\.|[^\]])*)\]?|\\?./gs, (part, not: string, inner?: string) => {
    if (part === '?') return '.';
    if (inner === undefined) return part.startsWith('*') ? '.*' : escaped(part);
    const range = (each: string): string =>
      each.length === 3 ? [each.charAt(0), each.charAt(2)].sort().map(escaped).join('-') : escaped(each);
    return `[${not}${inner.replace(/\\.|.-.|./gs, range)}]`;
  });
  const expression = new RegExp(`^${source}$`, 's');
  return (text) => expression.test(text);
}

interface Scan {
  readonly cursor: number;
  readonly count: number;
  readonly matches: (text: string) => boolean;
  readonly kind: string | null;
}

/** Parses the arguments of `SCAN` and its variants. Only `SCAN` itself has `TYPE`. */
export function scanOf([cursor = '', ...options]: readonly string[], hasType = false): Scan {
  if (!/^\d+$/.test(cursor)) fail('invalid cursor');
  if (options.length % 2 === 1) failSyntax();
  let scan: Scan = { cursor: Number(cursor), count: 10, matches: () => true, kind: null };
  for (const [name, value] of pairsOf(options)) {
    const option = name.toLowerCase();
    if (option === 'match') scan = { ...scan, matches: globOf(value) };
    else if (option === 'count' && integer(value) > 0) scan = { ...scan, count: integer(value) };
    else if (option === 'type' && hasType) scan = { ...scan, kind: value.toLowerCase() };
    else failSyntax();
  }
  return scan;
}
