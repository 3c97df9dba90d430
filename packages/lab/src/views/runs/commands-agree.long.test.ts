/** Compares the page with the built commands, on the same bytes. */
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { temporaryDirectory } from '@polder/test-support/directories';
import { seedCount } from '@polder/test-support/seeds';
import { expect, test } from 'vitest';
import { type GeneratedFile, generateHistory, generateLog } from '../../../test/views/runs/generated-files.ts';
import { open } from './open.ts';
import type { Finding, OpenedFile } from './opened-file.ts';
import { readChosenFile } from './read-file.ts';

const COMMAND = fileURLToPath(new URL('../../../../cli/bin/polder.js', import.meta.url));
const SEEDS = Array.from({ length: seedCount({ sample: 120, full: 2_000 }) }, (_, i) => i + 1);

function runCommand(directory: string, { name, bytes }: GeneratedFile, ...args: string[]) {
  const path = join(directory, name);
  writeFileSync(path, bytes);
  return spawnSync(process.execPath, [COMMAND, ...args, path], { encoding: 'utf8' });
}

/** Returns null if the page refuses the file. */
async function openInPage({ name, bytes }: GeneratedFile): Promise<OpenedFile | null> {
  let file: OpenedFile | null = null;
  try {
    const source = await readChosenFile(new File([bytes], name));
    await open({ name, source, bug: null, ownScenario: null }, (message) => {
      if (message.type === 'opened') file = message.opened;
      if (message.type === 'found' && file !== null) file = { ...file, finding: message.finding };
    });
  } catch {
    return null;
  }
  return file;
}

test('a history gets the verdict of polder check, with its reason and its skipped lines', async () => {
  const results: Readonly<Record<string, Finding['result']>> = { valid: 'kept', invalid: 'broken', unknown: 'unknown' };
  const directory = temporaryDirectory();
  const seenResults = new Set<string | undefined>();
  for (const seed of SEEDS) {
    const file = generateHistory(seed);
    const { stdout } = runCommand(directory, file, 'check', '--json');
    const verdict: { result: string; reason: string; leftOut: unknown[] } | null = JSON.parse(stdout || 'null');
    const { finding } = (await openInPage(file)) ?? {};
    seenResults.add(verdict?.result);
    expect(finding?.result, `seed ${seed}`).toBe(results[verdict?.result ?? '']);
    if (verdict === null || finding === undefined) continue;
    const skippedLineNotes = finding.notes.filter((note) => note.startsWith('Left out'));
    expect(skippedLineNotes, `seed ${seed}`).toHaveLength(verdict.leftOut.length);
    if (verdict.result === 'unknown')
      expect(`${finding.title} ${finding.more}`, `seed ${seed}`).toContain(verdict.reason.replace(/^\w+/, '').slice(5));
  }
  expect(seenResults).toEqual(new Set(['valid', 'invalid', 'unknown', undefined]));
});

test('a log shows the events, races and wrong clocks of polder trace summary', async () => {
  const directory = temporaryDirectory();
  const seenStatuses = new Set<number | null>();
  const findAll = (text: string, pattern: RegExp): string[] =>
    [...text.matchAll(pattern)].map(([, group = '']) => group);
  for (const seed of SEEDS) {
    const file = generateLog(seed);
    const { stdout, status } = runCommand(directory, file, 'trace', 'summary');
    const opened = await openInPage(file);
    seenStatuses.add(status);
    const eventCounts = findAll(stdout, /^(\d+) events of/gm).map(Number);
    if (eventCounts.length === 0) {
      // What is no log may still be a history, if its events' texts look like operations.
      const isHistory = opened !== null && runCommand(directory, file, 'check').stdout !== '';
      if (!isHistory) expect(opened, `seed ${seed}`).toBeNull();
      continue;
    }
    const { views, finding } = opened ?? expect.fail(`seed ${seed}: the page refuses the log`);
    const text = [finding.more, ...finding.notes].join('\n');
    expect(
      {
        result: finding.result,
        eventCounts: views.map(({ chart }) => chart.marks.length),
        raceCounts: findAll(text, /(\d+ races?) \(/g),
        races: finding.order?.steps.map((step) => step.text) ?? [],
        wrongLines: findAll(text, /^Line (\d+)/gm),
        skippedLines: findAll(text, /^Left out: ([\d,]+)/gm).map((count) => count.replace(',', '')),
      },
      `seed ${seed}`,
    ).toEqual({
      result: status === 0 ? 'read' : 'broken',
      eventCounts,
      raceCounts: findAll(stdout, /^(\d+ races?) \(/gm),
      races: findAll(stdout, /^ {2}(".*)$/gm),
      wrongLines: findAll(stdout, /file\.\w+:(\d+): /g),
      skippedLines: findAll(stdout, /^ignored (\d+)/gm),
    });
  }
  expect(seenStatuses).toEqual(new Set([0, 1, 2]));
});
