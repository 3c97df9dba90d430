/**
 * The pages of `range`. A cursor is the first letter of its order, followed by the previous page's last key in base64url.
 * It lacks the store's prefix, and only ever narrows a span, so a forged cursor reads nothing outside the span.
 */
import { fromBase64, toBase64 } from '../support/base64.ts';
import { misuseError } from '../support/error.ts';
import { compareBytes, type KeySpan, successorKey } from './operations.ts';
import type { PageOptions, RangePage, RangeResult } from './types.ts';

export const PAGE_VALIDATORS = {
  order: (value: unknown, name: string): void => {
    if (value !== 'ascending' && value !== 'descending')
      throw misuseError(`${name} must be "ascending" or "descending".`);
  },
  /** Validated by `spanAfterCursor`, because it depends on `order`. */
  cursor: (): void => undefined,
};

/** An undefined `cursor` counts too, so that the first page of a loop is as cheap as the others. */
export function isPage(options: PageOptions): boolean {
  return 'order' in options || 'cursor' in options;
}

/** Returns the part of `span` that follows the cursor. */
export function spanAfterCursor(span: KeySpan, { order = 'ascending', cursor }: PageOptions): KeySpan {
  if ((cursor ?? '') === '') return span;
  const lastKey = parseCursor(cursor, order);
  const { from } = span;
  const to = span.to ?? successorKey(from);
  if (order === 'descending') return to.length === 0 || compareBytes(lastKey, to) < 0 ? { from, to: lastKey } : span;
  return compareBytes(lastKey, from) < 0 ? span : { from: successorKey(lastKey), to };
}

function parseCursor(cursor: unknown, order: string): Uint8Array {
  // No key follows an empty one in descending order, and an empty end of a span would mean that it has none.
  const isValid = typeof cursor === 'string' && /^(a|[ad][\w-]{2,})$/.test(cursor) && cursor.length % 4 !== 2;
  if (isValid && cursor[0] === order[0]) return fromBase64(cursor.slice(1).replaceAll('-', '+').replaceAll('_', '/'));
  throw misuseError(`Invalid cursor. Pass the \`next\` of a page in ${order} order.`);
}

/** Adds `next` to a result, and removes the `count` of a page, which not every server computes. */
export function toRangeResult({ count, ...result }: RangeResult, options: PageOptions): RangeResult & RangePage {
  const { order = 'ascending' } = options;
  const last = result.more ? result.entries.at(-1) : undefined;
  const next =
    last === undefined
      ? null
      : order[0] + toBase64(last.keyBytes).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
  return { ...result, ...(isPage(options) ? {} : { count }), next } as RangeResult & RangePage;
}
