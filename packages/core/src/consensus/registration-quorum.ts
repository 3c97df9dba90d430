/** Returns how many of a new member's peers must bind its data directory before it may vote (`registration.ts`). */
export function countRequiredBindings(peerCount: number): number {
  // The cluster tolerates up to `maxWiped` wiped members. Any two quorums of this size share at least that many
  // peers. A member that registers twice was itself wiped, which leaves at most `maxWiped - 1` wiped peers. So at
  // least one shared peer remembers the first binding.
  const maxWiped = Math.floor(peerCount / 2);
  return Math.floor((peerCount + maxWiped + 1) / 2);
}
