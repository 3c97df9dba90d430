import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { beforeAll, expect, test } from 'vitest';
import { ExitCode } from '../exit-code.ts';
import { runProgram } from '../program.ts';
import { EXAMPLE_PLAN } from './example.ts';

let directory: string;
let file: string;

beforeAll(() => {
  directory = temporaryDirectory();
  file = join(directory, 'plan.json');
  writeFileSync(file, JSON.stringify({ ...EXAMPLE_PLAN, requests: 500, probes: 10, perSecond: 100 }));
});

async function polder(...args: string[]): Promise<{ code: number; data: string; progress: string }> {
  const [data, progress]: [string[], string[]] = [[], []];
  const code = await runProgram(args, {
    data: (text) => void data.push(text),
    bytes: () => {},
    progress: (text) => void progress.push(text),
    style: (_, text) => text,
  });
  return { code, data: data.join('\n'), progress: progress.join('\n') };
}

test('prints latency, availability and staleness by consistency level, and compares them with the PBS model', async () => {
  const { code, data } = await polder('plan', file);
  expect(code).toBe(ExitCode.ok);
  expect(data).toContain('3 members in 3 regions, 500 requests at 100/s');
  for (const level of ['weak', 'eventual', 'causal', 'strong']) {
    expect(data).toMatch(new RegExp(`^read +${level} +singapore `, 'm'));
    expect(data).toMatch(new RegExp(`^write +${level} +all `, 'm'));
  }
  expect(data).toMatch(/^strong +strong +\d+( +(100 %|–)){8} /m);
  expect(data).toMatch(/^PBS, R = W = 1, no anti-entropy +33\.3 % +55\.5 % +70\.4 %$/m);
  expect(data).toMatch(/^Too few outages and cuts to estimate the availability/m);
});

test('the same seed gives the same JSON, and another seed gives different JSON', async () => {
  const args = ['plan', file, '--json', '--requests', '200'];
  const [first, sameSeed, otherSeed] = await Promise.all([
    polder(...args),
    polder(...args, '--seed', '1'),
    polder(...args, '--seed', '2'),
  ]);
  expect(sameSeed.data).toBe(first.data);
  expect(otherSeed.data).not.toBe(first.data);
  const report = JSON.parse(first.data);
  expect(report).toMatchObject({ seed: 1, members: 3 });
  expect(report.requests[0].latency).toHaveProperty('p999Us');
  expect(report.visibility[0].seen).toHaveLength(report.probedUs.length);
  expect(report.pbs.seen).toHaveLength(report.probedUs.length);
});

test('--svg draws all levels, without external resources', async () => {
  const svgPath = join(directory, 'plan.svg');
  const { progress } = await polder('plan', file, '--requests', '200', '--svg', svgPath);
  expect(progress).toContain(`Wrote ${svgPath}`);
  const chart = readFileSync(svgPath, 'utf8');
  for (const level of ['weak', 'eventual', 'causal', 'strong']) expect(chart).toContain(`<title>${level}: median `);
  expect(chart).not.toMatch(/NaN|undefined|href/);
});

test('--example prints a valid plan', async () => {
  const { data } = await polder('plan', '--example');
  expect(JSON.parse(data)).toEqual(EXAMPLE_PLAN);
});

test('exits with 2 and suggests a remedy if the plan is missing or invalid', async () => {
  const missingPlan = await polder('plan', join(directory, 'none.json'));
  expect(missingPlan.code).toBe(ExitCode.usage);
  expect(missingPlan.progress).toContain('run: polder plan --example');
  writeFileSync(join(directory, 'wrong.json'), '{"regions":[{"name":"ireland","member":1}]}');
  const invalidPlan = await polder('plan', join(directory, 'wrong.json'));
  expect(invalidPlan.code).toBe(ExitCode.usage);
  expect(invalidPlan.progress).toContain(
    'regions[0].member is not a known field; expected one of name, members, load, sessions',
  );
});
