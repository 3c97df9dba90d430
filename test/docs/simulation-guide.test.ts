/** The samples of docs/SIMULATION.md are broken as the page says, and repaired by what the page says. */
import { execFile } from 'node:child_process';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { formatStory, formatTrace, type Trace } from '@polder/core/simulation';
import { root, text } from '@polder/test-support/tree';
import { record, replay, run, shrink, tellRun } from '@polder/testing';
import { afterAll, describe, expect, test } from 'vitest';
import type { AnyScenario } from '../system/stories.test-support.ts';

const folder = join(root, 'test/dist/simulation-guide');
const guide = text('docs/SIMULATION.md');

afterAll(() => rm(folder, { recursive: true, force: true }));

/** The blocks of code and output under a heading. */
function blocksOf(heading: string): string[] {
  const section = guide.split(`\n## ${heading}\n`)[1]?.split('\n## ')[0] ?? '';
  return [...section.matchAll(/^```\w*\n(.*?)^```/gms)].map(([, block = '']) => block);
}

const [service = '', unique = '', serviceScenario = ''] = blocksOf('A service with a bug');

/** Writes the files into a folder of their own, and imports the last one. */
async function scenarioOf(name: string, files: Readonly<Record<string, string>>): Promise<AnyScenario> {
  await mkdir(join(folder, name), { recursive: true });
  const all = Object.entries({ 'package.json': '{ "type": "module" }', 'unique.js': unique, ...files });
  for (const [file, content] of all) await writeFile(join(folder, name, file), content);
  const module = await import(/* @vite-ignore */ join(folder, name, all.at(-1)?.[0] ?? ''));
  return (module as { default: AnyScenario }).default;
}

/** Searches as `polder hunt` does, and expects each part of the excerpt in what it tells. Returns the shrunk trace. */
async function expectFinding(scenario: AnyScenario, excerpt: string): Promise<Trace> {
  const [found] = (await run(scenario, { seeds: 100, onSeed: ({ violation }) => violation === null })).violations;
  const { trace } = await shrink(scenario, (await record(scenario, found?.seed ?? 0)).trace as Trace);
  const told = await tellRun(scenario, trace.seed, trace);
  const story = formatStory(told.story, { members: trace.members, widthColumns: 2_000 });
  const inItsFolder = story.replaceAll('test/dist/simulation-guide/broken/', '');
  const [head, ...parts] = excerpt.split('…\n');
  expect(head).toBe(
    `Seed ${found?.seed} violates the invariant "${trace.violation?.rule}":\n  ${trace.violation?.sentence}\n`,
  );
  expect(parts).not.toEqual([]);
  for (const part of parts) expect(`${inItsFolder}\n`).toContain(part);
  return trace;
}

async function expectRepaired(scenario: AnyScenario, trace: Trace, seeds: number): Promise<void> {
  expect((await replay(scenario, trace)).violation).toBeNull();
  const report = await run(scenario, { seeds });
  expect(report.violations).toEqual([]);
  expect(report.operations.ok).toBeGreaterThan(0);
}

/** Runs a file with `node --test`, and returns what that prints. */
async function nodeTest(cwd: string, file: string): Promise<string> {
  const { POLDER_SEED: _, ...env } = process.env;
  const ran = promisify(execFile)(process.execPath, ['--test', '--test-reporter=tap', file], { cwd, env });
  return (await ran.catch((error: { stdout: string }) => error)).stdout;
}

test('the test of ten lines finds the lost update, and passes after the repair', async () => {
  const [bank = '', bankTest = '', excerpt = ''] = blocksOf('A test of ten lines');
  const cwd = join(folder, 'bank');
  await mkdir(cwd, { recursive: true });
  const files = { 'package.json': '{ "type": "module" }', 'bank.js': bank, 'bank.test.js': bankTest };
  for (const [file, content] of Object.entries(files)) await writeFile(join(cwd, file), content);
  const unwrapped = (lines: string): string => lines.replace(/\s+/g, ' ').trim();
  const printed = unwrapped(await nodeTest(cwd, 'bank.test.js'));
  for (const part of excerpt.split('…\n')) expect(printed).toContain(unwrapped(part));
  const [, repaired = ''] = /^Repair it with `(.*?)`/m.exec(guide) ?? [];
  await writeFile(join(cwd, 'bank.js'), bank.replace('SELECT balance FROM account', repaired));
  expect(await nodeTest(cwd, 'bank.test.js')).toContain('# pass 1\n# fail 0\n');
});

describe('the Node service', () => {
  let found: Promise<Trace> | undefined;
  const serving = (name: string, server: string) =>
    scenarioOf(name, { 'server.js': server, 'server.scenario.js': serviceScenario });
  const finding = () =>
    (found ??= serving('broken', service).then((broken) => expectFinding(broken, blocksOf('Read the story')[0] ?? '')));

  /** Runs the guide's test file with `node --test`, and returns what that prints. */
  async function testing(name: string): Promise<string> {
    const cwd = join(folder, name);
    await writeFile(join(cwd, 'lost-ticket.trace.json'), formatTrace(await finding()));
    // A busy machine must not decide the result.
    const tests = blocksOf('Keep it as a test')[1]?.replace('timeout: 60_000', 'timeout: Infinity');
    await writeFile(join(cwd, 'server.test.js'), tests ?? '');
    return nodeTest(cwd, 'server.test.js');
  }

  test('gives a ticket out twice, with the trace that docs/SCENARIOS.md shows', async () => {
    const script = (await finding()).script.map((step) => JSON.stringify(step)).join(',\n');
    expect(text('docs/SCENARIOS.md')).toContain(`\`\`\`json\n${script}\n\`\`\``);
  });

  test('fails both tests of the guide, which say how to repeat the run', async () => {
    const printed = await testing('broken');
    expect(printed).toContain('# pass 0\n# fail 2\n');
    expect(printed).toContain('POLDER_SEED=1 ');
  });

  test('gives each ticket out once after the repair, and passes both tests', async () => {
    await expectRepaired(await serving('repaired', blocksOf('Repair it')[0] ?? ''), await finding(), 10);
    expect(await testing('repaired')).toContain('# pass 2\n# fail 0\n');
  });
});

test.each([
  ['Members with promises', /^ {4}await node\.save.*\n.*\n/m],
  ['Write a protocol', /^ {2}state: [^]*?^ {2}},\n/m],
])('the sample of "%s" gives a ticket out twice, and once after the repair', async (heading, replaced) => {
  const [program = '', excerpt = '', repair = ''] = blocksOf(heading);
  const trace = await expectFinding(await scenarioOf(heading, { 'broken.js': program }), excerpt);
  await expectRepaired(await scenarioOf(heading, { 'repaired.js': program.replace(replaced, repair) }), trace, 50);
});
