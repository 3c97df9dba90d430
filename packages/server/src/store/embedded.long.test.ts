/** Tests the embedded store. The members run in one process and use an in-memory network. */

import { execFile } from 'node:child_process';
import { on, once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { temporaryDirectory } from '@polder/test-support/directories';
import {
  closeMembers,
  FAST_TIMING,
  retryOnExtraElections,
  startCluster,
  startTrackedMember,
} from '@polder/test-support/in-process-cluster';
import { afterEach, describe, expect, it } from 'vitest';
import { type Member, type MemberOptions, NotLeaderError, startMember, type TxnInput, text } from '../index.ts';
import { SESSION_PREFIX } from './store-session.ts';

afterEach(closeMembers);

function startTestMember(options: MemberOptions): Promise<Member> {
  return startTrackedMember({ timing: FAST_TIMING, ...options });
}

describe('a single member', () => {
  it('a member without options keeps its store in memory', async () => {
    const member = await startTestMember({});
    expect(await member.put('greeting', 'hello')).toEqual({ revision: 2, previous: null });
    const found = await member.get('greeting');
    expect(found && text(found.value)).toBe('hello');
    expect(member.clientUrl).toBeNull();
  });

  it('a member with a data directory keeps its store on disk', async () => {
    const dataDirectory = temporaryDirectory();
    const first = await startMember({ dataDirectory, timing: FAST_TIMING });
    await first.put('key', 'value');
    await first.close();
    const second = await startMember({ dataDirectory, timing: FAST_TIMING });
    expect(text((await second.get('key'))?.value ?? new Uint8Array(0))).toBe('value');
    await second.close();
  });

  it('supports etcd’s ranges, deletions, transactions, old revisions and compaction', async () => {
    const member = await startTestMember({});
    for (const key of ['a/1', 'a/2', 'a/3', 'b']) await member.put(key, key);
    const range = await member.range({ prefix: 'a/' }, { limit: 2 });
    expect(range.kvs.map(({ key }) => text(key))).toEqual(['a/1', 'a/2']);
    expect(range).toMatchObject({ more: true, count: 3 });
    expect((await member.range({ from: 'a/3' })).count).toBe(2);
    expect(await member.delete({ from: 'a/2', to: 'b' }, { previous: true })).toMatchObject({ deleted: 2 });
    expect((await member.range({ prefix: '' }, { countOnly: true })).count).toBe(2);
    expect((await member.range({ prefix: 'a/' }, { revision: range.revision })).count).toBe(3);
    const swapped = await member.txn({
      compare: [{ target: 'value', key: 'b', result: 'equal', value: 'b' }],
      success: [{ type: 'put', key: 'b', value: 'c' }],
      failure: [{ type: 'range', key: 'b' }],
    });
    expect(swapped.succeeded).toBe(true);
    await member.compact(swapped.revision);
    await expect(member.get('b', { revision: 2 })).rejects.toMatchObject({ code: 'Compacted', outcome: 'notApplied' });
    await expect(member.put('', 'no key')).rejects.toMatchObject({ code: 'EmptyKey', outcome: 'notApplied' });
  });

  it('returns copies of keys and values, so mutating them does not affect the store', async () => {
    const member = await startTestMember({});
    const events = member.watch('key', { previous: true });
    await member.put('key', 'old');
    const [{ previous }, found] = [await member.put('key', 'new', { previous: true }), await member.get('key')];
    for (let seen = 0; seen < 2; seen++) {
      const { value: event } = await events.next();
      if (event?.type === 'put') for (const pair of [event.kv, event.previous]) pair?.value.fill(0);
    }
    for (const pair of [previous, found]) for (const bytes of [pair?.key, pair?.value]) bytes?.fill(0);
    await events.return();
    const current = (await member.range({ prefix: '' })).kvs.map(({ key, value }) => `${text(key)}=${text(value)}`);
    const oldVersion = await member.get('key', { revision: 2 });
    expect([...current, text(oldVersion?.value ?? new Uint8Array(0))]).toEqual(['key=new', 'old']);
  });

  it('deletes nothing if the upper bound is below all keys', async () => {
    const member = await startTestMember({});
    for (const key of ['a', 'b']) await member.put(key, '');
    for (const to of ['', '\0']) {
      for (const from of ['', 'a']) expect(await member.delete({ from, to })).toMatchObject({ deleted: 0 });
    }
    expect(await member.delete({ from: 'a' })).toMatchObject({ deleted: 2 });
  });

  it('rejects a request whose log entry would be undecodable and would stop all members', async () => {
    const member = await startTestMember({});
    const requests = [
      { success: [{ type: 'range', key: 'key', sortOrder: 'descending' }] },
      { success: [{ type: 'compact', revision: 1 }] },
      { compare: [{ target: 'value', key: 'key', value: '' }] },
    ] as unknown as TxnInput[];
    for (const request of requests) {
      await expect(member.txn(request)).rejects.toMatchObject({
        code: 'InvalidRequest',
        message: expect.stringMatching(/nothing was changed/i),
      });
    }
    expect(await member.put('key', 'value')).toMatchObject({ revision: 2 });
  });

  it('leaves no timer, socket or file open when it is closed', async () => {
    const dataDirectory = temporaryDirectory();
    const fixture = fileURLToPath(new URL('../../test/exit.ts', import.meta.url));
    const { stdout } = await promisify(execFile)(process.execPath, [fixture, dataDirectory], { timeout: 120_000 });
    expect(JSON.parse(stdout)).toEqual({ outcome: 'unknown', held: [], files: [] });
  });
});

describe('members in one process', () => {
  it('members elect a leader, and a write through one follower can be read through another', async () => {
    const { followers } = await startCluster();
    await followers[0].put('key', 'value');
    expect(text((await followers[1].get('key'))?.value ?? new Uint8Array(0))).toBe('value');
  });

  it('a follower rejects writes if forwarding is off, and names the leader', async () => {
    const { leader, followers } = await startCluster();
    const error = await followers[0].put('key', 'value', { forward: false }).catch((failure: unknown) => failure);
    expect(error).toBeInstanceOf(NotLeaderError);
    expect(error).toMatchObject({ code: 'NotLeader', outcome: 'notApplied', leader: { name: leader.name } });
    expect(await leader.put('key', 'value', { forward: false })).toMatchObject({ previous: null });
  });

  it('members report the leader and leadership changes', () =>
    retryOnExtraElections(1, startCluster, async ({ leader, followers }) => {
      const [follower] = followers;
      const roleEvent = once(leader.events, 'role');
      expect((await leader.transferLeadership(follower.name)).name).toBe(follower.name);
      expect(await roleEvent).toMatchObject([{ role: 'follower' }]);
      expect(follower.status().role).toBe('leader');
      await leader.put('key', 'value');
      expect(leader.leader()?.name).toBe(follower.name);
      await expect(leader.transferLeadership()).rejects.toBeInstanceOf(NotLeaderError);
      await expect(follower.transferLeadership('nobody')).rejects.toMatchObject({ code: 'UnknownMember' });
    }));

  it('members emit `applied` and `stopped` events', async () => {
    const { leader, followers } = await startCluster();
    const appliedEvents = on(followers[0].events, 'applied');
    const { revision } = await leader.put('key', 'value');
    for await (const [applied] of appliedEvents) if (applied.revision === revision) break;
    const stopped = once(leader.events, 'stopped');
    await leader.close();
    expect(await stopped).toEqual([{ error: null }]);
    expect(await leader.stopped).toBeNull();
  });

  it('a write aborted in flight has an unknown outcome; a pre-aborted write is not applied (R23)', async () => {
    const { network, leader, followers } = await startCluster();
    for (const { name } of followers) network.cut(name);
    const controller = new AbortController();
    const write = leader.put('key', 'value', { signal: controller.signal });
    controller.abort(new Error('enough'));
    await expect(write).rejects.toMatchObject({ code: 'Aborted', outcome: 'unknown', cause: { message: 'enough' } });
    await expect(leader.put('key', 'value', { timeoutMs: 5 })).rejects.toMatchObject({
      code: 'Timeout',
      outcome: 'unknown',
    });
    await expect(leader.put('key', 'value', { signal: AbortSignal.abort() })).rejects.toMatchObject({
      code: 'Aborted',
      outcome: 'notApplied',
    });
    await leader.close();
    await expect(leader.put('key', 'value')).rejects.toMatchObject({ code: 'Stopped', outcome: 'notApplied' });
  });

  it('a leadership transfer has an unknown outcome if the member stops meanwhile (R23)', async () => {
    const { network, leader, followers } = await startCluster();
    const transfer = leader.transferLeadership(followers[0].name);
    const rejectionAssertion = expect(transfer).rejects.toMatchObject({ outcome: 'unknown' });
    network.cut(leader.name);
    await leader.close({ graceful: false });
    await rejectionAssertion;
  });

  it('a timed-out read is reported as not applied', async () => {
    const { network, leader } = await startCluster();
    network.cut(leader.name);
    const read = leader.get('key', { timeoutMs: 5 });
    await expect(read).rejects.toMatchObject({
      code: 'Timeout',
      outcome: 'notApplied',
      message: expect.stringMatching(/Try again/),
    });
  });

  it('a closing leader hands over leadership, unless asked not to', () =>
    retryOnExtraElections(1, startCluster, async ({ leader, followers }) => {
      await leader.close();
      expect(leader.status().role).not.toBe('leader');
      await followers[0].put('key', 'value');
      const next = followers.find((member) => member.status().role === 'leader');
      await next?.close({ graceful: false });
      expect(next?.status().role).toBe('leader');
    }));
});

describe('a session', () => {
  it('executes an operation once, even if it is retried at another member, and returns its revision (R21)', async () => {
    const { leader, followers } = await startCluster();
    const session = await leader.session();
    await session.put('before', '');
    const { token } = session;
    const first = await session.txn({ success: [{ type: 'put', key: 'orders', value: '1' }] });
    expect(first).toMatchObject({ succeeded: true, responses: [{ type: 'put' }] });
    await leader.put('orders', '2');
    const second = await (await followers[0].session(token)).txn({
      success: [{ type: 'put', key: 'orders', value: '1' }],
    });
    expect(second).toEqual({ revision: first.revision, succeeded: true, responses: null });
    expect(text((await leader.get('orders'))?.value ?? new Uint8Array(0))).toBe('2');
  });

  it('a write whose response was lost can be retried, and takes effect once (R21)', async () => {
    const { network, leader, followers } = await startCluster();
    const [one, two] = followers;
    const session = await leader.session();
    await session.put('count', '1');
    network.cut(leader.name);
    const write = session.put('count', '2', { timeoutMs: 10 }).catch((failure: unknown) => failure);
    expect(await write).toMatchObject({ outcome: 'unknown' });
    await expect((await one.session(session.token)).put('count', '2')).resolves.toMatchObject({ succeeded: true });
    network.heal(leader.name);
    const retried = await session.put('count', '2', { retry: true });
    expect(retried).toMatchObject({ responses: null });
    expect((await two.get('count'))?.version).toBe(2);
  });

  it('a closed session is rejected by every member', async () => {
    const { leader, followers } = await startCluster();
    const session = await leader.session();
    await session.put('key', '1');
    const { token } = session;
    await session.close();
    await expect(session.put('key', '2')).rejects.toMatchObject({ code: 'SessionEnded' });
    await expect((await followers[0].session(token)).put('key', '2')).rejects.toMatchObject({ code: 'SessionEnded' });
    expect((await leader.get('key'))?.version).toBe(1);
  });

  it('a failed close can be retried', async () => {
    const member = await startTestMember({});
    const session = await member.session();
    await expect(session.close({ signal: AbortSignal.abort() })).rejects.toMatchObject({ code: 'Aborted' });
    await session.close();
    expect((await member.range({ prefix: SESSION_PREFIX })).count).toBe(0);
  });

  it('a session is not revived if its key is created again', async () => {
    const { leader } = await startCluster();
    const session = await leader.session();
    const key = `${SESSION_PREFIX}${session.token.id.split('@')[0]}`;
    const [record] = (await leader.range({ prefix: key })).kvs;
    await leader.delete(key);
    await leader.put(key, record?.value ?? '');
    await expect(session.put('key', '1')).rejects.toMatchObject({ code: 'SessionEnded' });
    expect(await leader.get('key')).toBeNull();
  });

  it('a write with an outdated session token is rejected', async () => {
    const { leader, followers } = await startCluster();
    const session = await leader.session();
    await session.put('key', '1');
    const { token } = session;
    await session.put('key', '2');
    await session.put('key', '3');
    await expect((await followers[0].session(token)).put('key', '4')).rejects.toMatchObject({
      code: 'SessionMisused',
      outcome: 'unknown',
    });
  });

  it('does not mistake a different operation with the same token for a retry (R21)', async () => {
    const { leader, followers } = await startCluster();
    const session = await leader.session();
    const { token } = session;
    await session.put('key', '1');
    const conflictingPut = (await followers[0].session(token)).put('other', '2');
    await expect(conflictingPut).rejects.toMatchObject({ code: 'SessionMisused', outcome: 'notApplied' });
    expect(await leader.get('other')).toBeNull();
  });

  it('reports an unknown outcome if the retry of a timed-out operation fails too (R23)', async () => {
    const { network, leader } = await startCluster();
    const session = await leader.session();
    network.cut(leader.name);
    await expect(session.put('key', '1', { timeoutMs: 10 })).rejects.toMatchObject({ outcome: 'unknown' });
    const retryOptions = { retry: true, signal: AbortSignal.abort() };
    await expect(session.put('key', '1', retryOptions)).rejects.toMatchObject({ code: 'Aborted', outcome: 'unknown' });
    await leader.close();
    await expect(session.put('key', '1', { retry: true })).rejects.toMatchObject({ outcome: 'unknown' });
  });
});
