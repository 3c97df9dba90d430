import { type DriverStatus, protocolOf } from '@polder/core';
import { MemberEventLog } from '../causality/member-event-log.ts';
import type { ClusterMembers } from './membership/cluster-members.ts';
import type { HostOptions } from './options.ts';

/** Returns the member's event log, or null if the options do not enable it. */
export function newEventLog(
  { consensus, eventLog, self, logger }: HostOptions,
  members: ClusterMembers,
  status: () => DriverStatus,
): MemberEventLog | null {
  if (eventLog === undefined) return null;
  const nameOf = (id: number): string => members.byId(id)?.name ?? `member ${id}`;
  return new MemberEventLog({
    ...eventLog,
    member: self.name,
    protocol: protocolOf(consensus),
    nameOf,
    status,
    logger,
  });
}
