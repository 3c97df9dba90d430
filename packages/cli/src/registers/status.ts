import type { RegistersStatus } from '@polder/server';
import { createMemberClient } from '../cluster/clients.ts';
import type { LocatedCluster } from '../cluster/locate.ts';
import { probeMembers } from '../cluster/probe.ts';
import { formatTable } from '../terminal.ts';

export interface RegistersRow {
  readonly name: string;
  /** The status of the member's registers, or null if the member did not respond. */
  readonly status: RegistersStatus | null;
  /** The number of writes that other members have and this one lacks, or null if it did not respond. */
  readonly behind: number | null;
}

export async function fetchRegistersRows(cluster: LocatedCluster) {
  const { responses, timeoutReason } = await probeMembers(cluster, fetchRegisterStatus, {
    isSufficient: (statuses) => statuses.filter((status) => status !== null).length * 2 >= statuses.length,
  });
  const rows = withLag(cluster.members.map(({ name }, index) => ({ name, status: responses[index] ?? null })));
  return { rows, timeoutReason };
}

export function withLag(rows: readonly Omit<RegistersRow, 'behind'>[]): RegistersRow[] {
  const maxCounts = new Map<string, number>();
  for (const { status } of rows) {
    for (const [origin, count] of Object.entries(status?.vector ?? {})) {
      maxCounts.set(origin, Math.max(count, maxCounts.get(origin) ?? 0));
    }
  }
  return rows.map(({ name, status }) => {
    if (status === null) return { name, status, behind: null };
    const missing = [...maxCounts].map(([origin, count]) => count - (status.vector[origin] ?? 0));
    return { name, status, behind: missing.reduce((sum, count) => sum + count, 0) };
  });
}

export function formatRegistersTable(rows: readonly RegistersRow[]): string {
  const headers = ['MEMBER', 'STATE', 'RECORDS', 'BEHIND', 'BACKLOG', 'STALENESS', 'CLOCK', 'AWAY', 'VECTOR'];
  const cells = rows.map(({ name, status, behind }) => {
    if (status === null) return [name, 'no answer', '-', '-', '-', '-', '-', '-', '-'];
    const { state, records, hintBacklog, stalenessMs, clock, peers, vector } = status;
    const unreachablePeers = peers.filter((peer) => peer.away).map((peer) => peer.name);
    const counts = Object.entries(vector).map(([origin, count]) => `${origin}:${count}`);
    const staleness = stalenessMs === null ? 'unknown' : `${stalenessMs} ms`;
    return [
      name,
      state,
      String(records),
      String(behind),
      String(hintBacklog),
      staleness,
      isWrong(clock) ? clock : 'ok',
      unreachablePeers.join(',') || '-',
      counts.join(' '),
    ];
  });
  return formatTable(headers, cells);
}

/** Returns a sentence for each problem that needs the operator. */
export function listProblems({ name, status }: RegistersRow): string[] {
  if (status === null) return [];
  if (status.failure) return [`The registers of ${name} have failed: ${status.failure}`];
  const { notReady, whyFull, clock, isLogSuspect } = status;
  const suspectAdvice = 'Start all members. If one is lost for good, restart this one once with --trust-log';
  return [
    ...(notReady ? [`${name} is not ready: ${notReady}.`] : []),
    ...(whyFull ? [`The registers of ${name} are full: ${whyFull}`] : []),
    ...(isWrong(clock) ? [`The clock of ${name} is ${clock}. Set it.`] : []),
    ...(isLogSuspect ? [`${name} has a damaged log, and counts in no majority yet. ${suspectAdvice}.`] : []),
  ];
}

function isWrong(clock: RegistersStatus['clock']): boolean {
  return clock === 'ahead' || clock === 'behind';
}

async function fetchRegisterStatus(url: string, signal: AbortSignal): Promise<RegistersStatus | null> {
  try {
    const response = await createMemberClient(url).fetch('/polder/registers/status', { signal });
    return response.ok ? ((await response.json()) as RegistersStatus) : null;
  } catch {
    return null;
  }
}
