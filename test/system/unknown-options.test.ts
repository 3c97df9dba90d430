/** Passes an unknown option to every public function and method that the build's declarations give options. */
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { connect } from '@polder/client';
import { balancer } from '@polder/client/balancer';
import { EtcdClient } from '@polder/client/etcd';
import { pipeline, retry, service } from '@polder/resilience';
import { startCluster, startMember, startReplicated } from '@polder/server';
import { replicatedSqlite } from '@polder/server/sqlite';
import { drizzle } from '@polder/server/sqlite/drizzle';
import { kysely } from '@polder/server/sqlite/kysely';
import { listExports, parse } from '@polder/test-support/declarations';
import { temporaryDirectory } from '@polder/test-support/directories';
import { readRepoFile, root } from '@polder/test-support/tree';
import { afterAll, expect, test } from 'vitest';

const UNKNOWN = 'colour';

/** The calls that may accept the option, by a pattern of their names. */
const EXCEPTIONS = [
  [/^(causalFetch|CausalService\.fetch|PolderMember\.fetch)$/, 'The options go on to `fetch`.'],
  [/^(ReplicatedKysely|ReplicatedDrizzle|DrizzleTransaction)\.constructor$/, 'Users call `kysely` and `drizzle`.'],
  [/Error\.constructor$/, 'Like those of `Error`, the options only describe a failure.'],
  [/^(EmbeddedMember|BreakerVotes|FileSystem|OpenFile|ValueCodec|\w*StateMachine)\./, 'Polder is the caller.'],
  [/^(WatchedEvents|HeldLease|MemberEventLog)\./, 'Only Polder creates these.'],
  [/^RegisterStore\.(?!constructor)/, 'The last argument is a callback of express-session.'],
  [/^(optionsToRejoin|Cluster\.start)$/, 'The options are those of a start, which checks them.'],
];

/** Returns the functions, constructors and methods that an entry point of the package exports. */
function listCalls(name) {
  const folder = join(root, 'packages', name);
  const entryPoints = Object.entries(JSON.parse(readRepoFile(`packages/${name}/package.json`)).exports)
    .filter(([subpath, target]) => !subpath.includes('/internal') && typeof target !== 'string')
    .map(([, target]) => join(folder, target.default));
  const publicNames = new Set(entryPoints.flatMap((path) => listExports(path.replace(/\.js$/, '.d.ts'))));
  const paths = globSync(`${folder}/dist/**/*.d.ts`).filter(
    (path) => !/commonjs|generated|queue.worker.registry/.test(path),
  );
  return paths.flatMap((path) =>
    parse(path).program.body.flatMap(({ declaration }) => {
      const owner = declaration?.id?.name;
      if (!publicNames.has(owner)) return [];
      const load = async () => (await import(pathToFileURL(path.replace(/\.d\.ts$/, '.js')).href))[owner];
      const describeCall = (id, method, { params }) => ({ id, package: name, owner, method, load, params });
      if (declaration.type === 'TSDeclareFunction') return describeCall(owner, undefined, declaration);
      return (declaration.body?.body ?? [])
        .filter(({ type, computed }) => type.includes('Method') && !computed)
        .map((member) => describeCall(`${owner}.${member.key.name}`, member.key.name, member.value ?? member));
    }),
  );
}

const isOptions = ({ name, type, argument }) =>
  ['options', 'init'].includes(name ?? argument?.name) || type === 'ObjectPattern';
const verbOf = ({ method, owner }) => ({ del: 'delete', step: 'transact' })[method ?? owner] ?? method ?? owner;

/** Whether the call takes options, or takes arguments as a sibling with options does. */
function invitesOptions(call, _, calls) {
  if (call.params.some(isOptions)) return call.method !== 'constructor' || !/^(Member|Policy)$/.test(call.owner);
  if (call.params.length === 0 || call.method === 'constructor' || call.package !== 'client') return false;
  return calls.some((other) => verbOf(other) === verbOf(call) && other.params.some(isOptions));
}

class Counter {
  apply() {}
  snapshot() {
    return 0;
  }
  restore() {}
  view() {}
}

const directory = temporaryDirectory();
const resources = new AsyncDisposableStack();
afterAll(() => resources.disposeAsync());
const cluster = resources.use(await startCluster({ members: 1 }));
const member = resources.use(await startMember({ name: 'a', members: [{ name: 'a', id: 1, clientPort: 0 }] }));
const store = resources.use(await connect(member.clientUrl));
const counter = resources.use(await startReplicated({ stateMachine: () => new Counter() }));
const db = resources.use(await replicatedSqlite({ dataDirectory: join(directory, 'db') }));
const etcd = resources.adopt(new EtcdClient([member.clientUrl]), (client) => client.close());

async function withJob(use) {
  const queue = store.queue('jobs');
  await queue.add(1);
  const { promise, resolve } = Promise.withResolvers();
  const stop = new AbortController();
  const worker = queue.work((job) => resolve(use(job).finally(() => stop.abort())), { signal: stop.signal });
  await Promise.allSettled([promise, worker]);
  return promise;
}

/** Each entry passes an instance of a type to `use`. */
const RECEIVERS = {
  BasicStore: (use) => use(store),
  Store: (use) => use(store),
  RemoteStore: (use) => use(store),
  Registers: (use) => use(store.registers),
  Queue: (use) => use(store.queue('a')),
  Job: withJob,
  RateLimit: (use) => use(store.rateLimit('a', { limit: 1, per: '1s' })),
  Value: async (use) => use(resources.use(await store.value('value', { initial: 1, parse: Number }))),
  Registration: async (use) => use(resources.use(await store.register('service', 'a', 1))),
  'client Transaction': (use) => store.transact(use),
  EtcdClient: (use) => use(etcd),
  Member: (use) => use(member),
  StoreClient: (use) => use(member),
  StoreSession: async (use) => use(await member.session()),
  RegistersClient: (use) => use(member.registers),
  MembershipClient: (use) => use(member.membership),
  Cluster: (use) => use(cluster),
  Replicated: (use) => use(counter),
  ReplicatedSession: async (use) => use(await counter.session()),
  ReplicatedSqlite: (use) => use(db),
  'server Transaction': (use) => use({ within: (options) => db.transaction('within', () => {}).within(options)() }),
  Sql: (use) => use({ prepare: (...args) => db.read((sql) => sql.prepare(...args)) }),
  ReplicatedDrizzle: (use) => use(drizzle(db)),
  ReplicatedKysely: (use) => use(kysely(db)),
  Policy: (use) => use(retry()),
  Pipeline: (use) => use(pipeline('a', retry())),
  Service: (use) => use(service('a')),
};

/** The other arguments, by the name of their parameter. The default is a string. */
const ARGUMENTS = {
  ...Object.fromEntries(
    ['work', 'run', 'handler', 'change', 'merge', 'query', 'substitute'].map((name) => [name, () => 1]),
  ),
  ...Object.fromEntries(
    ['when', 'then', 'otherwise', 'jobs', 'values', 'statements', 'migrations'].map((name) => [name, []]),
  ),
  span: { prefix: 'a' },
  input: {},
  revision: 1,
  grant: { ttlSeconds: 1 },
  lease: 1n,
  joiner: { name: 'b', id: 2 },
  backends: balancer(['a:1']),
  orm: kysely(db),
  source: store,
  target: store,
  member,
  store,
  db,
  registers: store.registers,
};

async function callWithUnknownOption({ package: name, owner, method, load, params }) {
  const index = params.findLastIndex(isOptions);
  const others = params.slice(0, index < 0 ? undefined : index);
  const required = owner === 'migrate' ? { migrationsFolder: directory, provider: { getMigrations: () => ({}) } } : {};
  const args = [...others.map((param) => ARGUMENTS[param.name ?? 'orm'] ?? 'a'), { [UNKNOWN]: 1, ...required }];
  if (method === undefined) return (await load())(...args);
  if (method === 'constructor') return new (await load())(...args);
  return (RECEIVERS[`${name} ${owner}`] ?? RECEIVERS[owner])(async (receiver) => {
    const result = await receiver[method](...args);
    if (result?.ok === false) throw result.error;
    await result?.[Symbol.asyncIterator]?.().next();
  });
}

const calls = ['client', 'server', 'resilience'].flatMap((name) => listCalls(name).filter(invitesOptions));

test.each(calls.filter(({ id }) => !EXCEPTIONS.some(([pattern]) => pattern.test(id))))(
  '$id of $package refuses an unknown option',
  (call) => expect(callWithUnknownOption(call)).rejects.toThrow(UNKNOWN),
  2000,
);

test.each(EXCEPTIONS)('the exception %s is needed', (pattern) => {
  expect(calls.some(({ id }) => pattern.test(id))).toBe(true);
});
