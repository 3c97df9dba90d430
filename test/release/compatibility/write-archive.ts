/** Writes the archive of a release with a built checkout of that release. See ../README.md. */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { brotliCompressSync, constants } from 'node:zlib';
import { temporaryDirectory } from '@polder/test-support/directories';
import { archivePath, EXPECTED_FILE, listParts } from '@polder/test-support/release-archives';
import { buildRelease, RELEASES } from '@polder/test-support/releases';

const WRITE_PART = fileURLToPath(new URL('write-part.ts', import.meta.url));
const PART_TIMEOUT_MS = 300_000;
const LOCK_FILE = /(^|[/-])lock(-\d+\.sock)?$/;

const [commit, givenCheckout] = process.argv.slice(2);
const release = RELEASES.find((each) => each.commit === commit);
if (release === undefined) {
  console.error('Usage: write-archive.ts COMMIT [CHECKOUT]. List COMMIT in test/support/src/releases.ts first.');
  process.exit(2);
}
const checkout = resolve(givenCheckout ?? buildRelease(release));

const directory = temporaryDirectory();
const parts = listParts(release.commit);
// `NAME.backup` is written together with `NAME`.
for (const part of parts.filter((name) => !name.endsWith('.backup'))) {
  console.log(`Writing ${part}.`);
  const args = [WRITE_PART, checkout, part, join(directory, part)];
  spawnSync(process.execPath, args, { stdio: 'inherit', timeout: PART_TIMEOUT_MS, killSignal: 'SIGKILL' });
  if (!existsSync(join(directory, part, EXPECTED_FILE)))
    throw new Error(`Writing the part "${part}" failed or timed out.`);
}
for (const path of readdirSync(directory, { recursive: true, encoding: 'utf8' })) {
  if (LOCK_FILE.test(path)) rmSync(join(directory, path));
}

const tarArgs = ['-cf', '-', '--format=ustar', '--numeric-owner', ...parts];
const tar = execFileSync('tar', tarArgs, { cwd: directory, maxBuffer: Infinity });
// The members of a cluster hold nearly the same bytes, which the largest window stores only once.
const params = {
  [constants.BROTLI_PARAM_LGWIN]: constants.BROTLI_MAX_WINDOW_BITS,
  [constants.BROTLI_PARAM_QUALITY]: 9,
};
writeFileSync(archivePath(release.commit), brotliCompressSync(tar, { params }), { flag: 'wx' });
console.log(`Wrote ${archivePath(release.commit)}.`);
