/** Tests which errors end the loops: workers, schedules, elections, watches and so on. */
import { afterEach, describe, expect, test } from 'vitest';
import { VirtualConnection } from '../../test/hunt/connection.ts';
import { VirtualClock } from '../../test/virtual-clock.ts';
import { VirtualServer } from '../../test/virtual-server.ts';
import { withRecipes } from '../connect/with-recipes.ts';
import { GrpcCode, GrpcError } from '../grpc/status.ts';
import { RegisterOperations } from '../registers/operations.ts';
import type { LockHandle, Store } from '../store/types.ts';
import { ClientError, type ErrorCode } from '../support/error.ts';

const MINUTE = 60_000;
const DATA_LOSS = 15;

let clock = new VirtualClock();

afterEach(() => clock.stop());

type Failure = readonly [code: number, text: string];

/** Errors of etcd 3.4 to 3.6, of Polder and of proxies. They clear by themselves, or once an operator has acted. */
const PASSING_FAILURES: readonly Failure[] = [
  [GrpcCode.unavailable, 'etcdserver: no leader'],
  [GrpcCode.unavailable, 'etcdserver: leader changed'],
  [GrpcCode.unavailable, 'etcdserver: request timed out'],
  [GrpcCode.unavailable, 'etcdserver: request timed out, possibly due to previous leader failure'],
  [GrpcCode.unavailable, 'etcdserver: request timed out, possibly due to connection lost'],
  [GrpcCode.unavailable, 'etcdserver: server stopped'],
  [GrpcCode.unavailable, 'etcdserver: not capable'],
  [GrpcCode.unavailable, 'etcdserver: unhealthy cluster'],
  [GrpcCode.unavailable, 'etcdserver: rpc not supported for learner'],
  [GrpcCode.unavailable, 'the connection was closed'],
  [GrpcCode.unknown, 'raft proposal dropped'],
  [GrpcCode.internal, 'stream terminated by RST_STREAM with error code: INTERNAL_ERROR'],
  [DATA_LOSS, 'etcdserver: corrupt cluster'],
  [GrpcCode.deadlineExceeded, 'context deadline exceeded'],
  [GrpcCode.resourceExhausted, 'etcdserver: too many requests'],
  [GrpcCode.resourceExhausted, 'etcdserver: mvcc: database space exceeded'],
  [GrpcCode.unauthenticated, 'etcdserver: invalid auth token'],
  [GrpcCode.invalidArgument, 'etcdserver: revision of auth store is old'],
  [GrpcCode.unimplemented, 'no route'],
];

const FINAL_FAILURES: readonly (readonly [...Failure, ErrorCode])[] = [
  [GrpcCode.permissionDenied, 'etcdserver: permission denied', 'PermissionDenied'],
  [GrpcCode.invalidArgument, 'etcdserver: authentication failed, invalid user ID or password', 'Unauthenticated'],
  [GrpcCode.invalidArgument, 'etcdserver: user name is empty', 'Unauthenticated'],
  [GrpcCode.invalidArgument, 'etcdserver: request is too large', 'TooLarge'],
  [GrpcCode.invalidArgument, 'etcdserver: key is not provided', 'Misused'],
];

/** No answer of the store has these codes. They come from connecting, or from the registers. */
const OTHER_PASSING_CODES = [
  'NoAnswer',
  'NotTrusted',
  'NoMajority',
  'BehindToken',
  'ClockDrift',
  'BucketMismatch',
] as const;

const untilAborted = (signal: AbortSignal) => new Promise((resolve) => signal.addEventListener('abort', resolve));

async function drain(values: AsyncIterable<unknown>, onProgress: () => unknown): Promise<void> {
  for await (const _ of values) await onProgress();
}

/** Each loop calls `onProgress` after `stimulate`, if it still works. */
const LOOPS: Record<string, (store: Store, onProgress: () => void) => Promise<unknown>> = {
  work: (store, onProgress) => store.queue('mail').work(onProgress),
  'work with a rate': (store, onProgress) =>
    store.queue('paced', { rateLimit: { limit: 5, per: '1s' } }).work(onProgress),
  schedule: (store, onProgress) => store.schedule('report', onProgress, { every: '10s' }),
  lead: (store, onProgress) => {
    const serve = ({ signal }: LockHandle) => (onProgress(), untilAborted(signal));
    return Promise.race([store.lead('cron', serve), store.lead('cron', serve)]);
  },
  leader: (store, onProgress) => drain(store.leader('config'), onProgress),
  watch: (store, onProgress) => drain(store.watch('config/a'), onProgress),
  follow: (store, onProgress) => drain(store.follow({ prefix: 'config/' }), onProgress),
  value: async (store, onProgress) => drain(await store.value('config/a', { parse: Number, initial: 0 }), onProgress),
  register: async (store, onProgress) => {
    const { lost } = await store.register('api', '1', '');
    const onState = async () => (await store.get('services/api/1')).entry !== null && onProgress();
    drain(store.follow({ prefix: 'config/' }), onState).catch(() => undefined);
    await untilAborted(lost);
    throw lost.reason;
  },
};
/** These begin with a single call, which reports its error. */
const OPENED_BY_CALL = ['value', 'register'];

async function stimulate(store: Store): Promise<void> {
  await store.put('config/a', String(clock.monotonicMs()));
  await store.delete({ prefix: 'cron/' });
  for (const name of ['mail', 'paced']) await store.queue(name).add(1);
}

function openStore() {
  clock = new VirtualClock();
  const server = new VirtualServer(clock);
  const connect = () => {
    const connection = new VirtualConnection(server.connect());
    return { connection, store: withRecipes(connection.createStore(), clock) };
  };
  return { ...connect(), healthyStore: connect().store };
}

/** Runs all loops through a minute of this error. Returns for each whether it works afterwards, or how it ended. */
async function runThrough(error: Error, scope: string): Promise<Record<string, string>> {
  const { connection, store, healthyStore } = openStore();
  const exits: Record<string, string> = {};
  const working = new Set<string>();
  const start = (name: string) =>
    void LOOPS[name]?.(store, () => void working.add(name))
      .then(
        () => 'ended',
        ({ code }) => code,
      )
      .then((exit) => Object.assign(exits, { [name]: exit }));
  const names = Object.keys(LOOPS);
  const lateNames = scope === 'from their start' ? names.filter((name) => !OPENED_BY_CALL.includes(name)) : [];
  names.filter((name) => !lateNames.includes(name)).forEach(start);
  await clock.sleep(MINUTE / 2);
  // While reads succeed, the recipes see that they have lost their keys.
  const spared = scope === 'for writes' ? ['Range', 'Watch'] : [];
  // A stream fails only with a server's errors.
  if (error instanceof ClientError) spared.push('Watch');
  else connection.breakStreams();
  connection.getRejection = (method) => (spared.includes(method) ? null : error);
  lateNames.forEach(start);
  for (const name of ['mail', 'paced']) await healthyStore.queue(name).add(1);
  await clock.sleep(MINUTE);
  connection.getRejection = () => null;
  await clock.sleep(MINUTE / 2);
  working.clear();
  await stimulate(healthyStore);
  await clock.sleep(MINUTE / 2);
  return Object.fromEntries(names.map((name) => [name, exits[name] ?? (working.has(name) ? 'works' : 'hangs')]));
}

const forEachLoop = (outcome: string) => Object.fromEntries(Object.keys(LOOPS).map((name) => [name, outcome]));

describe.each(['for writes', 'for all calls', 'from their start'])('all loops outlast an error %s:', (scope) => {
  test.each(PASSING_FAILURES)('%i "%s"', async (code, text) => {
    expect(await runThrough(new GrpcError(code, text), scope)).toEqual(forEachLoop('works'));
  });

  test.each(OTHER_PASSING_CODES)('%s', async (code) => {
    expect(await runThrough(new ClientError(code, 'notApplied', code), scope)).toEqual(forEachLoop('works'));
  });
});

test.each(FINAL_FAILURES)('%i "%s" ends all loops with %s', async (code, text, expected) => {
  expect(await runThrough(new GrpcError(code, text), 'for all calls')).toEqual(forEachLoop(expected));
});

test.each([...OTHER_PASSING_CODES.map((code) => [code, 'works']), ...FINAL_FAILURES.map(([, , code]) => [code, code])])(
  'after %s, following the registers gives: %s',
  async (code, expected) => {
    clock = new VirtualClock();
    const registers = new RegisterOperations({} as never, { clock, closeSignal: new AbortController().signal }, '');
    let polls = 0;
    registers.entries = async function* () {
      if (++polls % 3 !== 0) throw new ClientError(code as ErrorCode, 'notApplied', '');
      yield* [];
    };
    const follow = async () => {
      for await (const { isOld } of registers.follow(null, { prefix: '' })) if (polls > 3 && !isOld) return 'works';
      return 'ended';
    };
    expect(await follow().catch((error) => error.code)).toBe(expected);
  },
);

test('a lock is lost for good while the loops wait for a certificate', async () => {
  const { connection, store } = openStore();
  const lock = await store.lock('index');
  connection.getRejection = () => new ClientError('NotTrusted', 'notApplied', 'expired');
  await clock.sleep(MINUTE);
  expect(lock.signal.aborted).toBe(true);
  connection.getRejection = () => null;
  await clock.sleep(MINUTE);
  expect((await store.range({ prefix: 'index/' })).entries).toEqual([]);
});

test('a one-off call fails immediately with NoSpace if the store is full', async () => {
  const { connection, store } = openStore();
  const noSpaceError = new GrpcError(GrpcCode.resourceExhausted, 'etcdserver: mvcc: database space exceeded');
  connection.getRejection = (method) => (method === 'Range' ? null : noSpaceError);
  await expect(store.queue('mail').add('x')).rejects.toMatchObject({ code: 'NoSpace' });
  // etcd can report this error for a write that it has applied.
  await expect(store.put('a', '1')).rejects.toMatchObject({ code: 'NoSpace', outcome: 'unknown' });
  await expect(store.lock('index')).rejects.toMatchObject({ code: 'NoSpace', outcome: 'notApplied' });
});
