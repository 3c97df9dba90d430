/** `npm run bench -- resilience`: compares the overhead of a call with similar libraries. */
import { execFileSync } from 'node:child_process';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { formatInteger, formatQuotient, markdownTable } from '../markdown.ts';
import { type BundleSize, measureBundleSizes } from './size.ts';
import { GROUPS } from './subjects.ts';

const PROCESS_COUNT = 7;
const SUBJECT_PROGRAM = fileURLToPath(new URL('process.ts', import.meta.url));
const COMPARED_LIBRARIES = ['cockatiel', 'opossum', 'p-retry', 'p-limit', 'p-queue'];

interface Measurement {
  readonly group: string;
  readonly subject: string;
  /** Nanoseconds per call: the median over all processes. */
  readonly ns: number;
  /** Relative cost: the cost of a call, divided by the cost of an empty async wrapper in the same process. */
  readonly wrappers: number;
}

export interface ResilienceReport {
  readonly versions: Readonly<Record<string, string>>;
  readonly processes: number;
  readonly measured: readonly Measurement[];
  readonly sizes: readonly BundleSize[];
}

export async function benchResilience(progress: (line: string) => void, quick: boolean): Promise<ResilienceReport> {
  const processes = quick ? 1 : PROCESS_COUNT;
  const runs = new Map<string, { group: string; subject: string; ns: number[]; wrappers: number[] }>();
  // Interleaves the subjects, so that changing load on the machine affects all of them equally.
  for (let round = 1; round <= processes; round++) {
    progress(`resilience: round ${round} of ${processes}`);
    for (const [group, subjects] of Object.entries(GROUPS)) {
      for (const subject of Object.keys(subjects)) {
        const run = runs.get(`${group}/${subject}`) ?? { group, subject, ns: [], wrappers: [] };
        runs.set(`${group}/${subject}`, run);
        const output = execFileSync(process.execPath, [SUBJECT_PROGRAM, group, subject], {
          encoding: 'utf8',
          timeout: 120_000,
        });
        const { ns, wrapperNs } = JSON.parse(output) as { ns: number; wrapperNs: number };
        run.ns.push(ns);
        run.wrappers.push(ns / wrapperNs);
      }
    }
  }
  const measured = Array.from(runs.values(), ({ group, subject, ns, wrappers }) => ({
    group,
    subject,
    ns: median(ns),
    wrappers: median(wrappers),
  }));
  return {
    versions: readLibraryVersions(),
    processes,
    measured,
    sizes: await measureBundleSizes(),
  };
}

/** Formats the times and the bundle sizes for README.md in this directory. */
export function formatResilience({ versions, measured, sizes }: ResilienceReport): string {
  const rows = Object.keys(GROUPS).map((group) => {
    const findResult = (subject: string): Measurement | undefined =>
      measured.find((each) => each.group === group && each.subject === subject);
    const polder = findResult('polder');
    return [
      group,
      polder === undefined ? '' : formatInteger(polder.ns),
      ...COMPARED_LIBRARIES.map((name) => formatQuotient(polder?.wrappers, findResult(name)?.wrappers)),
    ];
  });
  const libraries = COMPARED_LIBRARIES.map((name) => `${name} ${versions[name]}`);
  const sizeRows = sizes.map(({ what, gzipBytes }) => [what, `${(gzipBytes / 1_000).toFixed(1)} kB`]);
  return [
    markdownTable(['time, Polder / peer', 'Polder, ns', ...libraries], rows),
    markdownTable(['bundle, gzipped', 'size'], sizeRows),
  ].join('\n\n');
}

function readLibraryVersions(): Record<string, string> {
  const require = createRequire(import.meta.url);
  return Object.fromEntries(
    COMPARED_LIBRARIES.map((name) => {
      const main = require.resolve(name);
      const root = main.slice(0, main.lastIndexOf(`node_modules/${name}/`) + `node_modules/${name}/`.length);
      return [name, (require(`${root}package.json`) as { version: string }).version];
    }),
  );
}

function median(values: readonly number[]): number {
  const sorted = values.toSorted((left, right) => left - right);
  return sorted[sorted.length >> 1] ?? Number.NaN;
}
