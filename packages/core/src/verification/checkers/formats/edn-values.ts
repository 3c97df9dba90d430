/**
 * Converts EDN values to JSON in a way that preserves equality. Values with no JSON equivalent become strings in EDN
 * notation: `:keyword`, `'symbol`, `\c`, `1/2`, `2.50M`, `##Inf`. An EDN string that looks like one of these keeps its
 * quotes.
 */

import { parseExactInteger } from '../../../base/exact-json.ts';
import { canonicalJson, inCanonicalOrder } from '../history.ts';

const INTEGER = /^[+-]?(?:0|[1-9]\d*)N?$/;
const DOUBLE = /^[+-]?\d+(?:\.\d*)?(?:[eE][+-]?\d+)?$/;
const DECIMAL = /^[+-]?\d+(?:\.\d*)?(?:[eE][+-]?\d+)?M$/;
const RATIO = /^([+-]?\d+)\/(\d+)$/;
const RESEMBLES_ATOM = /^(?:[:'\\#"]|[+-]?\d[\d.eE+-]*(?:M|\/\d+)$)/;
const RESEMBLES_JSON_KEY = /^(?:[-\d[{]|(?:true|false|null)$)/;
const CHARACTERS: ReadonlyMap<string, string> = new Map([
  ['newline', '\n'],
  ['return', '\r'],
  ['space', ' '],
  ['tab', '\t'],
  ['formfeed', '\f'],
  ['backspace', '\b'],
]);
const SET_TAG = '#set';

export function encodeString(text: string): string {
  return RESEMBLES_ATOM.test(text) ? JSON.stringify(text) : text;
}

/** Returns the content of an EDN string, or null if `value` is not a string. */
export function decodeString(value: unknown): string | null {
  if (typeof value !== 'string') return null;
  if (value.startsWith('"')) return JSON.parse(value) as string;
  return RESEMBLES_ATOM.test(value) ? null : value;
}

/** Encodes a character literal. `name` is the text after the backslash. */
export function encodeCharacter(name: string): string {
  const code = /^u[0-9a-fA-F]{4}$/.test(name) ? Number.parseInt(name.slice(1), 16) : null;
  return `\\${code === null ? (CHARACTERS.get(name) ?? name) : String.fromCharCode(code)}`;
}

/** Converts a keyword, number, symbol or similar token. */
export function encodeAtom(token: string): unknown {
  if (token.startsWith(':') || token.startsWith('#')) return token;
  if (token === 'nil') return null;
  if (token === 'true' || token === 'false') return token === 'true';
  // Numbers are tried first, because they are more common than symbols, and no symbol begins with a digit.
  if (INTEGER.test(token)) return parseExactInteger(token.replace('N', ''));
  if (DOUBLE.test(token) && !/^[+-]?0\d/.test(token)) return encodeDouble(Number(token));
  if (DECIMAL.test(token)) return token.replace('+', '');
  const [, numerator, denominator] = RATIO.exec(token) ?? [];
  if (numerator !== undefined && !/^0*$/.test(denominator ?? '')) return encodeRatio(numerator, denominator ?? '');
  return `'${token}`;
}

/** Encodes a double. A whole number keeps its `.0`, because 1.0 and 1 are different values in EDN. */
function encodeDouble(value: number): unknown {
  if (!Number.isFinite(value)) return value > 0 ? '##Inf' : '##-Inf';
  const text = String(value);
  return /^-?\d+$/.test(text) ? JSON.rawJSON(`${text}.0`) : value;
}

function encodeRatio(numerator: string, denominator: string): unknown {
  const [top, bottom] = [BigInt(numerator), BigInt(denominator)];
  let [divisor, remainder] = [top < 0n ? -top : top, bottom];
  while (remainder !== 0n) [divisor, remainder] = [remainder, divisor % remainder];
  return bottom === divisor ? parseExactInteger(String(top / divisor)) : `${top / divisor}/${bottom / divisor}`;
}

export function encodeSet(items: readonly unknown[]): unknown {
  return { [SET_TAG]: inCanonicalOrder(items) };
}

/** Returns the elements of a set, or undefined for anything else. */
export function getSetElements(value: unknown): readonly unknown[] | undefined {
  if (typeof value !== 'object' || value === null || !Object.hasOwn(value, SET_TAG)) return undefined;
  return (value as { readonly [SET_TAG]: readonly unknown[] })[SET_TAG];
}

export function encodeTagged(tag: string, value: unknown): unknown {
  if (typeof value !== 'string') return { [`#${tag}`]: value };
  if (tag === 'uuid') return { '#uuid': value.toLowerCase() };
  return { [`#${tag}`]: tag === 'inst' ? normalizeInstant(value) : value };
}

const INSTANT = /^(\d{4}-\d\d-\d\dT\d\d:\d\d)(:\d\d)?(?:\.(\d+))?(?:Z|([+-]\d\d:\d\d))$/;

/** Normalizes an instant to UTC without trailing zeros, so that all spellings of one instant are equal. */
function normalizeInstant(text: string): string {
  const [, dateHourMinute, seconds = ':00', fraction = '', offset = 'Z'] = INSTANT.exec(text) ?? [];
  if (dateHourMinute === undefined) return text;
  // `Date` is safe here: it only parses a string, and does not read the clock.
  // oxlint-disable-next-line no-restricted-globals
  const instant = new Date(`${dateHourMinute}${seconds}${offset.replace('-00:00', 'Z')}`);
  if (Number.isNaN(instant.getTime())) return text;
  const digits = fraction.replace(/0+$/, '');
  return `${instant.toISOString().slice(0, 19)}${digits === '' ? '' : `.${digits}`}Z`;
}

/** Converts a map key to a property name. Unqualified keywords are placed in `namespace`. */
export function toPropertyName(key: unknown, namespace: string): string {
  if (typeof key !== 'string') return canonicalJson(key);
  if (namespace !== '' && key.startsWith(':')) {
    if (key.startsWith(':_/')) return `:${key.slice(3)}`;
    return key.includes('/') ? key : `:${namespace}/${key.slice(1)}`;
  }
  return RESEMBLES_JSON_KEY.test(key) ? JSON.stringify(key) : key;
}

/** Returns the text of a string, keyword, symbol or UUID without its EDN notation. Other values are unchanged. */
export function toPlainName(value: unknown): unknown {
  if (typeof value === 'string') return decodeString(value) ?? value.replace(/^[:']/, '');
  return (value as { readonly '#uuid'?: unknown } | null)?.['#uuid'] ?? value;
}
