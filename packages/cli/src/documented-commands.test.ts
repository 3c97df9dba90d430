/** Every `polder …` in the documentation names a command and flags that exist. */
import { codeOf } from '@polder/test-support/markdown';
import { documentationPages, text } from '@polder/test-support/tree';
import { Command } from 'commander';
import { beforeAll, expect, test } from 'vitest';
import { GROUPS } from './command-groups.ts';

const program = new Command('polder');

beforeAll(async () => {
  const terminal = { data() {}, bytes() {}, progress() {}, style: (_: unknown, line: string) => line };
  for (const { load } of GROUPS) (await load())(program, terminal, () => {});
});

/** The words of each `polder …` in a line of code, up to what ends a command in a shell. */
function invocations(line: string): string[][] {
  return [...line.matchAll(/(?:^\s*|npx |&& |\| )polder (?=[a-z])([^#;]*)/g)].map(([, rest = '']) => {
    const words = rest
      .split(/ (?:&&|\\?\||--)(?: |$)/)[0]
      ?.replace(/[[\](),]/g, ' ')
      .split(/\s+/);
    return (words ?? []).filter((word) => word !== '');
  });
}

/** What the command line would not take; undefined: nothing. */
function mistakeIn(words: readonly string[]): string | undefined {
  let command = program;
  for (const word of words) {
    const next = command.commands.find((each) => each.name() === word);
    if (next === undefined) break;
    command = next;
  }
  if (command === program) return `polder ${words[0]}`;
  const flags = words.filter((word) => /^--?[a-z]/.test(word)).map((word) => word.split('=')[0] ?? '');
  const known = ['--help', ...command.options.flatMap(({ long, short }) => [long, short])];
  const wrong = flags.find((flag) => !known.includes(flag));
  return wrong && `polder ${command.name()} ${wrong}`;
}

test.each(documentationPages())('%s shows commands and flags that exist', (path) => {
  expect(codeOf(text(path)).flatMap(invocations).map(mistakeIn).filter(Boolean)).toEqual([]);
});
