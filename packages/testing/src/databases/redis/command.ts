/** Argument parsers and the types of command handlers. Error messages match those of Redis 7.0. */
import { NotSimulated } from '../../node/not-simulated.ts';
import type { Database, Kind } from './database.ts';
import { fail, type Reply } from './resp.ts';

/** The context that is passed to the handler of a command that reads or writes keys. */
export interface CommandCall {
  readonly db: Database;
  /** The wall-clock time, which is frozen during a script or transaction. */
  readonly nowMs: number;
  /** Returns a random integer from 0 to `bound` - 1. */
  readonly randomInt: (bound: number) => number;
  /**
   * The command to write to the append-only file if data changes. A command with a random effect, such as `SPOP`, must
   * replace this field with a deterministic equivalent.
   */
  aofCommand: readonly string[];
}

/** The result of a command that must block until one of `keys` holds a value of type `kind`. */
export class BlockedCommand {
  readonly kind: Kind;
  readonly keys: readonly string[];
  /** The timeout in milliseconds, or 0 to wait forever. */
  readonly timeoutMs: number;
  /** Returns the command to run when the given key has changed. */
  readonly getRetryCommand: (key: string) => readonly string[];
  /** The reply inside a script or transaction, where commands never block. */
  readonly immediateReply: Reply;

  constructor({ kind, keys, timeoutMs, getRetryCommand, immediateReply }: BlockedCommand) {
    this.kind = kind;
    this.keys = keys;
    this.timeoutMs = timeoutMs;
    this.getRetryCommand = getRetryCommand;
    this.immediateReply = immediateReply;
  }
}

/**
 * Command handlers by lower-case name. As in Redis, the arity includes the command name, and a negative arity means "at
 * least". A handler may throw only before it has changed anything.
 */
export type Commands<Context = CommandCall> = Readonly<
  Record<string, readonly [arity: number, run: (call: Context, ...args: string[]) => Reply | BlockedCommand]>
>;

export function failSyntax(): never {
  return fail('syntax error');
}

export function failArity(name: string): never {
  return fail(`wrong number of arguments for '${name}' command`);
}

/**
 * Fails the whole simulation run. An error reply is not enough: the program could catch it, and the test would pass
 * without testing anything.
 */
export function throwNotSimulated(feature: string): never {
  throw new NotSimulated(
    feature,
    'the simulated Redis supports only the features listed in @polder/testing/src/databases/README.md',
  );
}

const NOT_AN_INTEGER = 'value is not an integer or out of range';

/** Parses a signed 64-bit integer. */
export function parseInt64(text: string | undefined, errorMessage = NOT_AN_INTEGER): bigint {
  if (text === undefined) failSyntax();
  if (!/^(?:0|-?[1-9]\d{0,18})$/.test(text)) fail(errorMessage);
  const value = BigInt(text);
  return BigInt.asIntN(64, value) === value ? value : fail(errorMessage);
}

export function parseInteger(text: string | undefined, errorMessage?: string): number {
  return Number(parseInt64(text, errorMessage));
}

export function parseNonNegative(
  text: string | undefined,
  errorMessage = 'value is out of range, must be positive',
): number {
  const value = parseInteger(text, errorMessage);
  return value < 0 ? fail(errorMessage) : value;
}

const DECIMAL = /^([+-]?)(?=\.?\d)(\d*)\.?(\d*)(?:e([+-]?\d+))?$/i;

export function parseDouble(text: string | undefined, errorMessage = 'value is not a valid float'): number {
  if (text === undefined) failSyntax();
  if (/^[+-]?inf(?:inity)?$/i.test(text)) return text.startsWith('-') ? -Infinity : Infinity;
  return DECIMAL.test(text) && Number.isFinite(Number(text)) ? Number(text) : fail(errorMessage);
}

/** Parses a blocking command's timeout in seconds, and returns milliseconds. */
export function parseTimeout(text: string | undefined): number {
  const seconds = parseDouble(text, 'timeout is not a float or out of range');
  return seconds < 0 ? fail('timeout is negative') : Math.ceil(1_000 * seconds);
}

export function addInt64(a: bigint, b: bigint): bigint {
  return BigInt.asIntN(64, a + b) === a + b ? a + b : fail('increment or decrement would overflow');
}

/** The number of fractional bits in fixed-point numbers. */
const FRACTION_BITS = 256n;

/** Adds floats as Redis does on x86: with a 64-bit mantissa, rounded to 17 decimals, so that 0.1 + 0.2 gives 0.3. */
export function addFloats(a: string, b: string): string {
  if (!Number.isFinite(parseDouble(a) + parseDouble(b))) fail('increment would produce NaN or Infinity');
  const sum = roundToMantissa(parseFixedPoint(a) + parseFixedPoint(b));
  const decimals = shiftAndRound((sum < 0n ? -sum : sum) * 10n ** 17n, FRACTION_BITS);
  const digits = String(decimals).padStart(18, '0');
  const sign = sum < 0n && decimals > 0n ? '-' : '';
  return `${sign}${digits.slice(0, -17)}${`.${digits.slice(-17)}`.replace(/\.?0*$/, '')}`;
}

function parseFixedPoint(text: string): bigint {
  if (Number(text) === 0) return 0n;
  const [, sign, whole, fraction = '', power = '0'] = DECIMAL.exec(text) ?? [];
  const [scaled, exponent] = [BigInt(`${whole}${fraction}`) << FRACTION_BITS, BigInt(Number(power) - fraction.length)];
  const value = roundToMantissa(exponent < 0n ? scaled / 10n ** -exponent : scaled * 10n ** exponent);
  return sign === '-' ? -value : value;
}

function roundToMantissa(value: bigint): bigint {
  if (value < 0n) return -roundToMantissa(-value);
  const excessBits = BigInt(value.toString(2).length - 64);
  return excessBits > 0n ? shiftAndRound(value, excessBits) << excessBits : value;
}

/** Shifts right, rounding half to even. */
function shiftAndRound(value: bigint, bits: bigint): bigint {
  return (value + (1n << (bits - 1n)) - 1n + ((value >> bits) & 1n)) >> bits;
}

/** Converts an inclusive index range into arguments for `slice`. Negative indexes count from the end. */
export function toSliceBounds(first: number, last: number, length: number): [number, number] {
  const start = Math.max(0, first < 0 ? length + first : first);
  return [start, Math.max(start, Math.min(length, (last < 0 ? length + last : last) + 1))];
}

export function toPairs<Item>(items: readonly Item[]): [Item, Item][] {
  return Array.from({ length: items.length >> 1 }, (_, index) => [
    items[2 * index] as Item,
    items[2 * index + 1] as Item,
  ]);
}

/** Compiles a glob pattern with `*`, `?`, `[a-z]` and `\` into a predicate. */
export function compileGlob(pattern: string): (text: string) => boolean {
  const toHexEscape = (part: string): string =>
    `\\x${part
      .charCodeAt(part.length - 1)
      .toString(16)
      .padStart(2, '0')}`;
  const source = pattern.replace(
    /\*+|\[(\^?)((?:\\.|[^\]])*)\]?|\\?./gs,
    (part, negation: string, classBody?: string) => {
      if (part === '?') return '.';
      if (classBody === undefined) return part.startsWith('*') ? '.*' : toHexEscape(part);
      const translateClassItem = (item: string): string =>
        item.length === 3 ? [item.charAt(0), item.charAt(2)].sort().map(toHexEscape).join('-') : toHexEscape(item);
      return `[${negation}${classBody.replace(/\\.|.-.|./gs, translateClassItem)}]`;
    },
  );
  const expression = new RegExp(`^${source}$`, 's');
  return (text) => expression.test(text);
}

interface ScanOptions {
  readonly cursor: number;
  readonly count: number;
  readonly matches: (text: string) => boolean;
  readonly kind: string | null;
}

/** Parses the arguments of `SCAN` and its variants. Only `SCAN` itself has `TYPE`. */
export function parseScanArguments([cursor = '', ...options]: readonly string[], acceptsType = false): ScanOptions {
  if (!/^\d+$/.test(cursor)) fail('invalid cursor');
  if (options.length % 2 === 1) failSyntax();
  let scan: ScanOptions = { cursor: Number(cursor), count: 10, matches: () => true, kind: null };
  for (const [name, value] of toPairs(options)) {
    const option = name.toLowerCase();
    if (option === 'match') scan = { ...scan, matches: compileGlob(value) };
    else if (option === 'count' && parseInteger(value) > 0) scan = { ...scan, count: parseInteger(value) };
    else if (option === 'type' && acceptsType) scan = { ...scan, kind: value.toLowerCase() };
    else failSyntax();
  }
  return scan;
}
