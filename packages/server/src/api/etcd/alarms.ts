/** Serves etcd's Maintenance.Alarm RPC. `AlarmTracker` tracks which alarms are active. */

import {
  AlarmRequest_AlarmAction as AlarmAction,
  AlarmRequest,
  AlarmResponse,
  AlarmType,
} from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import { AUTHENTICATED_PROBE, ROOT_PROBE } from '@polder/core/kv/internal';
import type { Alarms, Store } from '../../store/store.ts';
import type { GrpcMethod } from '../grpc/server.ts';
import { checkPermission } from './errors.ts';
import { responseHeader, unary } from './method.ts';

export function alarmMethod(store: Store): [string, GrpcMethod] {
  return unary('/etcdserverpb.Maintenance/Alarm', AlarmRequest, AlarmResponse, async (request, signal) => {
    const alarms = await handleAlarmRequest(store, request, signal);
    return { header: responseHeader(store, store.status().revision), alarms };
  });
}

interface Alarm {
  readonly memberID: bigint;
  readonly alarm: AlarmType;
}

/** Returns the alarms that the request listed, raised or disarmed. */
async function handleAlarmRequest(
  store: Store,
  { action, memberID, alarm }: AlarmRequest,
  signal: AbortSignal,
): Promise<Alarm[]> {
  checkPermission(store, action === AlarmAction.GET ? AUTHENTICATED_PROBE : ROOT_PROBE);
  // As in etcd, the response lists the alarms of all members, even if the request names a member.
  if (action === AlarmAction.GET)
    return listAlarms(store).filter((each) => alarm === AlarmType.NONE || alarm === each.alarm);
  if (action !== AlarmAction.ACTIVATE && action !== AlarmAction.DEACTIVATE) return [];
  const alarmSet = alarmSetsByType(store).get(alarm);
  if (alarmSet === undefined && action === AlarmAction.ACTIVATE) {
    throw new GrpcError(GrpcCode.unimplemented, 'only the alarms NOSPACE and CORRUPT can be raised');
  }
  // Require a quorum: an isolated member could neither stop nor resume the cluster's writes.
  await store.readBarrier({ signal });
  if (action === AlarmAction.DEACTIVATE) return alarmSet?.disarm(memberID) === true ? [{ memberID, alarm }] : [];
  alarmSet?.raise(memberID);
  return [{ memberID, alarm }];
}

function alarmSetsByType({ alarms }: Store): Map<AlarmType, Omit<Alarms, 'corruption'>> {
  return new Map<AlarmType, Omit<Alarms, 'corruption'>>([
    [AlarmType.NOSPACE, alarms],
    [AlarmType.CORRUPT, alarms.corruption],
  ]);
}

function listAlarms(store: Store): Alarm[] {
  return [...alarmSetsByType(store)].flatMap(([alarm, alarmSet]) =>
    alarmSet.list().map((memberID) => ({ memberID, alarm })),
  );
}

/** Returns the errors for a member's status, worded as in etcd. */
export function listStatusErrors(store: Store): string[] {
  const { leader, catchUp } = store.status();
  const errors = leader === 0 ? ['etcdserver: no leader'] : [];
  if (catchUp !== 'done')
    errors.push('this member has just started, and may be missing writes made since it last stopped');
  // As in etcd, a member ID of 0 is omitted.
  const formatAlarm = ({ memberID, alarm }: Alarm): string =>
    `${memberID === 0n ? '' : `memberID:${memberID} `}alarm:${alarm === AlarmType.NOSPACE ? 'NOSPACE' : 'CORRUPT'} `;
  return [...errors, ...listAlarms(store).map(formatAlarm)];
}
