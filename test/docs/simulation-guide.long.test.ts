/** Checks that the samples in the simulator's guides fail as described, and pass after the described fixes. */
import { execFile } from 'node:child_process';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { formatStory, formatTrace, type Trace } from '@polder/core/simulation';
import { seedCount } from '@polder/test-support/seeds';
import { readRepoFile, root } from '@polder/test-support/tree';
import { narrateRun, record, replay, run, shrink } from '@polder/testing';
import { afterAll, describe, expect, test } from 'vitest';
import type { AnyScenario } from '../system/stories.test-support.ts';

const folder = join(root, 'test/dist/simulation-guide');
const guide = ['a-service', 'a-protocol', 'a-workflow', 'with-a-cluster']
  .map((name) => readRepoFile(`docs/guides/testing-${name}.md`))
  .join('');

afterAll(() => rm(folder, { recursive: true, force: true }));

/** Returns the fenced code blocks under a heading. */
function extractBlocks(heading: string): string[] {
  const section = guide.split(`\n## ${heading}\n`)[1]?.split('\n## ')[0] ?? '';
  return [...section.matchAll(/^```\w*\n(.*?)^```/gms)].map(([, block = '']) => block);
}

const [service = '', uniqueCheckSource = '', serviceScenario = ''] = extractBlocks('A service with a bug');

/** Writes the files into a new folder, and returns the default export of the last file. */
async function loadScenario(name: string, files: Readonly<Record<string, string>>): Promise<AnyScenario> {
  await mkdir(join(folder, name), { recursive: true });
  const fileEntries = Object.entries({
    'package.json': '{ "type": "module" }',
    'unique.js': uniqueCheckSource,
    ...files,
  });
  for (const [file, content] of fileEntries) await writeFile(join(folder, name, file), content);
  const module = await import(/* @vite-ignore */ join(folder, name, fileEntries.at(-1)?.[0] ?? ''));
  return (module as { default: AnyScenario }).default;
}

/**
 * Searches for a violation as `polder hunt` does, and expects the failure report to contain each part of `excerpt`.
 * Returns the shrunk trace.
 */
async function expectViolation(scenario: AnyScenario, excerpt: string): Promise<Trace> {
  const [firstViolation] = (await run(scenario, { seeds: 100, onSeed: ({ violation }) => violation === null }))
    .violations;
  const { trace } = await shrink(scenario, (await record(scenario, firstViolation?.seed ?? 0)).trace as Trace);
  const report = await narrateRun(scenario, trace.seed, trace);
  const story = formatStory(report.story, { members: trace.members, widthColumns: 2_000 });
  const relativeStory = story.replaceAll('test/dist/simulation-guide/broken/', '');
  const [head, ...parts] = excerpt.split('…\n');
  expect(head).toBe(
    `Seed ${firstViolation?.seed} violates the invariant "${trace.violation?.rule}":\n  ${trace.violation?.sentence}\n`,
  );
  expect(parts).not.toEqual([]);
  for (const part of parts) expect(`${relativeStory}\n`).toContain(part);
  return trace;
}

async function expectFixed(scenario: AnyScenario, trace: Trace, seeds: number): Promise<void> {
  expect((await replay(scenario, trace)).violation).toBeNull();
  const report = await run(scenario, { seeds });
  expect(report.violations).toEqual([]);
  expect(report.operations.ok).toBeGreaterThan(0);
}

const collapseWhitespace = (lines: string): string => lines.replace(/\s+/g, ' ').trim();

/** Runs a file with `node --test` and returns its output. */
async function runNodeTest(cwd: string, file: string, seed?: string): Promise<string> {
  const env = { ...process.env, POLDER_SEED: seed };
  const result = promisify(execFile)(process.execPath, ['--test', '--test-reporter=tap', file], { cwd, env });
  return (await result.catch((error: { stdout: string }) => error)).stdout;
}

test('the ten-line test finds the lost update, and passes after the fix', async () => {
  const [bank = '', bankTest = '', excerpt = ''] = extractBlocks('A test of ten lines');
  const cwd = join(folder, 'bank');
  await mkdir(cwd, { recursive: true });
  const files = { 'package.json': '{ "type": "module" }', 'bank.js': bank, 'bank.test.js': bankTest };
  for (const [file, content] of Object.entries(files)) await writeFile(join(cwd, file), content);
  const output = collapseWhitespace(await runNodeTest(cwd, 'bank.test.js'));
  for (const part of excerpt.split('…\n')) expect(output).toContain(collapseWhitespace(part));
  const [, fixedQuery = ''] = /^Repair it with `(.*?)`/m.exec(guide) ?? [];
  await writeFile(join(cwd, 'bank.js'), bank.replace('SELECT balance FROM account', fixedQuery));
  expect(await runNodeTest(cwd, 'bank.test.js')).toContain('# pass 1\n# fail 0\n');
});

test('the workflow sleeps for a day and times out after a week, but not if only five days pass', async () => {
  const [workflow = '', mail = '', source = ''] = extractBlocks('Let days pass');
  const load = (name: string, text: string) =>
    loadScenario(name, { 'expenses.js': workflow, 'mail.js': mail, 'expenses.scenario.js': text });
  const seeds = seedCount({ sample: 1, full: 5 });
  expect(await run(await load('workflow', source), { seeds })).toMatchObject({ violations: [] });
  const { story } = await narrateRun(await load('hasty', source.replace('10 * day', '5 * day')), 1);
  expect(story.at(-1)?.event).toMatchObject({ rule: 'Liveness', sentence: expect.stringMatching(/sent: \/reminder$/) });
  const text = formatStory(story, { members: 3, widthColumns: 2_000 });
  expect(text.match(/(?<=All members stand still for )\d+/g)).toEqual(['24', '24', '24', '24', '23']);
  expect(text).toMatch(
    /starts sleep "grace".*stand still.*replayed after a wait.*GET \/reminder.*starts receive "approval"/s,
  );
});

describe('the Node service', () => {
  let cachedTrace: Promise<Trace> | undefined;
  const loadService = (name: string, server: string) =>
    loadScenario(name, { 'server.js': server, 'server.scenario.js': serviceScenario });
  const findViolation = () =>
    (cachedTrace ??= loadService('broken', service).then((buggyScenario) =>
      expectViolation(buggyScenario, extractBlocks('Read the story')[0] ?? ''),
    ));

  /** Runs the guide's test file with `node --test` and returns its output. */
  async function runGuideTests(name: string): Promise<string> {
    const cwd = join(folder, name);
    await writeFile(join(cwd, 'lost-ticket.trace.json'), formatTrace(await findViolation()));
    // Remove the timeout so that the test does not fail on a busy machine.
    const tests = extractBlocks('Keep it as a test')[1]?.replace('timeout: 60_000', 'timeout: Infinity');
    await writeFile(join(cwd, 'server.test.js'), tests ?? '');
    return runNodeTest(cwd, 'server.test.js');
  }

  test('issues a duplicate ticket, with the trace that docs/reference/scenarios.md shows', async () => {
    const script = (await findViolation()).script.map((step) => JSON.stringify(step)).join(',\n');
    expect(readRepoFile('docs/reference/scenarios.md')).toContain(`\`\`\`json\n${script}\n\`\`\``);
  });

  test("fails both of the guide's tests, whose output says how to reproduce the run", async () => {
    const output = await runGuideTests('broken');
    expect(output).toContain('# pass 0\n# fail 2\n');
    expect(output).toContain('POLDER_SEED=1 ');
  });

  test('issues unique tickets after the fix, and passes both tests', async () => {
    await expectFixed(await loadService('repaired', extractBlocks('Repair it')[0] ?? ''), await findViolation(), 10);
    expect(await runGuideTests('repaired')).toContain('# pass 2\n# fail 0\n');
  });
});

test.each([
  ['Async members', /^ {4}await node\.save.*\n.*\n/m],
  ['Write a protocol', /^ {2}state: [^]*?^ {2}},\n/m],
])('the sample under "%s" issues a duplicate ticket until it is fixed', async (heading, buggyCode) => {
  const [program = '', excerpt = '', fixedCode = ''] = extractBlocks(heading);
  const trace = await expectViolation(await loadScenario(heading, { 'broken.js': program }), excerpt);
  await expectFixed(await loadScenario(heading, { 'repaired.js': program.replace(buggyCode, fixedCode) }), trace, 50);
});

test('a lock without fencing is found on a simulated cluster, and a guarded write repairs it', async () => {
  const [tickets = '', ticketsScenario = '', repair = ''] = extractBlocks('A service that uses Polder');
  const broken = await loadScenario('lock', { 'tickets.js': tickets, 'tickets.scenario.js': ticketsScenario });
  // The sample skips the seeds that are known to pass.
  const from = seedCount({ sample: 8, full: 1 });
  const [found] = (await run(broken, { from, seeds: 50, onSeed: ({ violation }) => violation === null })).violations;
  const seed = found?.seed ?? 0;
  expect(found?.rule).toBe('Unique');
  const story = formatStory((await narrateRun(broken, seed)).story, { members: 5, widthColumns: 2_000 });
  expect(story).toMatch(/sends Put `last \d+` to polder-\d \(\S*tickets\.js:12/);
  expect(story).not.toMatch(/packages\/|bytes\]|MemberList/);

  const guarded = tickets.replace(/^.*store\.put.*\n/m, repair);
  const fixed = await loadScenario('guard', { 'tickets.js': guarded, 'tickets.scenario.js': ticketsScenario });
  const report = await run(fixed, { from: seed, seeds: 3 });
  expect(report.violations).toEqual([]);
  expect(report.operations.ok).toBeGreaterThan(15);
});

test('seeded faults find the repeated deposit, replay it, and pass once the class ignores known ids', async () => {
  const [account] = /^class Account.*?^}/ms.exec(guide) ?? [];
  const cwd = join(folder, 'account');
  await mkdir(cwd, { recursive: true });
  await writeFile(join(cwd, 'account.mts'), `export ${account}`);
  await writeFile(join(cwd, 'account.test.mjs'), extractBlocks('Seeded faults')[0] ?? '');
  const output = await runNodeTest(cwd, 'account.test.mjs');
  const [, failure, seed] =
    /([\d.]+ ms +Member 1 gets `\d+` for `read[^\n]*\n[^\n]*`AssertionError.*?`).*POLDER_SEED=(\d+)/s.exec(output) ??
    expect.fail(output);
  expect(await runNodeTest(cwd, 'account.test.mjs', seed)).toContain(failure);
  for (const part of (extractBlocks('Seeded faults')[1] ?? expect.fail('no excerpt')).split('…\n'))
    expect(collapseWhitespace(output)).toContain(collapseWhitespace(part));
  const repaired = `export class Account {
    deposits = {};
    apply({ id, deposit }) { return (this.deposits[id] ??= deposit); }
    view() { return Object.values(this.deposits).reduce((sum, each) => sum + each, 0); }
    snapshot() { return { ...this.deposits }; }
    restore(deposits) { this.deposits = deposits; }
  }`;
  await writeFile(join(cwd, 'account.mts'), repaired);
  expect(await runNodeTest(cwd, 'account.test.mjs')).toContain('# pass 1\n# fail 0\n');
});

test('the TypeScript sample, and ordinary uses of the test clusters, compile in strict mode', async () => {
  const cwd = join(folder, 'types');
  await mkdir(cwd, { recursive: true });
  const compilerOptions = { module: 'nodenext', target: 'esnext', strict: true, noEmit: true, types: ['node'] };
  const files = {
    'package.json': '{ "type": "module" }',
    'tsconfig.json': JSON.stringify({ compilerOptions: { ...compilerOptions, skipLibCheck: true } }),
    'sample.ts': extractBlocks('In TypeScript')[0] ?? expect.fail('no sample'),
    'uses.ts': readRepoFile('test/docs/simulator-types.fixture.txt'),
  };
  for (const [file, content] of Object.entries(files)) await writeFile(join(cwd, file), content);
  const compiler = join(root, 'node_modules/typescript/bin/tsc');
  const compiling = promisify(execFile)(process.execPath, [compiler, '-p', '.'], { cwd });
  expect(await compiling.catch((error: { stdout: string }) => error.stdout)).toEqual({ stdout: '', stderr: '' });
});
