/** Tests that long-running recipes (elections, schedules, queues and so on) survive every transient server error. */
import { afterEach, expect, test } from 'vitest';
import { withRecipes } from '../connect/with-recipes.ts';
import { GrpcCode, GrpcError } from '../grpc/status.ts';
import { VirtualConnection } from '../testing/hunt/connection.ts';
import { VirtualClock } from '../testing/virtual-clock.ts';
import { VirtualServer } from '../testing/virtual-server.ts';

const MINUTE = 60_000;
const DATA_LOSS = 15;

let clock = new VirtualClock();

afterEach(() => clock.stop());

/** Transient errors from etcd 3.4 to 3.6 and from Polder. They clear by themselves, or once an operator frees space. */
const TRANSIENT_ERRORS: readonly (readonly [code: number, text: string])[] = [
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
];

function openStore() {
  clock = new VirtualClock();
  const connection = new VirtualConnection(new VirtualServer(clock).connect());
  return { connection, store: withRecipes(connection.createStore(), clock) };
}

test.each(TRANSIENT_ERRORS)(
  '%i "%s" does not stop a leader, candidate, schedule, worker or registration',
  async (code, text) => {
    const { connection, store } = openStore();
    const exits: string[] = [];
    const counts = { terms: 0, runs: 0, jobs: 0 };
    const trackExit = (name: string, work: Promise<unknown>): void => {
      work.then(
        () => exits.push(name),
        (error: unknown) => exits.push(`${name}: ${String(error)}`),
      );
    };
    const leadUntilLost = ({ signal }: { readonly signal: AbortSignal }): Promise<void> => {
      counts.terms++;
      return new Promise((resolve) => signal.addEventListener('abort', () => resolve()));
    };
    trackExit('leader', store.lead('cron', leadUntilLost));
    trackExit('candidate', store.lead('cron', leadUntilLost));
    trackExit(
      'schedule',
      store.schedule('report', () => void counts.runs++, { every: '10s' }),
    );
    trackExit(
      'worker',
      store.queue('mail').work(() => void counts.jobs++),
    );
    const registration = await store.register('api', '1', '');
    for (let job = 0; job < 3; job++) await store.queue('mail').add(job, { after: job * MINUTE });
    await clock.sleep(MINUTE / 2);
    // Reads still succeed, so that the recipes can see that they have lost their keys.
    connection.getRejection = (method) => (method === 'Range' ? null : new GrpcError(code, text));
    await clock.sleep(MINUTE);
    const countsBefore = { ...counts };
    connection.getRejection = () => null;
    await clock.sleep(2 * MINUTE);
    expect([exits, registration.lost.aborted]).toEqual([[], false]);
    expect((await store.range({ prefix: 'services/api/' })).entries).toHaveLength(1);
    expect(counts.terms).toBeGreaterThan(countsBefore.terms);
    expect(counts.runs).toBeGreaterThan(countsBefore.runs + 5);
    expect(counts.jobs).toBe(3);
  },
);

test.each([
  [GrpcCode.permissionDenied, 'etcdserver: permission denied', 'PermissionDenied'],
  [GrpcCode.invalidArgument, 'etcdserver: authentication failed, invalid user ID or password', 'Unauthenticated'],
  [GrpcCode.invalidArgument, 'etcdserver: request is too large', 'TooLarge'],
])('%i "%s" is thrown to the caller, because retrying would hide a misconfiguration', async (code, text, expected) => {
  const { connection, store } = openStore();
  connection.getRejection = (method) => (method === 'Txn' ? new GrpcError(code, text) : null);
  await expect(store.lead('cron', () => undefined)).rejects.toMatchObject({ code: expected });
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
