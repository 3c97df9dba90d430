/** Compares the numbers in a lesson's text with those in its picture. */
import { expect } from 'vitest';
import { toPlainText } from '../../../src/ring/names.tsx';
import type { AnyPictureLesson } from '../../../src/views/lessons/lesson.ts';

/** "One" is left out, because it is usually a pronoun. */
const WORDS = ['two', 'three', 'four', 'five', 'six', 'seven', 'eight', 'nine', 'ten', 'eleven', 'twelve'];
const NUMBER = new RegExp(`(?<!=\\s)\\b(\\d+(,\\d{3})*|${WORDS.join('|')})\\b`, 'gi');

function listNumbers(text: string): number[] {
  return [...text.matchAll(NUMBER)].map(([word]) =>
    /\d/.test(word) ? Number(word.replaceAll(',', '')) : WORDS.indexOf(word.toLowerCase()) + 2,
  );
}

export function expectTrueFigures(
  { caption, question, explanation, figures = {} }: AnyPictureLesson['steps'][number],
  observed: unknown,
): void {
  for (const [phrase, measure] of Object.entries(figures)) {
    expect([toPlainText(caption), question.prompt, toPlainText(explanation)].join('\n')).toContain(phrase);
    const stated = listNumbers(phrase);
    const isClose = (value: number, i: number): boolean =>
      phrase.startsWith('about') && Math.abs(value / (stated[i] ?? 0) - 1) < 0.1;
    const measured = measure?.(observed as never).map((value, i) => (isClose(value, i) ? stated[i] : value));
    expect(stated, `The picture disagrees with "${phrase}"`).toEqual(measured ?? stated);
  }
  const rest = Object.keys(figures).reduce((text, phrase) => text.replace(phrase, ''), toPlainText(explanation));
  expect(listNumbers(rest), `Add the numbers of "${rest}" to the step's figures`).toEqual([]);
}
