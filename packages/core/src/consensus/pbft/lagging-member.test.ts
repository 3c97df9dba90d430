import { describe, expect, it } from 'vitest';
import { FIRST_CLIENT_ID, MS, PbftCluster } from '../../verification/protocols/pbft/manual-cluster.ts';
import type { Vote } from './message.ts';

/** More requests than a member can replay within one view timeout. */
const REQUESTS = 120;
const TIMING = { viewTimeoutUs: 150 * MS };

const involvesMember4 = (from: number, to: number): boolean => from === 4 || to === 4;

describe('a member that has fallen behind', () => {
  it('stays in the current view after a restart, while it catches up', () => {
    const cluster = new PbftCluster(4, { timing: TIMING, shape: { checkpointEvery: 256, window: 512 } });
    cluster.crash(4);
    for (let n = 1; n <= REQUESTS; n++) {
      cluster.broadcast(cluster.request(FIRST_CLIENT_ID, n, 'x', n));
      cluster.run(MS);
    }
    cluster.start(4);
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID + 1, 1, 'x', 0), [4]);
    cluster.run(2_000 * MS);
    expect(cluster.status(4)).toMatchObject({ view: 0, active: true, executed: REQUESTS + 1, waiting: 0 });
  });

  it('stays in the current view after a pause', () => {
    const cluster = new PbftCluster(4, { timing: TIMING });
    cluster.shouldDrop = involvesMember4;
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1), [4]);
    // Simulate a pause: stop the member, and later mark it as alive again without restarting it.
    cluster.crash(4);
    cluster.run(1_000 * MS);
    const pausedMember = cluster.members.get(4);
    if (pausedMember !== undefined) pausedMember.isAlive = true;
    cluster.shouldDrop = () => false;
    cluster.run(1_000 * MS);
    expect(cluster.status(4)).toMatchObject({ view: 0, active: true, executed: 1 });
  });

  it('learns which primary the others follow, even after starting a view change on its own', () => {
    const cluster = new PbftCluster(4, { timing: TIMING });
    cluster.shouldDrop = involvesMember4;
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', 1), [4]);
    cluster.run(200 * MS);
    expect(cluster.status(4)).toMatchObject({ active: false, followed: 0 });
    cluster.shouldDrop = () => false;
    cluster.run(200 * MS);
    expect(cluster.status(4)).toMatchObject({ active: false, followed: 1, executed: 1 });
  });
});

it('a state transfer that late batches have overtaken does not roll the state back', () => {
  const cluster = new PbftCluster(4, { shape: { partBytes: 4_096 } });
  let contentCount = 0;
  // The first content is the list of parts. Only the part itself is late.
  cluster.shouldHold = (_, to, { type }) =>
    to === 4 && (type === 'content' ? contentCount++ > 0 : type === 'commit' || type === 'committed');
  const requests = [1, 2, 3, 4, 5].map((n) => cluster.request(FIRST_CLIENT_ID, n, 'x', n));
  for (const request of requests) {
    cluster.broadcast(request);
    cluster.run(MS);
  }
  cluster.run(200 * MS);
  for (const [index, request] of requests.entries()) {
    const vote = {
      type: 'commit',
      view: 0,
      sequence: index + 1,
      digest: cluster.proofs(1).digestBatch([request]),
    } as const;
    const commits = [1, 2, 3].map((member) => cluster.proofs(member).sign<Vote>({ ...vote, member }));
    cluster.deliverTo(4, { type: 'committed', commits, batch: [request] }, 1);
  }
  cluster.releaseHeld();
  expect(cluster.status(4).executed).toBe(5);
  expect(cluster.executions.filter(({ member }) => member === 4)).toHaveLength(5);
});
