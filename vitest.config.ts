import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import { defineConfig, type TestProjectInlineConfiguration as Project } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { sourceOf } from './test/support/src/vitest/sources.ts';

const setupFile = (name: string): string => fileURLToPath(new URL(`test/support/src/vitest/${name}`, import.meta.url));

/**
 * Inherently slow tests: many-seed simulations, injected bugs (the zoo), multi-process clusters, browsers and installs.
 * `npm run test:long` runs these. `npm test` runs the rest, which include a small sample of each kind. CI runs both.
 */
const longTests = [
  'packages/core/src/verification/protocols/{raft,paxos,pbft,registers}/general.test.ts',
  'packages/core/src/verification/protocols/store/membership.test.ts',
  'packages/core/src/verification/protocols/store/workloads/workloads.test.ts',
  'packages/core/src/verification/protocols/{zoo,*/bugs}/**/*.test.ts',
  'packages/core/src/verification/checkers/every-model.test.ts',
  'packages/core/src/verification/protocols/raft/explorable-system.test.ts',
  'packages/core/src/verification/simulation/timeline.test.ts',
  'packages/cli/src/cluster.process.test.ts',
  'packages/cli/src/chaos/chaos.process.test.ts',
  'packages/cli/src/cluster/corrupt.process.test.ts',
  'packages/client/src/browser/watch.test.ts',
  'packages/client/src/migration/{etcd,polder}.test.ts',
  'packages/client/src/queue-page/etcd.test.ts',
  'packages/client/src/transport/grpc/{clusters,cut-off,etcd}.test.ts',
  'packages/cli/src/{membership,queue-operations}.process.test.ts',
  'packages/server/src/sqlite/testing/faults.process.test.ts',
  'packages/testing/src/databases/postgres/*.test.ts',
  'packages/cli/src/maelstrom/maelstrom.process.test.ts',
  'packages/cli/src/simulate/{simulate,hunt/hunt}.process.test.ts',
  'packages/cli/src/simulate/compare/comparison-page.test.ts',
  'packages/cli/src/snapshot/snapshot.process.test.ts',
  'packages/client/src/transport/grpc/exit.test.ts',
  'packages/lab/src/views/zoo/every-bug.test.ts',
  'packages/server/src/api/etcd/alarm-tracker.test.ts',
  'packages/server/src/api/grpc/http2/h2spec.test.ts',
  'packages/server/src/host/membership/{membership,self-replacement}.test.ts',
  'packages/server/src/embed/state-machine/large-state.test.ts',
  'packages/server/src/storage/store-damage.test.ts',
  'packages/server/src/**/{integrity,bit-rot}.test.ts',
  'packages/server/src/api/etcd/robustness/{crashes,snapshots}.test.ts',
  'packages/testing/src/databases/sqlite/sqlite.test.ts',
  'packages/testing/src/databases/redis/redis.test.ts',
  'test/browser/chromium/*.test.ts',
  'examples/redis/*.test.ts',
  'examples/client/documentation.test.ts',
  'examples/postgres/*.test.ts',
  'examples/gallery/*.test.ts',
  'examples/shop/*.test.ts',
  'examples/{sqlite,sqlite-web}/*.test.ts',
  'examples/simulation/{chain-replication,examples,orders,print-service,quorum-register}.test.ts',
  'test/system/{deploy,etcd-alerts,stories,year}.test.ts',
  'test/docs/{readme,simulation-guide}.test.ts',
  'test/release/installed.test.ts',
  'test/node-parallel/*.test.ts',
  'test/browser/libraries/client.test.ts',
];

/**
 * The slowest test files. They start first, so that none is left running on a single core after all other files have
 * finished.
 */
const SLOWEST_FILES =
  /\/(readme|installed|year|node-parallel|etcd-alerts|gallery|chaos\.process|clusters|lesson-pictures|lab|simulation-guide|crash|lock\.process)\.test\.ts$/;

class SlowestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => (SLOWEST_FILES.test(moduleId) ? 0 : 1);
    return (await super.sort(files)).toSorted(
      // Reorder only within a project: a non-isolated worker serves a single project, so its files must stay together.
      (a, b) => (a.project === b.project ? rank(a) - rank(b) : 0),
    );
  }
}

const alwaysExcluded = ['**/node_modules/**', '**/dist/**'];

/**
 * Whether Vite compiles the tests. Vite is required on Node 22 (no `using`) and on Bun and Deno (no Node module hooks).
 * Elsewhere the tests use Node's own loader, because Vite slows down simulations by turning every use of an import into
 * a getter call.
 */
const usesVite = Number.parseInt(process.versions.node, 10) < 24 || 'Bun' in globalThis || 'Deno' in globalThis;
const sourcesForVite = {
  name: 'polder-sources',
  enforce: 'pre',
  resolveId(specifier: string) {
    const source = sourceOf(specifier);
    return source && fileURLToPath(source);
  },
} as const;

function project(name: string, include: string[], options: Project['test']): Project {
  return {
    plugins: [sourcesForVite],
    test: {
      name,
      include,
      exclude: [...alwaysExcluded, ...longTests],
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

export default defineConfig({
  test: {
    sequence: { sequencer: SlowestFirst },
    coverage: {
      include: ['packages/*/src/**/*.ts'],
      exclude: [
        '**/*.tsx',
        '**/*.{test,test-support,fixture,d}.ts',
        '**/generated/**',
        'packages/{client,server}/src/testing/**',
      ],
      reporter: ['text-summary', 'html', 'json'],
      reportOnFailure: true,
    },
    projects: [
      project('core', ['packages/core/src/**/*.test.ts'], { pool: 'threads', ...cpuBound }),
      project('resilience', ['packages/resilience/src/**/*.test.ts'], { pool: 'threads', ...cpuBound }),
      project('testing', ['packages/testing/src/**/*.test.ts'], { pool: 'forks', ...cpuBound }),
      project('lab', ['packages/lab/src/**/*.test.ts'], { pool: 'threads', ...cpuBound }),
      project('examples', ['examples/**/*.test.ts'], { pool: 'threads', ...cpuBound }),
      project('tidy', ['test/{docs,models,release,repository,support,system}/**/*.test.ts'], {
        pool: 'threads',
        ...cpuBound,
      }),
      project('client', ['packages/client/src/**/*.test.ts'], { pool: 'forks', ...ioBound }),
      project('cli', ['packages/cli/src/**/*.test.ts'], { pool: 'forks', ...ioBound }),
      project('page', ['test/browser/libraries/*.test.ts'], { pool: 'forks', ...ioBound, isolate: true }),
      project('server', ['packages/server/src/**/*.test.ts'], { pool: 'forks', ...ioBound }),
      project('long', longTests, {
        pool: 'forks',
        exclude: alwaysExcluded,
        testTimeout: 600_000,
        // These tests are a mix of CPU-bound and I/O-bound.
        maxWorkers: Math.ceil(0.75 * IO_BOUND_WORKERS),
        sequence: { groupOrder: 2 },
      }),
    ],
  },
});
