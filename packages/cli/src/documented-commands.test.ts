/** Checks that every `polder …` invocation in the docs uses only commands and flags that exist. */
import { extractCode } from '@polder/test-support/markdown';
import { documentationPages, readRepoFile } from '@polder/test-support/tree';
import { Command } from 'commander';
import { beforeAll, expect, test } from 'vitest';
import { GROUPS } from './command-groups.ts';

const program = new Command('polder');

beforeAll(async () => {
  const terminal = { data() {}, bytes() {}, progress() {}, style: (_: unknown, line: string) => line };
  for (const { load } of GROUPS) (await load())(program, terminal, () => {});
});

/** Returns the words of each `polder …` command in a line of code, up to the next shell separator. */
function findInvocations(line: string): string[][] {
  return [...line.matchAll(/(?:^\s*|npx |&& |\| )polder (?=[a-z])([^#;]*)/g)].map(([, rest = '']) => {
    const words = rest
      .split(/ (?:&&|\\?\||--)(?: |$)/)[0]
      ?.replace(/[[\](),]/g, ' ')
      .split(/\s+/);
    return (words ?? []).filter((word) => word !== '');
  });
}

/** Returns the unknown command or flag among the words, or undefined if all exist. */
function findUnknownWord(words: readonly string[]): string | undefined {
  let command = program;
  for (const word of words) {
    const next = command.commands.find((each) => each.name() === word);
    if (next === undefined) break;
    command = next;
  }
  if (command === program) return `polder ${words[0]}`;
  const flags = words.filter((word) => /^--?[a-z]/.test(word)).map((word) => word.split('=')[0] ?? '');
  const knownFlags = ['--help', ...command.options.flatMap(({ long, short }) => [long, short])];
  const unknownFlag = flags.find((flag) => !knownFlags.includes(flag));
  return unknownFlag && `polder ${command.name()} ${unknownFlag}`;
}

test.each(documentationPages())('%s shows commands and flags that exist', (path) => {
  expect(extractCode(readRepoFile(path)).flatMap(findInvocations).map(findUnknownWord).filter(Boolean)).toEqual([]);
});
