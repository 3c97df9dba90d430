/** Lists the members of a cluster, and queries their status. */

import { once } from 'node:events';
import {
  MemberListRequest,
  MemberListResponse,
  StatusRequest,
  StatusResponse,
} from '../../generated/etcdserverpb/rpc.ts';
import type { ClusterMember, MemberStatus, RequestOptions } from '../../store/types.ts';
import { toTimeoutMs } from '../../support/duration.ts';
import { ClientError } from '../../support/error.ts';
import { LinkedController } from '../../support/linked-controller.ts';
import { checkOptions } from '../../support/options.ts';
import { abortError, type RequestSender } from '../remote/calls.ts';
import type { Failover } from './failover.ts';
import type { MemberConnection } from './member-connection.ts';

const STATUS_TIMEOUT_MS = 2_000;

export async function listMembers(
  sender: RequestSender,
  options: RequestOptions = {},
): Promise<readonly ClusterMember[]> {
  checkOptions('members', options, ['signal', 'timeout']);
  const request = MemberListRequest.encode({ linearizable: true }).finish();
  const response = await sender.call('read', '/etcdserverpb.Cluster/MemberList', request, options);
  return MemberListResponse.decode(response).members.map(({ ID: id, name, clientURLs: addresses, isLearner }) => {
    return { id, name, addresses, isLearner };
  });
}

export async function fetchMemberStatuses(
  failover: Failover,
  options: RequestOptions = {},
): Promise<readonly MemberStatus[]> {
  checkOptions('status', options, ['signal', 'timeout']);
  const { timeout, signal } = options;
  const timeoutMs = timeout === undefined ? undefined : toTimeoutMs(timeout, 'The option timeout');
  const deadline = new LinkedController(signal);
  const timer = timeoutMs === undefined ? undefined : setTimeout(() => deadline.abort(), timeoutMs);
  try {
    const request = StatusRequest.encode({}).finish();
    const limits = { timeoutMs: timeoutMs ?? STATUS_TIMEOUT_MS, signal: deadline.signal };
    const query = async (connection: MemberConnection) =>
      StatusResponse.decode(await connection.call('/etcdserverpb.Maintenance/Status', request, limits, true));
    // A connection attempt cannot be aborted, but it has a time limit of its own.
    const ended = once(deadline.signal, 'abort').then(
      () => new ClientError('Timeout', 'notApplied', `it did not answer within ${timeoutMs} ms`),
    );
    const outcomes = deadline.signal.aborted ? [] : failover.queryEachMember(query);
    const statuses = await Promise.all(
      outcomes.map(async ([endpoint, outcome]) => toStatus(endpoint, await Promise.race([ended, outcome]))),
    );
    if (signal?.aborted === true) throw abortError(signal, 'notApplied');
    return statuses;
  } finally {
    clearTimeout(timer);
    deadline.release();
  }
}

function toStatus(endpoint: string, response: StatusResponse | ClientError): MemberStatus {
  if (response instanceof ClientError) return { endpoint, problem: response.message };
  const { header, version, leader, dbSize, isLearner } = response;
  const id = header?.memberId ?? 0n;
  const isLeader = leader !== 0n && id === leader;
  return {
    endpoint,
    id,
    version,
    isLeader,
    isLearner,
    storedBytes: Number(dbSize),
    revision: Number(header?.revision),
  };
}
