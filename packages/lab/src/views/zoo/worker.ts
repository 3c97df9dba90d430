/** Runs seeds beside the page. It answers each question with one message. */
import { mistakeOf } from './mistakes.ts';
import type { ToSearch, ToSearcher } from './search.ts';
import { stagingOf } from './stagings.ts';
import { shorten, tryMistake } from './trials.ts';

onmessage = async ({ data: { type, mistake: id, seed } }: MessageEvent<ToSearcher>): Promise<void> => {
  const mistake = mistakeOf(id);
  if (mistake === undefined) throw new Error(`There is no mistake "${id}".`);
  const staging = await stagingOf(mistake);
  const answer: ToSearch =
    type === 'try'
      ? { type: 'tried', trial: tryMistake(staging, mistake, seed) }
      : { type: 'shortened', short: shorten(staging, mistake, seed) };
  postMessage(answer);
};
