import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { generalRaft } from '@polder/core/protocols/internal';
import { emptyReport } from '@polder/core/simulation/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { beforeEach, expect, test } from 'vitest';
import { assertSameCampaign, readResumeFile, writeResumeFile } from './resume-file.ts';

const identity = { scenario: '--protocol raft', hash: 'abc', hashOfSeed: 1 };
const progress = { done: [[1, 40]] as const, report: emptyReport(generalRaft().spec), realMs: 1_500 };

let directory: string;
let path: string;

beforeEach(() => {
  directory = temporaryDirectory();
  path = join(directory, 'campaign.json');
});

test('reads back what it wrote, and leaves no other file', () => {
  expect(readResumeFile(path)).toBeNull();
  writeResumeFile(path, identity, { ...progress, done: [] });
  writeResumeFile(path, identity, progress);
  expect(readResumeFile(path)).toMatchObject({ ...identity, ...progress });
  expect(readdirSync(directory)).toEqual(['campaign.json']);
});

test('creates the directory, and reports an unwritable one with exit code 2', () => {
  const nested = join(directory, 'a', 'b', 'campaign.json');
  writeResumeFile(nested, identity, progress);
  expect(readResumeFile(nested)).toMatchObject(identity);
  expect(() => writeResumeFile(join(nested, 'below-a-file'), identity, progress)).toThrow(
    expect.objectContaining({ exitCode: 2, message: expect.stringContaining('--resume') }),
  );
});

test('refuses to resume if the scenario or its code has changed', () => {
  writeResumeFile(path, identity, progress);
  const saved = readResumeFile(path);
  if (saved === null) throw new Error('expected the resume file to exist');
  expect(() => assertSameCampaign(path, saved, identity)).not.toThrow();
  expect(() => assertSameCampaign(path, saved, { ...identity, scenario: '--scenario x' })).toThrow(
    'belongs to another campaign',
  );
  expect(() => assertSameCampaign(path, saved, { ...identity, hash: 'def' })).toThrow('seed 1 runs differently');
});

test('rejects a file that is incomplete, has another version, or comes from another program', () => {
  for (const [content, message] of [
    ['{"polder":"hunt","versi', 'Cannot resume'],
    ['{"polder":"hunt","version":9}', 'version 9, not 1'],
    ['{"polder":"hunt","version":1}', 'parts of it are missing'],
    ['[]', 'not written by'],
    ['null', 'not written by'],
  ] as const) {
    writeFileSync(path, content);
    expect(() => readResumeFile(path), content).toThrow(message);
  }
});
