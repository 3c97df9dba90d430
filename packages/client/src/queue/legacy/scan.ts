/** Reads a folder of a legacy layout, whose values are whole jobs of any size. */
import type { Entry, RangeResult, Span } from '../../store/types.ts';
import { endOf } from '../keys.ts';

/** The size of the first page. The following ones are as long as their jobs allow, because a store counts the whole folder for each. */
const FIRST_PAGE = 100;
const PAGE_BYTES = 2_000_000;

/** Yields the folder's entries in order. `expected`: how many the caller needs at most. */
export async function* scanFolder(
  readPage: (span: Span, limit: number) => Promise<RangeResult>,
  folder: string,
  expected = FIRST_PAGE,
): AsyncGenerator<Entry, void, void> {
  const to = endOf(folder);
  let from = folder;
  for (let limit = Math.min(expected, FIRST_PAGE); ; ) {
    const { entries, more } = await readPage({ from, to }, limit);
    yield* entries;
    const last = entries.at(-1);
    if (!more || last === undefined) return;
    from = `${last.key}\0`;
    const bytes = entries.reduce((sum, entry) => sum + entry.bytes.length, 1);
    limit = Math.max(1, Math.min(2 * limit, Math.floor((PAGE_BYTES * entries.length) / bytes)));
  }
}
