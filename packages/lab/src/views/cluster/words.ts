/** What the captions of all protocols share. */
import type { SentenceParts } from '../../ring/names.tsx';
import type { SceneMember } from '../../run/scene.ts';

/** A headline and its explanation. */
export interface Caption {
  readonly headline: SentenceParts;
  readonly detail: SentenceParts;
  /** Whether a member has just won an election. */
  readonly isElectionWon?: boolean;
}

export const NUMBER_WORDS = [
  'no',
  'one',
  'two',
  'three',
  'four',
  'five',
  'six',
  'seven',
  'eight',
  'nine',
  'ten',
  'eleven',
];

export function listNames(members: readonly SceneMember[]): (string | number)[] {
  return members.flatMap(({ id }, i) => {
    if (i === 0) return [id];
    return [i === members.length - 1 ? ' and ' : ', ', id];
  });
}

/** Formats `x=1` as `x = 1`, for sentences. */
export function formatWrite(text: string): string {
  return text.replace('=', ' = ');
}
