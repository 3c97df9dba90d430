/** Reads the simulator's sentences about broken promises. */

/** Returns the first place in the log at which a new leader lacks what was saved. */
export function lostIndex(sentence: string): number {
  const [, other, missing] = /another entry at (\d+)|but (\d+) was committed/.exec(sentence) ?? [];
  return Number(other ?? missing ?? Number.POSITIVE_INFINITY);
}

/** Returns the members that lead the same term. */
export function rivalsOf(sentence: string): { readonly members: readonly [number, number]; readonly term: number } {
  const [, first, second, term] = /members (\d+) and (\d+) both lead term (\d+)/.exec(sentence) ?? [];
  return { members: [Number(first), Number(second)], term: Number(term) };
}

/** Returns the place in the log at which a new leader of Paxos proposes something else than was chosen. */
export function replacedIndex(sentence: string): number {
  return Number(/for index (\d+)/.exec(sentence)?.[1] ?? 0);
}

/** Returns the member that contradicts another one, and the number of the batch. */
export function contradictionOf(sentence: string): { readonly member: number; readonly sequence: number } {
  const [, member, sequence] = /member (\d+) executes another batch at (\d+)/.exec(sentence) ?? [];
  return { member: Number(member), sequence: Number(sequence) };
}
