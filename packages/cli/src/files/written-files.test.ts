/**
 * Tests the files written by commands. Backups and the progress files of `polder hunt --resume` must survive a power
 * loss. Secrets must be private, that is, readable only by their owner.
 */
import { mkdirSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { startMember } from '@polder/server';
import { temporaryDirectory } from '@polder/test-support/directories';
import { findUnsyncedAfter, listExposedFiles } from '@polder/test-support/written-files';
import { expect, test } from 'vitest';
import { writeAtomically } from '../cluster/cluster-file.ts';
import { type ResumeFile, writeResumeFile } from '../simulate/hunt/resume-file.ts';
import { saveSnapshot } from '../snapshot/save.ts';
import type { Terminal } from '../terminal.ts';
import { makeCertificates } from '../up/certificates.ts';
import { makeSigningKeys } from '../up/signing-keys.ts';
import { makeDirectory } from './make-directory.ts';

const SILENT_TERMINAL: Terminal = { data: () => {}, bytes: () => {}, progress: () => {}, style: (_, text) => text };
const HAS_FILE_MODES = process.platform !== 'win32';
const readMode = (path: string): number => statSync(path).mode & 0o777;

test('a saved snapshot survives a power loss, and is private', async () => {
  const directory = temporaryDirectory();
  const member = await startMember({ name: 'm1', members: [{ name: 'm1', id: 1, clientPort: 0 }] });
  try {
    await member.put('key', 'value');
    const cluster = { local: null, members: [{ name: 'm1', url: member.clientUrl ?? '', pid: null }] };
    const save = () => saveSnapshot(cluster, join(directory, 'backup'), { member: 'm1' }, SILENT_TERMINAL);
    expect(await findUnsyncedAfter(directory, save)).toEqual([]);
    expect(readdirSync(directory)).toEqual(['backup']);
    expect(listExposedFiles(directory)).toEqual([]);
  } finally {
    await member.close();
  }
});

test('a new directory and its new parents survive a power loss, and have the given mode', async () => {
  const directory = temporaryDirectory();
  expect(await findUnsyncedAfter(directory, () => makeDirectory(join(directory, 'a', 'b'), 0o700))).toEqual([]);
  if (HAS_FILE_MODES)
    expect([readMode(join(directory, 'a')), readMode(join(directory, 'a', 'b'))]).toEqual([0o700, 0o700]);
});

test('a power loss leaves either the old or the new resume file, never a partial one', async () => {
  const directory = temporaryDirectory();
  const identity = { scenario: 'raft', hash: '0', hashOfSeed: 1 };
  const progress = { done: [], report: {} as ResumeFile['report'], realMs: 0 };
  const unsynced = await findUnsyncedAfter(directory, () =>
    writeResumeFile(join(directory, 'resume'), identity, progress),
  );
  expect(unsynced).not.toContainEqual(expect.stringContaining('content'));
});

test.runIf(HAS_FILE_MODES).each<[string, (directory: string) => unknown]>([
  ['certificates', makeCertificates],
  ['signing keys', (directory) => makeSigningKeys(directory, ['m1', 'm2'])],
])('the %s of a local cluster are private', async (_, write) => {
  const directory = join(temporaryDirectory(), 'secrets');
  await write(directory);
  expect(readdirSync(directory)).not.toEqual([]);
  expect([readMode(directory), listExposedFiles(directory)]).toEqual([0o700, []]);
});

test('the file with the control token is private, and a failed write leaves no temporary file', () => {
  const directory = temporaryDirectory();
  writeAtomically(join(directory, 'cluster.json'), 'token');
  mkdirSync(join(directory, 'taken'));
  expect(() => writeAtomically(join(directory, 'taken'), 'token')).toThrow('taken');
  expect([readdirSync(directory), listExposedFiles(directory)]).toEqual([['cluster.json', 'taken'], []]);
});
