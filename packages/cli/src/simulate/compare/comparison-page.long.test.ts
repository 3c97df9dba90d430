import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { compare } from './compare.ts';

const PAGE = new URL('../../../../../docs/reference/benchmarks.md', import.meta.url);

test('docs/reference/benchmarks.md has the figures that polder compare prints (if not, run this test with --update)', async () => {
  const directory = temporaryDirectory();
  const printed: string[] = [];
  const terminal = {
    data: (line: string) => printed.push(line),
    bytes() {},
    progress() {},
    style: (_: unknown, text: string) => text,
  };
  const svg = join(directory, 'messages.svg');
  const flags = { with: 'examples/simulation/chain-replication.ts', markdown: true, svg };
  await compare(flags, terminal);
  const page = readFileSync(PAGE, 'utf8').replace(/^\|  \| Raft[^]*?\n(?!\|)/m, `${printed.join('\n').trim()}\n`);
  await expect(page).toMatchFileSnapshot('../../../../../docs/reference/benchmarks.md');
  await expect(readFileSync(svg, 'utf8')).toMatchFileSnapshot('../../../../../docs/figures/messages.svg');
});
