/**
 * Reproduces each entry of this folder's README. Vitest's `--update` writes the seeds and failure reports
 * into it. Set POLDER_FULL_SEEDS=1 for that, so that each search starts at seed 1.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isFullRun, sampleCases, seedCount } from '@polder/test-support/seeds';
import {
  formatStory,
  narrateRun,
  type ProtocolTypes,
  record,
  run,
  type Scenario,
  shrink,
  type Trace,
} from '@polder/testing';
import { describe, expect, test } from 'vitest';

const README = join(import.meta.dirname, 'README.md');
const isInstalled = existsSync(join(import.meta.dirname, 'node_modules'));

/**
 * Each entry has a scenario name, the expected violation message, and a pattern that selects the report lines to quote.
 */
const FINDINGS: readonly (readonly [name: string, message: RegExp, excerptPattern: RegExp])[] = [
  ['stores/aedes', /message \d+b was received where \d+a was due/, /prints `PUB(?:LISH #\d+ 1|REL)|"1a", "1b"/],
  ['locks/proper-lockfile', /hold the lock at once/, /has the lock|SIGKILL|removes|reads/],
  ['locks/cross-process-lock', /hold the lock at once/, /to shared\.lock|has the lock/],
  ['stores/tinybase', /the members have k\d+ = .*nothing/, /cut off|faults end|receives GET \/k/],
  ['queues/graphile-worker', /Error: read ECONNRESET/, /invokes|begins|changes done|runs `delete from|throws/],
  [
    'stores/knex',
    /lock table has [23] rows.*already locked/,
    /into "knex_migrations_lock"|1 changes (?:error|lockRows)/,
  ],
  ['stores/antietcd', /BUG: revision \d+ not locked/, /cut off|link|For p.*(?:followers:|following|renames)|throws/],
  ['elections/liferaft', /lead in term/, /cut off|killed|power|starts again|granted":true}}` to|becomes the leader/],
  ['elections/node-discover', /members .* and .* lead/, /becomes the leader/],
  ['../simulation/print-service', /already-expired lock/, /invokes|its result/],
];

/** The findings that are quick to shrink. */
const SAMPLE = /^(stores\/aedes|locks\/|elections\/node-discover|\.\.)/;

const page = readFileSync(README, 'utf8');
/** The scenario name and seed count from each row of the "Nothing found" table. The sample is a twentieth. */
const PASSING_SCENARIOS = [...page.matchAll(/^\| .*\]\((\w\S+)\.mjs\).* \| (\d+) \|$/gm)].map(
  ([, name = '', seeds]) => [name, seedCount({ sample: Math.ceil(Number(seeds) / 20), full: Number(seeds) })] as const,
);

async function loadScenario(name: string): Promise<Scenario<ProtocolTypes>> {
  const module = await import(/* @vite-ignore */ join(import.meta.dirname, `${name}.scenario.ts`));
  return (module as { default: Scenario<ProtocolTypes> }).default;
}

/** Matches the clauses to omit from excerpts: timers, and all network traffic except votes. */
const OMITTED_CLAUSES = new RegExp(
  `(?:${[
    '(?:sends|receives) `(?![^`]*granted)[^`]*` (?:to|from) member \\d',
    'closes its connection to member \\d',
    '(?:sets a|is woken by its) timer of [\\d.]+ m?s',
  ].join('|')})(?:,| and|\\.$)? ?`,
  'g',
);

/** Shortens a failure report to the lines that match `excerptPattern`, and strips their source locations. */
function makeExcerpt(reportText: string, excerptPattern: RegExp): string[] {
  return reportText
    .split('\n')
    .filter((line) => /^ *[\d.]+ ms /.test(line) && (excerptPattern.test(line) || line.includes('This violates')))
    .map((line) => line.replace(/ \((?:[\w./-]+:\d+|sent )[^)]*\)/g, ''))
    .map((line) =>
      line
        .replace(OMITTED_CLAUSES, '… ')
        .replace(/(?:… )+/g, '… ')
        .trimEnd(),
    );
}

describe.skipIf(!isInstalled)('the gallery (needs `npm ci --ignore-scripts` in examples/gallery)', () => {
  let readme = readFileSync(README, 'utf8');

  test.each(FINDINGS.filter(([name]) => isFullRun || SAMPLE.test(name)))(
    'a search of %s finds its bug',
    { timeout: 900_000 },
    async (name, message, excerptPattern) => {
      const scenario = await loadScenario(name);
      const command = `npx polder hunt --scenario ${name}.scenario.ts`;
      const recordedSeed = Number(new RegExp(`^${command} --from (\\d+)`, 'm').exec(readme)?.[1] ?? 1);
      // The sample skips the seeds that are known to pass.
      const from = recordedSeed - seedCount({ sample: 0, full: recordedSeed - 1 });
      const [firstViolation] = (
        await run(scenario, { from, seeds: 1_000, onSeed: ({ violation }) => violation === null })
      ).violations;
      expect(firstViolation?.sentence, `seed ${firstViolation?.seed}`).toMatch(message);
      const seed = firstViolation?.seed ?? 0;
      const { trace, report } = await shrink(scenario, (await record(scenario, seed)).trace as Trace);
      const { story } = await narrateRun(scenario, seed, trace);
      const text = formatStory(story, { members: trace.members, widthColumns: 10_000 });
      const block = [
        `${command} --from ${seed} --seeds 1\n\`\`\`\n\n\`\`\``,
        `Seed ${seed} violates the invariant "${report.violation?.rule}":`,
        `  ${report.violation?.sentence.replace('examples/gallery/', '')}\n`,
        ...makeExcerpt(text, excerptPattern),
      ];
      const existingBlock = new RegExp(`^${command}.*\n\`\`\`\n\n\`\`\`\n[^]*?^\`\`\`$`, 'm');
      expect(readme).toMatch(existingBlock);
      readme = readme.replace(existingBlock, () => `${block.join('\n')}\n\`\`\``);
    },
  );

  test('the README shows the current seeds and failure reports', () => expect(readme).toMatchFileSnapshot(README));

  test('the README lists the packages in which no bug was found', () => expect(PASSING_SCENARIOS).not.toEqual([]));

  test.each(sampleCases(PASSING_SCENARIOS, 3))(
    '%s violates no invariant in %i seeds',
    { timeout: 900_000 },
    async (name, seeds) => {
      const report = await run(await loadScenario(name), { seeds });
      expect(report.violations).toEqual([]);
    },
  );
});
