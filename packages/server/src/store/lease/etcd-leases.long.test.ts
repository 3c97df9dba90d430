/** Checks that Polder's Lease service behaves like that of etcd 3.4.23, using etcd's own clients. */
import { connect } from 'node:http2';
import { GrpcClient } from '@polder/client/internal/grpc/client';
import { FrameReader, frameMessage } from '@polder/client/internal/grpc/frame';
import { Etcd3 } from 'etcd3';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Member, startMember } from '../../embed/member/member.ts';
import { rpc } from '../../index.ts';

const ID = 0x694d_7a5f_1c3b_2a04n;
const timeoutMs = 10_000;

let member: Member;
let client: GrpcClient;

beforeAll(async () => {
  // The same timing as etcd's, because the minimum TTL depends on it.
  const timing = { electionTimeoutUs: 1_000_000, electionSpreadUs: 0 };
  member = await startMember({ name: 'a', members: [{ name: 'a', id: 1, clientPort: 0 }], timing });
  client = await GrpcClient.connect('127.0.0.1', getClientPort(member), timeoutMs);
});

afterAll(async () => {
  await client.close();
  await member.close();
});

function getClientPort({ clientUrl }: Member): number {
  return Number(new URL(clientUrl ?? '').port);
}

function call(method: string, message: Uint8Array): Promise<Uint8Array> {
  return client.call(`/etcdserverpb.Lease/${method}`, message, { timeoutMs });
}

async function grant(TTL: bigint, id = 0n): Promise<rpc.LeaseGrantResponse> {
  const request = rpc.LeaseGrantRequest.encode({ TTL, ID: id }).finish();
  return rpc.LeaseGrantResponse.decode(await call('LeaseGrant', request));
}

async function revoke(id: bigint): Promise<rpc.LeaseRevokeResponse> {
  const request = rpc.LeaseRevokeRequest.encode({ ID: id }).finish();
  return rpc.LeaseRevokeResponse.decode(await call('LeaseRevoke', request));
}

async function keepAlive(id: bigint): Promise<rpc.LeaseKeepAliveResponse> {
  const request = rpc.LeaseKeepAliveRequest.encode({ ID: id }).finish();
  return rpc.LeaseKeepAliveResponse.decode(await call('LeaseKeepAlive', request));
}

async function timeToLive(id: bigint, includeKeys = false): Promise<rpc.LeaseTimeToLiveResponse> {
  const request = rpc.LeaseTimeToLiveRequest.encode({ ID: id, keys: includeKeys }).finish();
  return rpc.LeaseTimeToLiveResponse.decode(await call('LeaseTimeToLive', request));
}

describe('etcd’s Lease service', () => {
  it('grants, renews, queries, lists and revokes a lease with an id beyond 2^53', async () => {
    expect(await grant(100n, ID)).toMatchObject({ ID, TTL: 100n, error: '' });
    await member.put('attached', '', { lease: { id: ID } });
    expect(await keepAlive(ID)).toMatchObject({ ID, TTL: 100n });
    const leaseInfo = await timeToLive(ID, true);
    expect(leaseInfo).toMatchObject({ ID, grantedTTL: 100n });
    expect([99n, 100n]).toContain(leaseInfo.TTL);
    expect(leaseInfo.keys.map((key) => new TextDecoder().decode(key))).toEqual(['attached']);
    expect((await timeToLive(ID)).keys).toEqual([]);
    const listResponse = rpc.LeaseLeasesResponse.decode(await call('LeaseLeases', new Uint8Array(0)));
    expect(listResponse.leases).toEqual([{ ID }]);
    const { revision } = member.status();
    expect((await revoke(ID)).header?.revision).toBe(BigInt(revision) + 1n);
    expect(await member.get('attached')).toBeNull();
  });

  it('chooses an id if none is given, and grants a TTL of at least two seconds', async () => {
    const lease = await grant(1n);
    expect(lease.TTL).toBe(2n);
    expect(lease.ID > 0n).toBe(true);
    await revoke(lease.ID);
  });

  it('rejects with etcd’s codes and messages', async () => {
    await grant(100n, ID);
    await expect(grant(100n, ID)).rejects.toMatchObject({ code: 9, message: 'etcdserver: lease already exists' });
    await expect(grant(9_000_000_001n)).rejects.toMatchObject({ code: 11, message: 'etcdserver: too large lease TTL' });
    await revoke(ID);
    await expect(revoke(ID)).rejects.toMatchObject({ code: 5, message: 'etcdserver: requested lease not found' });
  });

  it('a missing lease is not an error: a keep-alive returns TTL 0, and a TTL query returns -1', async () => {
    expect(await keepAlive(ID)).toMatchObject({ ID, TTL: 0n });
    expect(await timeToLive(ID, true)).toMatchObject({ ID, TTL: -1n, grantedTTL: 0n, keys: [] });
  });

  it('renews any number of leases on one stream, without failing the stream', async () => {
    const session = connect(member.clientUrl ?? '');
    const headers = { ':method': 'POST', ':path': '/etcdserverpb.Lease/LeaseKeepAlive', te: 'trailers' };
    const stream = session.request({ ...headers, 'content-type': 'application/grpc' });
    const request = frameMessage(rpc.LeaseKeepAliveRequest.encode({ ID }).finish());
    const count = 15_000;
    stream.end(Buffer.concat(Array.from({ length: count }, () => request)));
    let status: unknown;
    stream.on('trailers', (trailers) => {
      status = trailers['grpc-status'];
    });
    let responseCount = 0;
    const frameReader = new FrameReader(1_000);
    for await (const chunk of stream as AsyncIterable<Uint8Array>) responseCount += [...frameReader.push(chunk)].length;
    expect([responseCount, status]).toEqual([count, '0']);
    session.close();
  });

  it('supports the lease class of the etcd3 client', async () => {
    const etcd = new Etcd3({ hosts: `127.0.0.1:${getClientPort(member)}` });
    try {
      const lease = etcd.lease(2);
      await lease.put('by etcd3').value('here');
      const [pair] = (await member.range({ prefix: 'by etcd3' })).kvs;
      expect(BigInt.asUintN(64, pair?.lease ?? 0n).toString()).toBe(String(await lease.grant()));
      await lease.keepaliveOnce();
      await lease.revoke();
      expect(await member.get('by etcd3')).toBeNull();
    } finally {
      etcd.close();
    }
  });
});
