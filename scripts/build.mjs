// `npm run build`: runs `npm run compile`, unless its inputs and outputs are the same as after its last run.
import './check-node.mjs';
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

/** `npm ci` deletes this file, so new dependencies always lead to a new build. */
const STAMP = 'node_modules/.cache/polder/build';
const IGNORED = /^node_modules$|^\.tsbuildinfo|\.(test|test-support)\.ts$|\.md$/;
const isOutput = (path) => /\/(dist|generated)\//.test(path);

function listFiles(folder) {
  return readdirSync(folder, { withFileTypes: true })
    .filter(({ name }) => !IGNORED.test(name))
    .flatMap((entry) => (entry.isDirectory() ? listFiles(`${folder}/${entry.name}`) : [`${folder}/${entry.name}`]));
}

/** Hashes contents, because a file that is moved or restored keeps an old modification time. */
function hashFiles(paths) {
  const hash = createHash('sha256');
  for (const path of paths.filter(existsSync).toSorted()) hash.update(`\0${path}\0`).update(readFileSync(path));
  return hash.digest('hex');
}

// The inputs are hashed before the build, so that an edit during the build makes it stale.
const sources = [...listFiles('packages'), ...listFiles('scripts')].filter((path) => !isOutput(path));
const inputs = hashFiles([...sources, 'package.json', 'package-lock.json', 'tsconfig.base.json']);
// The lab's pages contain the repository's address.
const fingerprint = () =>
  [inputs, hashFiles(listFiles('packages').filter(isOutput)), process.env.GITHUB_REPOSITORY].join();

if (!existsSync(STAMP) || readFileSync(STAMP, 'utf8') !== fingerprint()) {
  console.error('Building the packages.');
  // The compiler trusts modification times, and keeps the output of deleted sources.
  for (const path of [STAMP, ...readdirSync('packages').map((name) => `packages/${name}/dist`)].filter(existsSync))
    rmSync(path, { recursive: true });
  const { status } = spawnSync('npm run --silent compile', { shell: true, stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
  mkdirSync(dirname(STAMP), { recursive: true });
  writeFileSync(STAMP, fingerprint());
}
