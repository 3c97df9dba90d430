/** Lists the members of a cluster, and queries their status. */

import {
  MemberListRequest,
  MemberListResponse,
  StatusRequest,
  StatusResponse,
} from '../../generated/etcdserverpb/rpc.ts';
import type { ClusterMember, MemberStatus, RequestOptions } from '../../store/types.ts';
import { systemClock } from '../../support/clock.ts';
import { unlessAborted, withDeadline } from '../../support/deadline.ts';
import { MAX_TIMER_MS, toTimeoutMs } from '../../support/duration.ts';
import { ClientError } from '../../support/error.ts';
import { checkOptions } from '../../support/options.ts';
import { makePrintable } from '../../support/printing.ts';
import { abortError, type RequestSender } from '../remote/calls.ts';
import type { Failover } from './failover.ts';
import type { MemberCallOptions, MemberConnection } from './member-connection.ts';

const STATUS_TIMEOUT_MS = 2_000;

export async function listMembers(
  sender: RequestSender,
  options: RequestOptions = {},
): Promise<readonly ClusterMember[]> {
  checkOptions('members', options, ['signal', 'timeout']);
  const request = MemberListRequest.encode({ linearizable: true }).finish();
  const response = await sender.call('read', '/etcdserverpb.Cluster/MemberList', request, options);
  return MemberListResponse.decode(response).members.map(({ ID: id, name, clientURLs: addresses, isLearner }) => {
    return makePrintable({ id, name, addresses, isLearner });
  });
}

export async function fetchMemberStatuses(
  failover: Failover,
  options: RequestOptions = {},
): Promise<readonly MemberStatus[]> {
  checkOptions('status', options, ['signal', 'timeout']);
  const { timeout, signal } = options;
  const timeoutMs = timeout === undefined ? null : toTimeoutMs(timeout, 'The option timeout');
  const statuses = await withDeadline({ clock: systemClock }, { signal, timeoutMs }, (deadline) => {
    // A request needs its own time limit only if there is no deadline to end it.
    const limits = { timeoutMs: timeoutMs === null ? STATUS_TIMEOUT_MS : MAX_TIMER_MS, signal: deadline };
    const outcomes = deadline.aborted ? [] : failover.queryEachMember((connection) => queryStatus(connection, limits));
    return Promise.all(
      outcomes.map(([endpoint, outcome]) =>
        // A connection attempt cannot be aborted, but it has a time limit of its own.
        unlessAborted(outcome, deadline).then(
          (response) => toStatus(endpoint, response),
          () => ({ endpoint, problem: `it did not answer within ${timeoutMs} ms` }),
        ),
      ),
    );
  });
  if (signal?.aborted === true) throw abortError(signal, 'notApplied');
  return statuses;
}

export async function queryStatus(connection: MemberConnection, limits: MemberCallOptions): Promise<StatusResponse> {
  const request = StatusRequest.encode({}).finish();
  return StatusResponse.decode(await connection.call('/etcdserverpb.Maintenance/Status', request, limits, true));
}

export function isLeaderStatus({ header, leader }: StatusResponse): boolean {
  return leader !== 0n && header?.memberId === leader;
}

function toStatus(endpoint: string, response: StatusResponse | ClientError): MemberStatus {
  if (response instanceof ClientError) return { endpoint, problem: response.message };
  const { header, version, dbSize, isLearner } = response;
  return makePrintable({
    endpoint,
    id: header?.memberId ?? 0n,
    version,
    isLeader: isLeaderStatus(response),
    isLearner,
    storedBytes: Number(dbSize),
    revision: Number(header?.revision),
  });
}
