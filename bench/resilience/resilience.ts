/** `npm run bench -- resilience`: compares behaviour during outages and per-call overhead with similar libraries. */
import { execFileSync } from 'node:child_process';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { formatOutages, type MeasuredOutage, measureOutages } from './outages.ts';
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
  readonly outages: readonly MeasuredOutage[];
  readonly processes: number;
  readonly measured: readonly Measurement[];
  readonly sizes: readonly BundleSize[];
}

export async function benchResilience(progress: (line: string) => void): Promise<ResilienceReport> {
  progress('resilience: the outages');
  const outages = await measureOutages();
  const runs = new Map<string, { group: string; subject: string; ns: number[]; wrappers: number[] }>();
  // Interleaves the subjects, so that changing load on the machine affects all of them equally.
  for (let round = 1; round <= PROCESS_COUNT; round++) {
    progress(`resilience: round ${round} of ${PROCESS_COUNT}`);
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
    outages,
    processes: PROCESS_COUNT,
    measured,
    sizes: await measureBundleSizes(),
  };
}

export function formatResilience({ versions, outages, processes, measured, sizes }: ResilienceReport): string {
  const libraries = Object.entries(versions).map(([name, version]) => `${name} ${version}`);
  const lines = [
    'Resilience: two outages in virtual time',
    '',
    formatOutages(outages),
    '',
    `Resilience: ns per call, medians over ${processes} processes, compared with ${libraries.join(', ')}`,
    '',
    '| policy | library | ns | ratio to an empty wrapper | ratio to Polder |',
    '|---|---|---:|---:|---:|',
  ];
  for (const { group, subject, ns, wrappers } of measured) {
    const polderResult = findPolderResult(measured, group);
    const ratio =
      polderResult === undefined || subject === 'polder' ? '' : (wrappers / polderResult.wrappers).toFixed(1);
    lines.push(`| ${group} | ${subject} | ${ns.toFixed(0)} | ${wrappers.toFixed(2)} | ${ratio} |`);
  }
  lines.push('', '| bundle | gzip |', '|---|---:|');
  for (const { what, gzipBytes } of sizes) lines.push(`| ${what} | ${(gzipBytes / 1_000).toFixed(2)} kB |`);
  return lines.join('\n');
}

function findPolderResult(measurements: readonly Measurement[], group: string): Measurement | undefined {
  return measurements.find((each) => each.group === group && each.subject === 'polder');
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
