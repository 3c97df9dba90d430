/** Lists the members of a cluster, and queries their status. */

import {
  MemberListRequest,
  MemberListResponse,
  StatusRequest,
  StatusResponse,
} from '../../generated/etcdserverpb/rpc.ts';
import type { ClusterMember, MemberStatus, RequestOptions } from '../../store/types.ts';
import { ClientError } from '../../support/error.ts';
import { checkOptions } from '../../support/options.ts';
import type { RequestSender } from '../remote/calls.ts';
import type { Failover } from './failover.ts';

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

export async function fetchMemberStatuses(failover: Failover): Promise<readonly MemberStatus[]> {
  const request = StatusRequest.encode({}).finish();
  const responses = await failover.queryEachMember(async (connection) => {
    const limits = { timeoutMs: STATUS_TIMEOUT_MS };
    return StatusResponse.decode(await connection.call('/etcdserverpb.Maintenance/Status', request, limits, true));
  });
  return [...responses].map(([endpoint, response]): MemberStatus => {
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
  });
}
