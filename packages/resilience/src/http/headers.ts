/** Reads the headers of any HTTP client. */

export function getHeader(headers: unknown, name: string): string | undefined {
  if (typeof headers !== 'object' || headers === null) return undefined;
  const { get } = headers as { get?: unknown };
  const value: unknown =
    typeof get === 'function' ? get.call(headers, name) : (headers as Record<string, unknown>)[name];
  // Node's clients give a list for a repeated header, and always for Set-Cookie.
  if (Array.isArray(value) && value.length > 0) return value.join(', ');
  return typeof value === 'string' ? value.trim() : undefined;
}

const MONTHS = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];

/** The three formats that recipients must accept (RFC 9110, 5.6.7): IMF-fixdate, RFC 850, and C's asctime. */
const HTTP_DATE_PATTERNS = [
  /^\w{3}, (?<day>\d\d) (?<month>\w{3}) (?<year>\d{4}) (?<time>\d\d:\d\d:\d\d) GMT$/,
  /^\w{6,9}, (?<day>\d\d)-(?<month>\w{3})-(?<year>\d\d) (?<time>\d\d:\d\d:\d\d) GMT$/,
  /^\w{3} (?<month>\w{3}) (?<day>[ \d]\d) (?<time>\d\d:\d\d:\d\d) (?<year>\d{4})$/,
];

/** Parses an HTTP date to milliseconds since 1970. */
export function parseHttpDate(text: string): number | undefined {
  for (const pattern of HTTP_DATE_PATTERNS) {
    const { day, month = '', year, time = '' } = pattern.exec(text)?.groups ?? {};
    const monthIndex = MONTHS.indexOf(month);
    if (monthIndex === -1) continue;
    const [hours, minutes, seconds] = time.split(':').map(Number);
    // oxlint-disable-next-line no-restricted-globals
    return Date.UTC(toFullYear(Number(year)), monthIndex, Number(day), hours, minutes, seconds);
  }
  return undefined;
}

/** Two digits stand for a year from 1970 to 2069. */
function toFullYear(year: number): number {
  if (year >= 100) return year;
  return year < 70 ? 2_000 + year : 1_900 + year;
}

/** Returns each directive's argument, which is empty if it has none. A repeated directive keeps its stricter form. */
export function parseCacheControl(text = ''): Map<string, string> {
  const directives = new Map<string, string>();
  for (const [, name = '', quoted, token] of text.toLowerCase().matchAll(/([\w-]+)(?:=(?:"([^"]*)"|([^\s,]*)))?/g)) {
    const argument = quoted ?? token ?? '';
    const earlier = directives.get(name) ?? argument;
    directives.set(name, earlier === argument ? argument : earlier && argument && `${earlier},${argument}`);
  }
  return directives;
}

/** Returns the freshness lifetime for a private cache (RFC 9111, 4.2.1), or 0 if the response names none. */
export function getLifetimeMs(headers: unknown, directives: ReadonlyMap<string, string>): number {
  return directives.has('max-age') ? parseSecondsToMs(directives.get('max-age')) : measureExpires(headers);
}

/** Returns the time from a response's Date to its Expires, so that only the server's clock matters. */
function measureExpires(headers: unknown): number {
  const [dateMs, expiresMs] = ['date', 'expires'].map((name) => parseHttpDate(getHeader(headers, name) ?? ''));
  return dateMs === undefined || expiresMs === undefined ? 0 : expiresMs - dateMs;
}

export function parseSecondsToMs(text = ''): number {
  return /^\d+$/.test(text) ? Number(text) * 1_000 : 0;
}
