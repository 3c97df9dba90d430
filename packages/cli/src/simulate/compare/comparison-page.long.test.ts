import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { COMPARED_PROTOCOLS } from '@polder/core/protocols/internal';
import { measureProtocol } from '@polder/core/simulation';
import { temporaryDirectory } from '@polder/test-support/directories';
import { tableRows } from '@polder/test-support/markdown';
import { isFullRun } from '@polder/test-support/seeds';
import { expect, test } from 'vitest';
import { compare } from './compare.ts';
import { formatComparison } from './table.ts';

const PAGE = new URL('../../../../../docs/reference/benchmarks.md', import.meta.url);

async function checkAllColumns() {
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
}

function checkFirstColumn() {
  const steps = measureProtocol(COMPARED_PROTOCOLS[0] ?? expect.unreachable());
  let step = steps.next();
  while (step.done !== true) step = steps.next();
  const published = tableRows(readFileSync(PAGE, 'utf8')).map((row) => row.slice(0, 2));
  expect(published).toEqual(expect.arrayContaining(tableRows(formatComparison([step.value], true))));
}

test(
  'docs/reference/benchmarks.md has the figures that polder compare prints (if not, run this test with POLDER_FULL_SEEDS=1 and --update)',
  isFullRun ? checkAllColumns : checkFirstColumn,
);
