import { failureOf } from '@polder/test-support/failure';
import { closeMembers, startCluster, startTrackedMember } from '@polder/test-support/in-process-cluster';
import { afterEach, describe, expect, test } from 'vitest';
import { inProcess } from '../../connect/in-process.ts';
import { get, key, put } from '../../store/operations.ts';
import type { Change, Store } from '../../store/types.ts';

afterEach(closeMembers);

async function collectChanges(
  store: Store,
  count: number,
  options: Parameters<Store['watch']>[1] = {},
): Promise<Change[]> {
  const seen: Change[] = [];
  for await (const change of store.watch({ prefix: '' }, options)) if (seen.push(change) === count) break;
  return seen;
}

describe('the client of an in-process member', () => {
  test('adds its prefix to stored keys, and strips the prefix from results', async () => {
    const member = await startTrackedMember();
    const [shop, unprefixed] = [inProcess(member, { prefix: 'shop/' }), inProcess(member)];
    await unprefixed.put('shoo', 'before');
    await unprefixed.put('shop0', 'after');
    const { revision } = await shop.put('a', '1');
    await shop.put('b', '2');
    expect((await unprefixed.get('shop/a')).entry).toMatchObject({ key: 'shop/a', text: '1', revision, lease: 0n });
    const listKeys = async (span: Parameters<Store['range']>[0]) =>
      (await shop.range(span)).entries.map(({ key }) => key);
    expect(await listKeys({ prefix: '' })).toEqual(['a', 'b']);
    expect(await listKeys({ from: 'b' })).toEqual(['b']);
    expect(await listKeys({ from: 'a', to: 'b' })).toEqual(['a']);
    expect(await shop.range({ prefix: '' }, { limit: 1 })).toMatchObject({
      more: true,
      count: 2,
      entries: [{ key: 'a' }],
    });
    const response = await shop.txn([key('a').is('1')], [put('a', '3'), get({ prefix: '' })]);
    expect(response).toMatchObject({ succeeded: true, read: [{ entries: [{ text: '3' }, { text: '2' }] }] });
    expect(await shop.get('a', { revision })).toMatchObject({ entry: { text: '1' } });
    expect(await shop.delete({ prefix: '' })).toMatchObject({ deleted: 2 });
    expect((await unprefixed.range({ prefix: '' })).entries.map(({ key }) => key)).toEqual(['shoo', 'shop0']);
  });

  test('rejects invalid arguments', async () => {
    const store = inProcess(await startTrackedMember());
    await store.put('b', 'must stay');
    const notJson = 1n as unknown as string;
    for (const call of [
      async () => store.delete({ from: 'a', to: '' }),
      async () => store.transact(undefined as never),
      async () => store.queue('jobs').add(notJson),
      async () => store.register('api', '1', notJson),
    ]) {
      expect(await failureOf(call())).toMatchObject({ code: 'Misused', outcome: 'notApplied' });
    }
    expect((await store.get('b')).entry?.text).toBe('must stay');
  });

  test('a watch starts at call time, and sets isLast on the last change of each revision', async () => {
    const store = inProcess(await startTrackedMember());
    const pendingChanges = collectChanges(store, 3);
    await store.txn([], [put('a', '1'), put('b', '1')]);
    await store.put('a', '2');
    expect(await pendingChanges).toMatchObject([
      { type: 'put', key: 'a', isLast: false },
      { type: 'put', key: 'b', isLast: true },
      { type: 'put', key: 'a', isLast: true },
    ]);
    const { revision } = await store.delete('a');
    const [deletion] = await collectChanges(store, 1, { from: revision, previous: true });
    expect(deletion).toMatchObject({ type: 'delete', key: 'a', previous: { text: '2' } });
  });

  test('errors carry a client error code and the outcome notApplied', async () => {
    const member = await startTrackedMember();
    const store = inProcess(member);
    await store.put('a', '1');
    await member.compact((await store.put('a', '2')).revision);
    const tooManyPuts = Array.from({ length: 129 }, (_, index) => put(`many/${index}`, ''));
    const cases = [
      [() => collectChanges(store, 1, { from: 2 }), { code: 'Compacted', from: 3 }],
      [() => store.get('a', { revision: 2 }), { code: 'Compacted' }],
      [() => store.txn([], tooManyPuts), { code: 'TooLarge' }],
      [() => store.put('a', '3', { lease: { id: 7n } as never }), { code: 'LeaseLost' }],
      [() => store.put('a', '3', { signal: AbortSignal.abort() }), { code: 'Aborted' }],
      [() => store.put('', '3'), { code: 'Misused' }],
      [() => store.put('a', 3 as never), { code: 'Misused' }],
      [() => store.put('a', '3', { timeuot: 3 } as never), { code: 'Misused' }],
      [() => store.lock(''), { code: 'Misused' }],
      [() => store.lock('a', { ttl: 'soon' }), { code: 'Misused' }],
      [() => store.lead('a', undefined as never), { code: 'Misused' }],
      [() => store.register('api', '1', undefined), { code: 'Misused' }],
      [() => store.queue('a').work(() => undefined, { concurrency: 0 }), { code: 'Misused' }],
    ] as const;
    for (const [call, error] of cases)
      expect(await failureOf(call())).toMatchObject({ ...error, outcome: 'notApplied' });
    const invalidCalls = [
      () => store.follow({ prefix: 7 as never }),
      () => store.leader('a', { ttl: 7 } as never),
      () => store.queue(''),
      () => store.rateLimit('a', { limit: 0, per: '1s' }),
    ];
    for (const call of invalidCalls) expect(call).toThrow(expect.objectContaining({ code: 'Misused' }));
    expect((await store.get('a')).entry?.text).toBe('2');
  });

  test('closing the client ends its watches and leases, and leaves the member running', async () => {
    const member = await startTrackedMember();
    const store = inProcess(member);
    const lease = await store.lease({ ttl: '1m' });
    const watchFailure = failureOf(collectChanges(store, 1));
    await Promise.all([store.close(), store.close()]);
    expect(lease.lost.reason).toMatchObject({ code: 'Closed' });
    expect(await watchFailure).toMatchObject({ code: 'Closed' });
    expect(await failureOf(store.put('a', '1'))).toMatchObject({ code: 'Closed', outcome: 'notApplied' });
    await member.put('a', '1');
  });

  test('a client of an isolated member loses its lock before another client acquires it', async () => {
    const {
      network,
      leader,
      followers: [follower],
    } = await startCluster();
    const lock = await inProcess(leader).lock('index', { ttl: '2s' });
    const pendingLock = inProcess(follower).lock('index');
    network.cut(leader.name);
    // Use a listener to prove that the signal aborts on its own. Reading `signal.aborted` would check the lease's
    // deadline, and so could trigger the abort.
    let isAborted = false;
    lock.signal.addEventListener('abort', () => {
      isAborted = true;
    });
    expect((await pendingLock).token).toBeGreaterThan(lock.token);
    expect(isAborted).toBe(true);
  });

  test('calls, watches and locks survive the loss of the leader', async () => {
    const {
      leader,
      followers: [follower],
    } = await startCluster();
    const store = inProcess(follower);
    const lock = await store.lock('index', { ttl: '30s' });
    const pendingChanges = collectChanges(store, 2, { from: (await store.get('any')).revision + 1 });
    await store.put('before', '', { timeout: '60s' });
    await leader.close({ graceful: false });
    await store.put('after', '', { timeout: '60s' });
    expect((await pendingChanges).map((change) => change.key)).toEqual(['before', 'after']);
    expect((await store.txn([lock.held], [], [], { timeout: '60s' })).succeeded).toBe(true);
    expect(lock.signal.aborted).toBe(false);
  });
});
