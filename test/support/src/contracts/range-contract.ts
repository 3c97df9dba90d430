/** Checks the pages of `range` against a model, on any store. */
import type { BasicStore, PageOptions, RangePage, Span } from '@polder/client';
import { randomAt } from '@polder/core/internal';
import { expect } from 'vitest';

/** Keys that are prefixes of each other, whose UTF-8 and UTF-16 orders differ, or whose base64 has `+` and `/`. */
const NAMES = ['', '\0', 'a', 'a\0', 'ab', 'b', '~~~', '???', 'é', '\uffff', '😀'];
const KEYS = ['a/', 'b/', 'c/'].flatMap((folder) => NAMES.map((name) => folder + name));
const ORDERS = ['ascending', 'descending'] as const;

const compareKeys = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b));

function contains(span: Span, key: string): boolean {
  if ('prefix' in span) return key.startsWith(span.prefix as string);
  return compareKeys(span.from as string, key) <= 0 && (!span.to || compareKeys(key, span.to as string) < 0);
}

/**
 * Mixes seeded writes with pages of an empty store. Half of the cursors come from other spans. Without `hasRevisions`,
 * no page is read at an earlier revision.
 */
export async function checkPagesAgainstModel(store: BasicStore, seed: number, hasRevisions = true): Promise<void> {
  let drawCount = 0;
  const random = (): number => randomAt(seed, 0, 0, drawCount++) / 2 ** 32;
  const pick = <T>(items: readonly T[]): T => items[Math.floor(random() * items.length)] as T;
  const pickSpan = (): Span =>
    pick([
      { prefix: '' },
      { prefix: pick(['a/', 'b/', 'b/a']) },
      { from: pick(KEYS) },
      { from: pick(KEYS), to: pick(KEYS) },
    ]);
  const model = new Map<string, string>();
  const history: { readonly revision: number; readonly state: ReadonlyMap<string, string> }[] = [];
  for (let step = 0; step < 120; step++) {
    const key = pick(KEYS);
    const isPut = random() < 0.8;
    const { revision } = await (isPut ? store.put(key, `${step}`) : store.delete(key));
    if (isPut) model.set(key, `${step}`);
    else model.delete(key);
    history.push({ revision, state: new Map(model) });
    const past = hasRevisions && random() < 0.3 ? pick(history) : undefined;
    const order = pick(ORDERS);
    const sign = order === 'ascending' ? 1 : -1;
    const sorted = [...(past?.state ?? model)].toSorted(([a], [b]) => sign * compareKeys(a, b));
    let span = pickSpan();
    let cursor: PageOptions['cursor'] = pick([undefined, null, '']);
    let lastKey: string | undefined;
    do {
      const limit = pick([1, 2, 3, 7]);
      const remaining = sorted.filter(
        ([name]) => contains(span, name) && (lastKey === undefined || sign * compareKeys(name, lastKey) > 0),
      );
      const options: PageOptions = { limit, revision: past?.revision };
      const page: RangePage = await store.range(span, { ...options, order, cursor });
      const more = remaining.length > limit;
      expect(
        { ...page, entries: page.entries.map(({ key, text }) => [key, text]) },
        `seed ${seed}, step ${step}`,
      ).toEqual({
        entries: remaining.slice(0, limit),
        more,
        next: more ? expect.stringMatching(/^[\w-]+$/) : null,
        revision: expect.any(Number),
      });
      cursor = page.next;
      lastKey = page.entries.at(-1)?.key;
      if (random() < 0.5) span = pickSpan();
    } while (cursor !== null);
    const count = sorted.filter(([name]) => contains(span, name)).length;
    expect(await store.range(span, { limit: 2, revision: past?.revision })).toMatchObject({ count, more: count > 2 });
  }
}
