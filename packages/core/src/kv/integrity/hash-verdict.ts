export type HashVerdict =
  /** All members have reported the same hash. Only then is existing data trusted enough to add checksums to it. */
  | { readonly type: 'agreed' }
  /** The reported hashes agree, but some members have not reported. */
  | { readonly type: 'incomplete' }
  /**
   * `outliers` lists the members whose hash differs from the majority's. It is empty if no hash has a majority. The
   * majority may be the damaged side, so a mismatch raises an alarm and never starts a repair.
   */
  | { readonly type: 'mismatch'; readonly outliers: readonly number[] };

/** Compares the members' store hashes. All must have been computed at the same revision and compaction revision. */
export function compareHashes(members: readonly number[], hashes: ReadonlyMap<number, number>): HashVerdict {
  const reporters = members.filter((member) => hashes.has(member));
  const values = reporters.map((member) => hashes.get(member));
  if (new Set(values).size <= 1) return { type: reporters.length === members.length ? 'agreed' : 'incomplete' };
  const majorityHash = values.find((hash) => 2 * values.filter((other) => other === hash).length > members.length);
  const outliers = majorityHash === undefined ? [] : reporters.filter((member) => hashes.get(member) !== majorityHash);
  return { type: 'mismatch', outliers };
}
