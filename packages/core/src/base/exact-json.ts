/**
 * Represents integers beyond 2^53 as `JSON.rawJSON` values, so that no digits are lost in `JSON.stringify` or when
 * values are compared by their canonical JSON.
 */

/** Converts digits, with or without a sign, to an integer of any size. */
export function parseExactInteger(digits: string): unknown {
  const value = Number(digits);
  // Adding 0 turns -0 into 0.
  return Number.isSafeInteger(value) ? value + 0 : JSON.rawJSON(String(BigInt(digits)));
}

export function isExactNumber(value: unknown): value is { readonly rawJSON: string } {
  return JSON.isRawJSON(value);
}

const LONG_DIGIT_RUN = /\d{16}/;

/** Works like `JSON.parse`, but never turns two different integers into the same number. */
export function parseExactJson(json: string): unknown {
  if (!LONG_DIGIT_RUN.test(json)) return JSON.parse(json);
  return JSON.parse(json, (_key: string, value: unknown, context?: { readonly source?: string }) => {
    const source = context?.source;
    const isInteger = typeof value === 'number' && source !== undefined && /^-?\d+$/.test(source);
    return isInteger ? parseExactInteger(source) : value;
  });
}

/** Rounds an exact integer to a number, for values whose last digits do not matter, such as a time in nanoseconds. */
export function toApproximateNumber(value: unknown): unknown {
  return JSON.isRawJSON(value) ? Number(value.rawJSON) : value;
}
