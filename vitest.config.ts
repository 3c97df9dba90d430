import { fileURLToPath } from 'node:url';
import { defineConfig, type TestProjectInlineConfiguration as Project } from 'vitest/config';

const source = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

/** Tests import the sources, never `dist`: a stale build cannot make a test pass. */
const alias = [
  { find: /^@polder\/core$/, replacement: source('packages/core/src/index.ts') },
  { find: /^@polder\/core\/(clocks|kv|registers)$/, replacement: source('packages/core/src/$1/index.ts') },
  {
    find: /^@polder\/core\/(checkers|explore|simulation)$/,
    replacement: source('packages/core/src/study/$1/index.ts'),
  },
  { find: /^@polder\/resilience$/, replacement: source('packages/resilience/src/index.ts') },
  { find: /^@polder\/resilience\/(fleet|testing)$/, replacement: source('packages/resilience/src/$1/index.ts') },
  { find: /^@polder\/client$/, replacement: source('packages/client/src/index.ts') },
  {
    find: /^@polder\/client\/(balancer|browser|migration|partitions|queue-page)$/,
    replacement: source('packages/client/src/$1/index.ts'),
  },
  { find: /^@polder\/client\/(.+)$/, replacement: source('packages/client/src/$1.ts') },
  { find: /^@polder\/testing$/, replacement: source('packages/testing/src/index.ts') },
  { find: /^@polder\/testing\/maelstrom$/, replacement: source('packages/testing/src/maelstrom/index.ts') },
  { find: /^@polder\/server\/sqlite$/, replacement: source('packages/server/src/sqlite/index.ts') },
  { find: /^@polder\/server$/, replacement: source('packages/server/src/index.ts') },
];

const common = {
  setupFiles: [source('test/support/src/setup.ts')],
  // Bounds for what hangs. What is well takes as long as it gets little of a busy machine.
  testTimeout: 240_000,
  hookTimeout: 240_000,
  expect: { poll: { timeout: 60_000 } },
};

/**
 * Slow by nature: campaigns of many seeds, the zoo, clusters of processes, crash points, and what has to be installed first.
 * `npm run test:long` runs these and `npm test` all others, among them a small sample of each kind.
 */
const long = [
  'packages/core/src/study/{raft,paxos,pbft,registers}/general.test.ts',
  'packages/core/src/study/{raft/durable,store/membership}.test.ts',
  'packages/core/src/study/{raft/leases,simulation/workloads/workloads}.test.ts',
  'packages/core/src/study/{zoo,*/mistakes}/**/*.test.ts',
  'packages/core/src/study/checkers/every-model.test.ts',
  'packages/core/src/study/explore/raft-system.test.ts',
  'packages/core/src/study/simulation/timeline.test.ts',
  'packages/cli/src/cluster.process.test.ts',
  'packages/cli/src/chaos/chaos.process.test.ts',
  'packages/cli/src/cluster/corrupt.process.test.ts',
  'packages/client/src/browser/watch.test.ts',
  'packages/client/src/migration/{etcd,polder}.test.ts',
  'packages/client/src/queue-page/etcd.test.ts',
  'packages/client/src/remote/{clusters,cut-off,etcd}.test.ts',
  'packages/cli/src/membership.process.test.ts',
  'packages/server/src/sqlite/faults.process.test.ts',
  'packages/testing/src/databases/postgres/*.test.ts',
  'packages/cli/src/maelstrom/maelstrom.process.test.ts',
  'packages/cli/src/simulate/{simulate,hunt/hunt}.process.test.ts',
  'packages/cli/src/snapshot/snapshot.process.test.ts',
  'packages/client/src/exit.test.ts',
  'packages/lab/src/rooms/zoo/every-mistake.test.ts',
  'packages/server/src/api/auth/{access,start-guard}.test.ts',
  'packages/server/src/api/{etcd/alarm-board,http/watch}.test.ts',
  'packages/server/src/api/grpc/http2/h2spec.test.ts',
  'packages/server/src/causality/member-event-log.test.ts',
  'packages/server/src/host/membership/membership.test.ts',
  'packages/server/src/metrics/tracing.test.ts',
  'packages/server/src/registers/registers.test.ts',
  'packages/server/src/store/{embedded,lease/leases,pbft-return}.test.ts',
  'packages/server/src/embed/large-state.test.ts',
  'packages/server/src/storage/{crash,full-disk,restore/restore-member}.test.ts',
  'packages/testing/src/databases/sqlite/sqlite.test.ts',
  'packages/testing/src/databases/redis/redis.test.ts',
  'test/chromium/*.test.ts',
  'examples/redis/*.test.ts',
  'examples/client/documentation.test.ts',
  'examples/postgres/*.test.ts',
  'examples/gallery/*.test.ts',
  'examples/shop/*.test.ts',
  'examples/sqlite/*.test.ts',
  'examples/simulation/{chain-replication,examples,orders,print-service,quorum-register}.test.ts',
  'test/{comparison-page,deploy,etcd-alerts,simulation-guide,stories,year}.test.ts',
  'test/{installed,readme}.test.ts',
  'test/node-parallel/*.test.ts',
  'test/page/client.test.ts',
];

const everywhere = ['**/node_modules/**', '**/dist/**'];

function project(name: string, include: string[], options: Project['test']) {
  return { resolve: { alias }, test: { name, include, exclude: [...everywhere, ...long], ...common, ...options } };
}

/** One worker runs file after file, and loads what they import once. */
const shared = { isolate: false };

export default defineConfig({
  test: {
    // On every core: by default one is left over, which of two is half of them.
    maxWorkers: '100%',
    coverage: {
      include: ['packages/*/src/**/*.{ts,tsx}'],
      exclude: ['**/*.{test,test-support,fixture,d}.ts', '**/generated/**', 'packages/{client,server}/src/testing/**'],
      reporter: ['text-summary', 'html', 'json'],
      reportOnFailure: true,
    },
    projects: [
      project('core', ['packages/core/src/**/*.test.ts'], { pool: 'threads', ...shared }),
      project('resilience', ['packages/resilience/src/**/*.test.ts'], { pool: 'threads', ...shared }),
      project('examples', ['examples/**/*.test.ts'], { pool: 'threads', ...shared }),
      project('tidy', ['test/*.test.ts', 'test/models/*.test.ts'], { pool: 'threads', ...shared }),
      project('testing', ['packages/testing/src/**/*.test.ts'], { pool: 'forks', ...shared }),
      project('lab', ['packages/lab/src/**/*.test.ts'], { pool: 'threads', ...shared }),
      project('client', ['packages/client/src/**/*.test.ts'], { pool: 'forks', ...shared }),
      project('cli', ['packages/cli/src/**/*.test.ts'], { pool: 'forks', ...shared }),
      project('page', ['test/page/*.test.ts'], { pool: 'forks' }),
      // After the others: members with short election time-outs in real time want no neighbour that computes all the time.
      project('server', ['packages/server/src/**/*.test.ts'], {
        pool: 'forks',
        ...shared,
        sequence: { groupOrder: 1 },
      }),
      project('long', long, {
        pool: 'forks',
        exclude: everywhere,
        sequence: { groupOrder: 2 },
      }),
    ],
  },
});
