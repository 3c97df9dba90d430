import { closeMembers, STABLE_TIMING, startCluster } from '@polder/test-support/in-process-cluster';
import { afterEach, expect, onTestFinished, test } from 'vitest';
import { connect } from '../../connect/connect.ts';
import { CompactionRequest } from '../../generated/etcdserverpb/rpc.ts';
import { GrpcClient } from '../../grpc/client.ts';

afterEach(closeMembers);

test('a move to the leader fails no call, repeats no write, and keeps locks and watches', async () => {
  const { leader, followers } = await startCluster({ transport: 'mixed', timing: STABLE_TIMING });
  const reached: string[] = [];
  await using store = await connect([followers[0].clientUrl ?? ''], {
    onConnection: ({ type, endpoint }) => type === 'up' && reached.push(`http://${endpoint}`),
  });
  await using lock = await store.lock('lock');
  const { revision } = await store.put('start', '');
  const busyWatch = store.watch('count', { from: revision + 1 })[Symbol.asyncIterator]();
  const quietChange = store
    .watch('quiet', { from: revision + 1 })
    [Symbol.asyncIterator]()
    .next();
  const { hostname, port } = new URL(leader.clientUrl ?? '');
  const admin = await GrpcClient.connect(hostname, Number(port), 60_000);
  onTestFinished(() => admin.close());
  const compact = (upTo: number) => {
    const request = CompactionRequest.encode({ revision: BigInt(upTo), physical: false }).finish();
    return admin.call('/etcdserverpb.KV/Compact', request, { timeoutMs: 60_000 });
  };
  let count = 0;
  const writeAndObserve = async (): Promise<void> => {
    const written = await store.put('count', String(++count));
    expect((await busyWatch.next()).value.entry).toMatchObject({ text: String(count), version: count });
    // The quiet watch could not resume from its last revision.
    if (count % 20 === 0) await compact(written.revision);
  };
  while (reached.length < 2) await writeAndObserve();
  for (let index = 0; index < 50; index++) await writeAndObserve();
  await store.put('quiet', 'at last');
  expect((await quietChange).value.entry.text).toBe('at last');
  expect([reached, lock.signal.aborted]).toEqual([[followers[0].clientUrl, leader.clientUrl], false]);
});
