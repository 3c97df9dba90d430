/** Pages through a key prefix of a legacy layout, where each value is a whole job of any size. */
import type { Entry, RangeResult, Span } from '../../store/types.ts';
import { prefixEnd } from '../keys.ts';

/**
 * The size of the first page. Later pages grow up to about `PAGE_BYTES`. A few large reads are cheaper than many small
 * ones, because on every read the store counts all keys under the prefix.
 */
const FIRST_PAGE_SIZE = 100;
const PAGE_BYTES = 2_000_000;

/** Yields the entries under `prefix` in order. The caller will consume at most `maxNeeded` entries. */
export async function* scanPrefix(
  readPage: (span: Span, limit: number) => Promise<RangeResult>,
  prefix: string,
  maxNeeded = FIRST_PAGE_SIZE,
): AsyncGenerator<Entry, void, void> {
  const to = prefixEnd(prefix);
  let from = prefix;
  for (let limit = Math.min(maxNeeded, FIRST_PAGE_SIZE); ; ) {
    const { entries, more } = await readPage({ from, to }, limit);
    yield* entries;
    const last = entries.at(-1);
    if (!more || last === undefined) return;
    from = `${last.key}\0`;
    const bytes = entries.reduce((sum, entry) => sum + entry.bytes.length, 1);
    limit = Math.max(1, Math.min(2 * limit, Math.floor((PAGE_BYTES * entries.length) / bytes)));
  }
}
