/**
 * Sends lease, membership and maintenance requests, mostly invalid ones, to an etcd-compatible server, and returns a
 * transcript with one line per response, for comparison with a real etcd.
 */
import * as rpc from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcClient } from '@polder/client/internal/grpc/client';
import { GrpcError } from '@polder/client/internal/grpc/status';
import { utf8 } from '@polder/core/internal';
import { freePort } from '@polder/test-support/ports';

const TIMEOUT_MS = 30_000;
const EMPTY_BYTES = new Uint8Array(0);
const UNKNOWN_ID = 5n;
const LEASE_ID = 7n;
const MAX_TTL = 9_000_000_000n;

/** Sends a request and records its response under `label`. */
type Probe = <Request extends object>(
  label: string,
  path: string,
  requestCodec: rpc.MessageFns<Request>,
  fields?: object,
  formatResponse?: (response: Uint8Array) => unknown,
) => Promise<Uint8Array>;

/** Sends all requests, and returns the recorded lines. The server must be the only member of a new cluster. */
export async function recordOperationsTranscript(host: string, port: number): Promise<string[]> {
  const client = await GrpcClient.connect(host, port, TIMEOUT_MS);
  const transcript: string[] = [];
  const probe: Probe = async (label, path, requestCodec, fields = {}, formatResponse = () => 'done') => {
    const message = requestCodec.encode({ ...requestCodec.decode(EMPTY_BYTES), ...fields }).finish();
    try {
      const response = await client.call(`/etcdserverpb.${path}`, message, { timeoutMs: TIMEOUT_MS, metadata: {} });
      transcript.push(`${label}: ${String(formatResponse(response))}`);
      return response;
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      transcript.push(`${label}: ${error.code} ${error.message}`);
      return EMPTY_BYTES;
    }
  };
  try {
    await probeLeases(probe);
    await probeMaintenance(probe);
    await probeMembers(probe);
    return transcript;
  } finally {
    await client.close();
  }
}

async function probeLeases(probe: Probe): Promise<void> {
  const grant = (label: string, fields: object): Promise<Uint8Array> =>
    probe(label, 'Lease/LeaseGrant', rpc.LeaseGrantRequest, fields);
  await grant('a lease without a TTL', { ID: 1n });
  await grant('a lease with a negative TTL', { ID: 2n, TTL: -5n });
  await grant('a lease with the maximum TTL', { ID: 3n, TTL: MAX_TTL });
  await grant('a lease with too large a TTL', { ID: 4n, TTL: MAX_TTL + 1n });
  await grant('a lease with a negative id', { ID: -1n, TTL: 60n });
  await grant('a lease', { ID: LEASE_ID, TTL: 60n });
  await grant('the same lease again', { ID: LEASE_ID, TTL: 60n });
  for (const [label, ID] of [
    ['an unknown lease', UNKNOWN_ID],
    ['lease 0', 0n],
  ]) {
    await probe(`revoke ${label}`, 'Lease/LeaseRevoke', rpc.LeaseRevokeRequest, { ID });
    await probe(
      `TTL of ${label}`,
      'Lease/LeaseTimeToLive',
      rpc.LeaseTimeToLiveRequest,
      { ID, keys: true },
      (response) => rpc.LeaseTimeToLiveResponse.decode(response).TTL,
    );
    await probe(
      `renew ${label}`,
      'Lease/LeaseKeepAlive',
      rpc.LeaseKeepAliveRequest,
      { ID },
      (response) => rpc.LeaseKeepAliveResponse.decode(response).TTL,
    );
    await probe(`put with ${label}`, 'KV/Put', rpc.PutRequest, { key: utf8('k'), lease: ID });
  }
}

async function probeMaintenance(probe: Probe): Promise<void> {
  const probeHash = (revision: bigint): Promise<Uint8Array> =>
    probe(`hash at ${revision}`, 'Maintenance/HashKV', rpc.HashKVRequest, { revision }, (response) => {
      const { header, compactRevision } = rpc.HashKVResponse.decode(response);
      return `at ${header?.revision}, compacted ${compactRevision}`;
    });
  for (const value of ['1', '2', '3', '4']) {
    await probe('put', 'KV/Put', rpc.PutRequest, { key: utf8('k'), value: utf8(value) });
  }
  await probeHash(1n);
  await probe('compact', 'KV/Compact', rpc.CompactionRequest, { revision: 4n, physical: true });
  await probe('compact again', 'KV/Compact', rpc.CompactionRequest, { revision: 4n });
  await probe('compact to a future revision', 'KV/Compact', rpc.CompactionRequest, { revision: 99n });
  for (const revision of [-1n, 0n, 3n, 4n, 5n, 99n]) await probeHash(revision);
  const probeAlarm = (label: string, fields: object): Promise<Uint8Array> =>
    probe(label, 'Maintenance/Alarm', rpc.AlarmRequest, fields, (response) => {
      const { alarms } = rpc.AlarmResponse.decode(response);
      return `${alarms.length} alarms`;
    });
  await probeAlarm('alarms', {});
  await probeAlarm('disarm an alarm that nobody raised', { action: 2, memberID: UNKNOWN_ID, alarm: 1 });
  await probeAlarm('raise an alarm', { action: 1, memberID: UNKNOWN_ID, alarm: 1 });
  await probe('put during a NOSPACE alarm', 'KV/Put', rpc.PutRequest, { key: utf8('k') });
  await probe('grant a lease during a NOSPACE alarm', 'Lease/LeaseGrant', rpc.LeaseGrantRequest, { TTL: 60n });
  await probeAlarm('disarm the alarm', { action: 2, memberID: UNKNOWN_ID, alarm: 1 });
}

async function probeMembers(probe: Probe): Promise<void> {
  const list = rpc.MemberListResponse.decode(
    await probe('members', 'Cluster/MemberList', rpc.MemberListRequest, { linearizable: true }),
  );
  const ownId = list.members[0]?.ID ?? 0n;
  const usedUrls = list.members.flatMap(({ peerURLs }) => peerURLs);
  const moveLeaderTo = (label: string, targetID: bigint): Promise<Uint8Array> =>
    probe(`make ${label} the leader`, 'Maintenance/MoveLeader', rpc.MoveLeaderRequest, { targetID });
  await moveLeaderTo('the leader', ownId);
  await moveLeaderTo('an unknown member', UNKNOWN_ID);
  await moveLeaderTo('nobody', 0n);
  const unusedUrl = `http://127.0.0.1:${await freePort()}`;
  for (const [label, peerURLs] of [
    ['no URL', []],
    ['a word as URL', ['word']],
    ['a URL without a port', ['http://127.0.0.1']],
    ['a URL with a path', [`${unusedUrl}/path`]],
    ['another scheme', ['ftp://127.0.0.1:1']],
    ['the URL of another member', usedUrls],
  ] as const) {
    await probe(`add a member with ${label}`, 'Cluster/MemberAdd', rpc.MemberAddRequest, { peerURLs });
  }
  await probe('move an unknown member', 'Cluster/MemberUpdate', rpc.MemberUpdateRequest, {
    ID: UNKNOWN_ID,
    peerURLs: [unusedUrl],
  });
  const promote = (label: string, ID: bigint): Promise<Uint8Array> =>
    probe(`promote ${label}`, 'Cluster/MemberPromote', rpc.MemberPromoteRequest, { ID });
  const remove = (label: string, ID: bigint): Promise<Uint8Array> =>
    probe(`remove ${label}`, 'Cluster/MemberRemove', rpc.MemberRemoveRequest, { ID });
  await promote('a voter', ownId);
  await promote('an unknown member', UNKNOWN_ID);
  await remove('an unknown member', UNKNOWN_ID);
  await remove('the only member', ownId);
  const addResponse = rpc.MemberAddResponse.decode(
    await probe('add a learner', 'Cluster/MemberAdd', rpc.MemberAddRequest, { peerURLs: [unusedUrl], isLearner: true }),
  );
  const learnerId = addResponse.member?.ID ?? 0n;
  await promote('a learner that has not started', learnerId);
  await moveLeaderTo('a learner', learnerId);
  await remove('the only voter', ownId);
  await remove('the learner', learnerId);
  await remove('the learner again', learnerId);
  await promote('a removed member', learnerId);
}
