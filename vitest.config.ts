import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import { sourceOf } from '@polder/test-support/vitest/sources';
import { defineConfig, type TestProjectInlineConfiguration as Project } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';

const setupFile = (name: string): string => fileURLToPath(new URL(`test/support/src/vitest/${name}`, import.meta.url));

/**
 * The slowest test files. They start first, so that none is left running on a single core after all other files have
 * finished.
 */
const SLOWEST_FILES =
  /\/(readme|installed|year|node-parallel|etcd-alerts|gallery|chaos\.process|clusters|lesson-pictures|lab|simulation-guide|crash|lock\.process|hunt\/search|hunt\/links|ordinary-use|calls)\.long\.test\.ts$/;

class SlowestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => (SLOWEST_FILES.test(moduleId) ? 0 : 1);
    return (await super.sort(files)).toSorted(
      // Reorder only within a project: a non-isolated worker serves a single project, so its files must stay together.
      (a, b) => (a.project === b.project ? rank(a) - rank(b) : 0),
    );
  }
}

/** These tests run whole members in virtual time, so they belong to the CPU-bound phase. */
const SERVER_SIMULATIONS = 'packages/server/test/{hunt,ordinary-use}/*.long.test.ts';

const alwaysExcluded = ['**/node_modules/**', '**/dist/**'];

/**
 * Whether Vite compiles the tests. Vite is required on Bun and Deno (no Node module hooks).
 * Elsewhere the tests use Node's own loader, because Vite slows down simulations by turning every use of an import into
 * a getter call.
 */
const usesVite = 'Bun' in globalThis || 'Deno' in globalThis;
const sourcesForVite = {
  name: 'polder-sources',
  enforce: 'pre',
  resolveId(specifier: string) {
    const source = sourceOf(specifier);
    return source && fileURLToPath(source);
  },
} as const;

/** A file's name decides its tier: `npm run test:long` runs `*.long.test.ts`, and `npm test` all others. */
function bothTiers(name: string, folder: string, options: Project['test'], longOptions = options): Project[] {
  const longFiles = `${folder}/**/*.long.test.ts`;
  return [
    project({ name, include: [`${folder}/**/*.test.ts`], exclude: [...alwaysExcluded, longFiles], ...options }),
    project({
      name: `long:${name}`,
      include: [longFiles],
      exclude: alwaysExcluded,
      testTimeout: 600_000,
      ...longOptions,
    }),
  ];
}

function project(options: Project['test']): Project {
  return {
    plugins: [sourcesForVite],
    test: {
      experimental: { viteModuleRunner: usesVite, nodeLoader: false },
      setupFiles: (usesVite ? ['setup.ts'] : ['loader.ts', 'setup.ts']).map(setupFile),
      // These timeouts only catch hangs. They are generous, because even a correct test is slow on a busy machine.
      testTimeout: 240_000,
      hookTimeout: 240_000,
      expect: { poll: { timeout: 60_000 } },
      ...options,
    },
  };
}

/**
 * The worker count for test files that spend half their time waiting for timers and processes. The count is capped,
 * because each worker needs its own port range, and there are only 24 ranges.
 */
const IO_BOUND_WORKERS = Math.min(2 * availableParallelism(), 12);

// With `isolate: false`, a worker is reused across test files, and loads each imported module only once.
/**
 * The first phase is CPU-bound and uses every core. By default Vitest leaves one core idle, which would waste half of a
 * two-core machine.
 */
const cpuBound = { isolate: false, maxWorkers: '100%', sequence: { groupOrder: 0 } };
/**
 * The second phase runs real cluster members. Their election timeouts are short, so they must not compete for CPU with
 * the simulations of the first phase.
 */
const ioBound = { isolate: false, maxWorkers: IO_BOUND_WORKERS, sequence: { groupOrder: 1 } };
/** The last phase runs browsers, installations and examples, each of which keeps several processes busy. */
const wholeSystems = { maxWorkers: Math.ceil(0.75 * IO_BOUND_WORKERS), sequence: { groupOrder: 2 } };

// Workers and the processes that they start strip types and compile each module only once. Node checks a cached module
// against its source.
process.env['NODE_COMPILE_CACHE'] ??= fileURLToPath(new URL('node_modules/.cache/polder/compiled', import.meta.url));

export default defineConfig({
  test: {
    sequence: { sequencer: SlowestFirst },
    globalSetup: usesVite ? [] : [setupFile('warm-compile-cache.ts')],
    reporters: [setupFile('progress-reporter.ts')],
    coverage: {
      include: ['packages/*/src/**/*.ts'],
      exclude: ['**/*.tsx', '**/*.{test,d}.ts', '**/generated/**'],
      reporter: ['text-summary', 'html', 'json'],
      reportOnFailure: true,
    },
    projects: [
      ...bothTiers('core', 'packages/core/{src,test}', { pool: 'threads', ...cpuBound }),
      ...bothTiers('resilience', 'packages/resilience/{src,test}', { pool: 'threads', ...cpuBound }),
      ...bothTiers('testing', 'packages/testing/{src,test}', cpuBound),
      ...bothTiers('lab', 'packages/lab/{src,test}', { pool: 'threads', ...cpuBound }),
      ...bothTiers('client', 'packages/client/{src,test}', ioBound),
      ...bothTiers('cli', 'packages/cli/{src,test}', ioBound),
      ...bothTiers('server', 'packages/server/{src,test}', ioBound, {
        ...ioBound,
        exclude: [...alwaysExcluded, SERVER_SIMULATIONS],
      }),
      project({ name: 'long:members', include: [SERVER_SIMULATIONS], testTimeout: 600_000, ...cpuBound }),
      ...bothTiers('system', '{examples,test}', ioBound, wholeSystems),
    ],
  },
});
