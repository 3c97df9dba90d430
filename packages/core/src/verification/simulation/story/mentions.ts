/** Finds the entries of a story that are about what its violation names, such as one order among many. */
import type { StoryEvent } from './step.ts';

const WORD = /[\p{L}\p{N}_-]+/gu;
const SOURCE_LINES = / \([^()]*:\d+[^()]*\)/g;

/**
 * Returns the positions of at most `maxCount` texts that share a word with the violation. A word says more the fewer
 * texts have it, so rare words go first, and a word counts only if all its texts fit.
 */
export function findMentions(texts: readonly string[], last: StoryEvent | undefined, maxCount: number): Set<number> {
  const words = last?.type === 'violation' ? (last.sentence.match(WORD) ?? []) : [];
  const positionsByWord = new Map(words.map((word) => [word, new Set<number>()]));
  for (const [position, text] of texts.entries())
    for (const word of text.replace(SOURCE_LINES, '').match(WORD) ?? []) positionsByWord.get(word)?.add(position);
  let mentions = new Set<number>();
  for (const positions of [...positionsByWord.values()].sort((a, b) => a.size - b.size)) {
    const joined = new Set([...mentions, ...positions]);
    if (joined.size <= maxCount) mentions = joined;
  }
  return mentions;
}
