/** What the pages show exists: commands with their flags, files, headings, test projects, benchmarks. The pages are short, and GitHub shows all of them. */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Command } from 'commander';
import { beforeAll, describe, expect, test } from 'vitest';
import { GROUPS } from '../packages/cli/src/command-groups.ts';
import { anchorsOf, brokenRows, lostTags, tableOf, withoutBlocks, wordsIn } from './markdown.ts';
import { root, text, walk } from './tree.ts';

const pages = walk().filter((path) => /^([^/]+|docs\/[^/]+|packages\/.+\/README)\.md$/.test(path));
/** `npm run commands` writes these pages. */
const GENERATED = [
  'docs/COMMANDS.md',
  'docs/CONFIGURATION.md',
  'docs/ETCD.md',
  'packages/core/src/study/zoo/README.md',
];
const program = new Command('polder');

beforeAll(async () => {
  const terminal = { data() {}, bytes() {}, progress() {}, style: (_: unknown, line: string) => line };
  for (const { load } of GROUPS) (await load())(program, terminal, () => {});
});

/** Code in a page: each line of a block, and each span. */
function codeOf(page: string): string[] {
  const blocks = [...page.matchAll(/^ *```.*\n([\s\S]*?)^ *```/gm)].flatMap(([, block = '']) =>
    block.replaceAll('\\\n', ' ').split('\n'),
  );
  const spans = [...withoutBlocks(page).matchAll(/`([^`\n]+)`/g)];
  return [...blocks, ...spans.map(([, span = '']) => span)];
}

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

describe.each(pages)('%s', (path) => {
  const page = text(path);
  const code = codeOf(page);

  test('shows commands and flags that exist', () => {
    expect(code.flatMap(invocations).map(mistakeIn).filter(Boolean)).toEqual([]);
  });

  test('names files that exist', () => {
    const named = code.flatMap(
      (line) => line.match(/(?<![\w./-])(?:packages|test|bench|examples|docs)\/[\w./-]*\w/g) ?? [],
    );
    expect(named.filter((file) => !existsSync(join(root, file)))).toEqual([]);
  });

  test('links to headings that exist', () => {
    const links = [...page.matchAll(/\]\(([^)\s:]*)#([^)\s]+)\)/g)];
    const broken = links.filter(([, file = '', anchor = '']) => {
      const target = file === '' ? path : join(dirname(path), file);
      return target.endsWith('.md') && !anchorsOf(text(target)).includes(anchor);
    });
    expect(broken.map(([link]) => link)).toEqual([]);
  });
});

test.each(pages.filter((path) => !GENERATED.includes(path)))('%s has at most 4,000 words', (path) => {
  expect(wordsIn(text(path))).toBeLessThanOrEqual(4000);
});

test('the README has at most 800 words, and links to every page of the manual', () => {
  const readme = text('README.md');
  expect(wordsIn(readme)).toBeLessThanOrEqual(800);
  expect(pages.filter((path) => path.startsWith('docs/') && !readme.includes(`](${path}`))).toEqual([]);
});

describe('GitHub shows', () => {
  const texts = walk().filter((path) => path.endsWith('.md'));
  const found = (find: (page: string) => string[]) =>
    texts.flatMap((path) => find(text(path)).map((lost) => `${path}: ${lost}`));

  test('every cell of every table (if not, put a backslash before the bar, also inside code)', () => {
    const table = '| a | b |\n|---|---|\n| `x | y` | z |\n| `x \\| y` | z |\n\n| no | head |\n';
    expect(brokenRows(table)).toEqual(['| `x | y` | z |', '| no | head |']);
    expect(found(brokenRows)).toEqual([]);
  });

  test('every word in angle brackets (if not, write it as code)', () => {
    const page = 'From <key>, `<end>`, \\<file> or Map<K>, if a < b > c: <https://example.org><br>\n```\n<x>\n```\n';
    expect(lostTags(page)).toEqual(['<key>', '<K>']);
    expect(found(lostTags)).toEqual([]);
  });

  test('bars and angle brackets in generated tables', () => {
    const table = tableOf(['a', 'b'], [['`x | <y>`', '<key> | z'], ['short']]);
    expect(table).toContain('| `x \\| <y>` | \\<key> \\| z |');
    expect([...brokenRows(table), ...lostTags(table)]).toEqual([]);
  });
});

test('docs/LEARN.md names files of Raft that exist', () => {
  const [, section = ''] = text('docs/LEARN.md').split('\n## Read Raft\n');
  const named = [...(section.split('\n## ')[0] ?? '').matchAll(/`([\w-]+\.ts)`/g)].map(([, name = '']) => name);
  const folder = join(root, 'packages/core/src/consensus');
  const missing = named.filter((name) => !existsSync(join(folder, 'raft', name)) && !existsSync(join(folder, name)));
  expect(named.length).toBeGreaterThan(0);
  expect(missing).toEqual([]);
});

test('docs/TESTING.md lists the projects of vitest.config.ts', () => {
  const projects = [...text('vitest.config.ts').matchAll(/\bproject\('(\w+)'/g)].map(([, name = '']) => name);
  const [, table = ''] = text('docs/TESTING.md').split('| project |');
  const listed = [...(table.split('\n\n')[0] ?? '').matchAll(/^\| `(\w+)` \|/gm)].map(([, name = '']) => name);
  expect(listed.toSorted()).toEqual(projects.toSorted());
});

test('docs/BENCHMARKS.md lists the parts of bench/run.ts', () => {
  const [, parts = ''] = /const PARTS[^[]*\[([\s\S]*?)^\]\);/m.exec(text('bench/run.ts')) ?? [];
  const known = [...parts.matchAll(/^ {2}\[\s*'([\w-]+)',/gm)].map(([, name = '']) => name);
  const [, table = ''] = text('docs/BENCHMARKS.md').split('| part | measures |');
  const rows = (table.split('\n\n')[0] ?? '').split('\n').flatMap((row) => row.split('|')[1] ?? []);
  const listed = rows.flatMap((cell) => [...cell.matchAll(/`([\w-]+)`/g)].map(([, name = '']) => name));
  expect(listed.toSorted()).toEqual(known.toSorted());
});
