/** Tests leases on in-process members that are connected by an in-memory network. */

import { once } from 'node:events';
import { temporaryDirectory } from '@polder/test-support/directories';
import { closeMembers, startCluster, startTrackedMember } from '@polder/test-support/in-process-cluster';
import { waitFor } from '@polder/test-support/waiting';
import { afterEach, describe, expect, it } from 'vitest';
import { type HeldLease, type Member, startMember, text } from '../../index.ts';

/** The ID of a lease that is granted with `propose`, and so is not renewed automatically. */
const MANUAL_LEASE_ID = 2n ** 62n;

afterEach(closeMembers);

async function waitForDeletion(member: Member, key: string): Promise<void> {
  // On a busy machine, an election can outlast a read.
  const get = () => member.get(key).catch(({ code }) => expect(code).toBe('NoLeader'));
  await waitFor(`the deletion of ${key}`, async () => (await get()) === null);
}

async function waitForLoss({ lost }: HeldLease): Promise<unknown> {
  if (!lost.aborted) await once(lost, 'abort');
  return lost.reason as unknown;
}

describe('leases', () => {
  it('on every member, an automatically renewed lease outlives an unrenewed one', async () => {
    const { leader, followers } = await startCluster();
    for (const [index, member] of [leader, ...followers].entries()) {
      const lease = await member.grantLease({ ttlSeconds: 1 });
      await member.put(`held/${index}`, '', { lease });
    }
    await leader.propose({ type: 'leaseGrant', id: MANUAL_LEASE_ID, ttlSeconds: 1 }, {});
    await leader.put('unrenewed', '', { lease: { id: MANUAL_LEASE_ID } });
    await waitForDeletion(leader, 'unrenewed');
    expect((await leader.range({ prefix: 'held/' })).count).toBe(3);
  });

  it('a lease can also be renewed manually, through any member', async () => {
    const { followers } = await startCluster();
    await followers[0].propose({ type: 'leaseGrant', id: MANUAL_LEASE_ID, ttlSeconds: 5 }, {});
    expect(await followers[1].keepAlive(MANUAL_LEASE_ID)).toBe(5);
    await followers[0].propose({ type: 'leaseRevoke', id: MANUAL_LEASE_ID }, {});
    expect(await followers[1].keepAlive({ id: MANUAL_LEASE_ID })).toBe(0);
    await expect(followers[1].keepAlive(7 as never)).rejects.toThrow(/lease/);
  });

  it('disposing a lease deletes its keys', async () => {
    const { leader } = await startCluster();
    let disposedLease: HeldLease;
    {
      await using lease = await leader.grantLease({ ttlSeconds: 10 });
      await leader.put('service/a', 'here', { lease });
      expect((await leader.get('service/a'))?.lease).toBe(lease.id);
      disposedLease = lease;
    }
    expect(await leader.get('service/a')).toBeNull();
    expect(disposedLease.lost.aborted).toBe(false);
    const putAfterClose = leader.put('service/a', 'here', { lease: disposedLease });
    await expect(putAfterClose).rejects.toMatchObject({ code: 'LeaseNotFound', outcome: 'notApplied' });
  });

  it('a watch sees all keys of a revoked lease deleted at the same revision', async () => {
    const { leader, followers } = await startCluster();
    const watch = followers[0].watch({ prefix: 'service/' });
    const lease = await leader.grantLease({ ttlSeconds: 10 });
    for (const key of ['service/a', 'service/b']) await leader.put(key, '', { lease });
    await lease.close();
    const events: string[] = [];
    for await (const event of watch) {
      events.push(`${event.type} ${text(event.key)} ${event.revision}`);
      if (events.length === 4) break;
    }
    const { revision } = leader.status();
    expect(events.slice(2)).toEqual([`delete service/a ${revision}`, `delete service/b ${revision}`]);
  });

  it('a lease reports its loss when another member revokes it', async () => {
    const { leader, followers } = await startCluster();
    const lease = await followers[0].grantLease({ ttlSeconds: 1 });
    await leader.propose({ type: 'leaseRevoke', id: lease.id }, {});
    expect(await waitForLoss(lease)).toMatchObject({ code: 'LeaseLost' });
  });

  it('a lease held through a partitioned leader is reported as lost before the new leader deletes its keys', async () => {
    const { network, leader, followers } = await startCluster();
    const lease = await leader.grantLease({ ttlSeconds: 1 });
    await leader.put('mine', '', { lease });
    network.cut(leader.name);
    const wasLostBeforeDeletion = waitForDeletion(followers[0], 'mine').then(() => lease.lost.aborted);
    expect(await waitForLoss(lease)).toMatchObject({ code: 'LeaseLost' });
    expect(await wasLostBeforeDeletion).toBe(true);
  });

  it('a lease survives a leader failure', async () => {
    const { leader, followers } = await startCluster();
    const [holder, otherFollower] = followers;
    const lease = await holder.grantLease({ ttlSeconds: 2 });
    await holder.put('held', '', { lease });
    await leader.close({ graceful: false });
    await otherFollower.propose({ type: 'leaseGrant', id: MANUAL_LEASE_ID, ttlSeconds: 3 }, {});
    await otherFollower.put('unrenewed', '', { lease: { id: MANUAL_LEASE_ID } });
    await waitForDeletion(otherFollower, 'unrenewed');
    expect(await holder.get('held')).not.toBeNull();
    expect(lease.lost.aborted).toBe(false);
  });

  it('a lease and its keys survive a restart from disk', async () => {
    const dataDirectory = temporaryDirectory();
    const first = await startMember({ dataDirectory });
    await first.propose({ type: 'leaseGrant', id: MANUAL_LEASE_ID, ttlSeconds: 1_000 }, {});
    for (const key of ['a', 'b']) await first.put(key, '', { lease: { id: MANUAL_LEASE_ID } });
    await first.close();
    const restarted = await startTrackedMember({ dataDirectory });
    expect((await restarted.get('a'))?.lease).toBe(MANUAL_LEASE_ID);
    await restarted.propose({ type: 'leaseRevoke', id: MANUAL_LEASE_ID }, {});
    expect((await restarted.range({ prefix: '' })).count).toBe(0);
    await restarted.close();
  });

  it('a lease is lost when its member closes', async () => {
    const member = await startMember();
    const lease = await member.grantLease({ ttlSeconds: 100 });
    await member.close();
    expect(await waitForLoss(lease)).toMatchObject({ code: 'LeaseLost' });
    await lease.close();
  });
});
