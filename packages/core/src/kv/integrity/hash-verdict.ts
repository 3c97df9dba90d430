export type HashVerdict =
  /** All members have answered with the same hash. Only this allows adding checksums to existing data. */
  | { readonly type: 'agreed' }
  /** The answers agree, but some are missing. */
  | { readonly type: 'incomplete' }
  /**
   * `outliers` differ from the hash of a majority, and are empty if no hash has one. The majority may be the wrong side, so
   * this raises an alarm and never starts a repair.
   */
  | { readonly type: 'mismatch'; readonly outliers: readonly number[] };

/** Judges the hashes that `members` have computed for the same revision and compaction. */
export function judgeHashes(members: readonly number[], hashes: ReadonlyMap<number, number>): HashVerdict {
  const answered = members.filter((member) => hashes.has(member));
  const values = answered.map((member) => hashes.get(member));
  if (new Set(values).size <= 1) return { type: answered.length === members.length ? 'agreed' : 'incomplete' };
  const common = values.find((hash) => 2 * values.filter((other) => other === hash).length > members.length);
  const outliers = common === undefined ? [] : answered.filter((member) => hashes.get(member) !== common);
  return { type: 'mismatch', outliers };
}
