/** Reads the data that each release wrote. `test/release/README.md` describes the archives. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import { temporaryDirectory } from './directories.ts';
import { RELEASES, type ReleaseCommit } from './releases.ts';
import { root } from './tree.ts';

type ReleaseRange = { readonly since: ReleaseCommit } | { readonly only: ReleaseCommit };

/**
 * Which release's archive has which part. A part is a folder or a file at the top of the archive. Tests take their
 * cases from this table and never from an archive, so a missing part fails them.
 */
const PARTS = {
  raft: { since: '8eb0bdf' },
  'raft.backup': { since: '8eb0bdf' },
  paxos: { since: '8eb0bdf' },
  'paxos.backup': { since: '8eb0bdf' },
  memory: { since: '8eb0bdf' },
  'memory.backup': { since: '8eb0bdf' },
  'large-values': { since: 'ed9b8186' },
  'large-values.backup': { since: 'ed9b8186' },
  'suspect-log': { since: 'e7477640' },
  'auto-compaction': { since: '4b0ff7fd' },
  'store-token': { since: '4b0ff7fd' },
  registers: { since: '339e4d83' },
  'registers.backup': { since: 'e7477640' },
  sessions: { since: '636bc6af' },
  'sessions.backup': { since: '636bc6af' },
  queues: { since: '5e5c253c' },
  'job-steps': { since: '835393e44' },
  workflows: { since: '0e9408fb5' },
  'job-patience': { only: '0e9408fb5' },
  ledger: { since: '8eb0bdf' },
  'ledger.backup': { since: 'ed9b8186' },
  'ledger-token': { since: '4b0ff7fd' },
  'ledger-skipped': { since: '0e9408fb5' },
  journal: { since: 'ed9b8186' },
  'journal.backup': { since: 'ed9b8186' },
  'journal-killed': { since: 'ed9b8186' },
  inventory: { since: 'e7477640' },
  'inventory.backup': { since: 'e7477640' },
  sqlite: { since: 'ed9b8186' },
  'sqlite.backup': { since: 'ed9b8186' },
  'sqlite-killed': { since: 'ed9b8186' },
  'sqlite-folder': { since: '636bc6af' },
  'sqlite-list': { since: '835393e44' },
  'sqlite-squash': { since: '0e9408fb5' },
  // Each of these serves the tests of one migration, which are next to that migration's code.
  'first-queue-layout': { only: '5e5c253c' },
  'second-queue-layout': { only: 'ed9b8186' },
  'half-converted-queue': { only: 'd0ed88189' },
  'sqlite-changesets': { only: 'ed9b8186' },
  'store-without-checksums': { only: 'ed9b8186' },
  'registers-of-rules-4': { only: '339e4d83' },
} as const satisfies Record<string, ReleaseRange>;

export type Part = keyof typeof PARTS;

/** The file in a part's folder that says what the release stored there. */
export const EXPECTED_FILE = 'expected.json';
const TAR_BLOCK_BYTES = 512;

const cachedArchives = new Map<ReleaseCommit, ReadonlyMap<string, Buffer>>();

export const archivePath = (commit: ReleaseCommit): string =>
  join(root, 'test/release/compatibility/archives', `${commit}.tar.br`);

export function listParts(commit: ReleaseCommit): Part[] {
  const position = (wanted: ReleaseCommit): number => RELEASES.findIndex((release) => release.commit === wanted);
  const includesRelease = (range: ReleaseRange): boolean =>
    'only' in range ? range.only === commit : position(range.since) <= position(commit);
  return (Object.keys(PARTS) as Part[]).filter((part) => includesRelease(PARTS[part]));
}

/** Returns a row for `test.each` for each of `parts` in each release that has it. */
export function casesOf<Wanted extends Part>(...parts: Wanted[]): { commit: ReleaseCommit; part: Wanted }[] {
  return RELEASES.flatMap(({ commit }) =>
    parts.filter((part) => listParts(commit).includes(part)).map((part) => ({ commit, part })),
  );
}

/** Returns an archive's files by path. It runs no `tar`, because CI retries failed tests that used a subprocess. */
export function readArchive(commit: ReleaseCommit): ReadonlyMap<string, Buffer> {
  const files = cachedArchives.get(commit) ?? parseTar(brotliDecompressSync(readFileSync(archivePath(commit))));
  cachedArchives.set(commit, files);
  return files;
}

function parseTar(tar: Buffer): Map<string, Buffer> {
  const files = new Map<string, Buffer>();
  // In the ustar format, each file is a header block and its padded contents. A block of zeros ends the archive.
  for (let header = 0; tar.readUInt8(header) !== 0;) {
    const readField = (offset: number, length: number): string =>
      tar.toString('utf8', header + offset, header + offset + length).replace(/\0.*/s, '');
    const path = [readField(345, 155), readField(0, 100)].filter(Boolean).join('/');
    const size = Number.parseInt(readField(124, 12), 8);
    const start = header + TAR_BLOCK_BYTES;
    if (!path.endsWith('/')) files.set(path, tar.subarray(start, start + size));
    header = start + Math.ceil(size / TAR_BLOCK_BYTES) * TAR_BLOCK_BYTES;
  }
  return files;
}

/** Copies a part into a new temporary directory, and returns the path of the copy. */
export function unpackPart(commit: ReleaseCommit, part: Part): string {
  const directory = temporaryDirectory();
  const files = [...readArchive(commit)].filter(([path]) => path.split('/')[0] === part);
  assert(files.length > 0, `The archive of ${commit} lacks the part "${part}".`);
  for (const [path, contents] of files) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), contents);
  }
  return join(directory, part);
}

/** Returns what the release recorded about a part. `NAME.backup` shares the record of `NAME`. */
export function readExpected<Expected>(commit: ReleaseCommit, part: Part): Expected {
  const path = `${part.replace(/\.backup$/, '')}/${EXPECTED_FILE}`;
  const contents = readArchive(commit).get(path);
  assert(contents !== undefined, `The archive of ${commit} lacks the file ${path}.`);
  return JSON.parse(contents.toString()) as Expected;
}
