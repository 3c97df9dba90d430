/**
 * Records the file operations in the life of a member, and then fails each pair of operation and kind of file, with
 * each class of error that it can return. CI runs a sample; POLDER_FULL_SEEDS=1 runs all.
 */
import { relative } from 'node:path';
import { seedCount } from '@polder/test-support/seeds';
import { afterAll, expect, test } from 'vitest';
import { type Hook, interceptFiles, type Operation, systemError } from './intercept.ts';
import { Life } from './life.ts';
import { type StateKind, SUBJECTS, USER_FILE } from './subjects.ts';

const MAX_RUNS = 200;
const CODES: Readonly<Record<Operation, readonly string[]>> = {
  open: ['EMFILE'],
  list: ['EMFILE'],
  create: ['ENOSPC'],
  mkdir: ['ENOSPC'],
  rename: ['ENOSPC'],
  write: ['ENOSPC', 'EIO'],
  read: ['EIO'],
  fsync: ['EIO'],
  truncate: ['EIO'],
  remove: ['EIO'],
};
/** Operations whose failure has no consequence, and so need not be reported. */
const BEST_EFFORT = /^(remove data\/(lock|store-N-N)|write data\/lock|list (data|\.)$)/i;

interface Site {
  readonly kind: StateKind;
  readonly operation: Operation;
  readonly file: string;
  readonly isRunning: boolean;
}

const hookByDirectory = new Map<string, Hook>();
afterAll(
  interceptFiles((operation, path) => {
    // The self-test runs only once in a process.
    if (path.includes(USER_FILE) || path.includes('self-test')) return;
    for (const [directory, hook] of hookByDirectory)
      if (path.startsWith(directory)) hook(operation, toFileKind(relative(directory, path)));
  }),
);

/** Replaces numbers and ids with N. Apart from their log, the registers' files are handled like the member's. */
function toFileKind(path: string): string {
  return (
    path
      .replaceAll('\\', '/')
      .replace(/(?<=lock-).*|[0-9a-f]{8,}|\d+/g, 'N')
      .replace(/registers\/(?!log)/, '') || '.'
  );
}

/** `hook` gets the kind of file instead of its path. */
function runLife(life: Life, hook: Hook): Promise<void> {
  hookByDirectory.set(life.victimDirectory, hook);
  return life.run(() => hookByDirectory.delete(life.victimDirectory));
}

/** Returns each pair once, preferably from a running member, which must do more than fail its start. */
async function recordSites(): Promise<Site[]> {
  const sites = new Map<string, Site>();
  for (const kind of Object.keys(SUBJECTS) as StateKind[]) {
    const life = new Life(kind);
    await runLife(life, (operation, file) => {
      const variant = /store-|backup/.test(file) ? kind : file.includes('snapshot') && kind === 'memory';
      const key = `${file} ${operation} ${variant}`;
      if (!sites.has(key) || (life.isRunning && sites.get(key)?.isRunning === false))
        sites.set(key, { kind, operation, file, isRunning: life.isRunning });
    });
  }
  return [...sites].toSorted(([a], [b]) => a.localeCompare(b)).map(([, site]) => site);
}

/** Returns null if the life took another course, and missed the operation. */
async function runWithFault(site: Site, code: string): Promise<Life | null> {
  const life = new Life(site.kind);
  // A second failure defeats an immediate retry. A sync fails once, because that is how a kernel reports lost pages.
  const maxFailures = site.operation === 'fsync' ? 1 : 2;
  let failures = 0;
  await runLife(life, (operation, file) => {
    if (operation !== site.operation || file !== site.file || failures === maxFailures) return;
    if (site.isRunning && !life.isRunning) return;
    failures++;
    throw systemError(code, operation);
  }).catch((cause: unknown) => {
    throw new Error([...new Set(life.reports)].join('\n'), { cause });
  });
  return failures === 0 ? null : life;
}

const faults = (await recordSites()).flatMap((site) =>
  CODES[site.operation].map(
    (code) => [`${site.kind}: ${code} from ${site.operation} of ${site.file}`, site, code] as const,
  ),
);
const stride = Math.ceil(faults.length / seedCount({ sample: 10, full: MAX_RUNS }));

test('the recorded lives yield a bounded number of faults', () => {
  expect(faults.length).toBeGreaterThan(MAX_RUNS / 2);
  expect(faults.length).toBeLessThanOrEqual(MAX_RUNS);
});

const sweptFaults = faults.filter((_, i) => i % stride === 0);
/** Faults whose operation did not recur. Timing decides that, so a few are no failure. */
const missedFaults: string[] = [];

test.for(sweptFaults)('%s is reported, and loses nothing', async ([title, site, code], { annotate }) => {
  const firstLife = await runWithFault(site, code);
  const life = firstLife ?? (await runWithFault({ ...site, isRunning: false }, code));
  if (life === null) {
    missedFaults.push(title);
    await annotate('Not injected, because the operation did not recur.');
    return;
  }
  const reports = life.reports.join('\n');
  if (!BEST_EFFORT.test(`${site.operation} ${site.file}`))
    expect(reports).toMatch(code === 'ENOSPC' ? /ENOSPC|is (too )?full/ : code);
  expect(reports).not.toContain('skipEntries');
  // Space for the WAL index is allocated in advance. An update in place that fails anyway cannot be retried.
  if (code !== 'EIO' && !site.file.endsWith('-shm') && site.isRunning && life === firstLife)
    expect(life.stopCount, reports).toBe(0);
  if (site.operation === 'fsync' && site.file.startsWith('data')) expect(life.stopCount, reports).toBe(1);
});

test('at least nine of ten faults were injected', () => {
  expect(missedFaults.length, missedFaults.join('\n')).toBeLessThanOrEqual(sweptFaults.length / 10);
});
