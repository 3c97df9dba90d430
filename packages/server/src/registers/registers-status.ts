import type { ClockState, HostStatus } from '@polder/core/registers';
import type { MemberAddresses } from '../base/member-addresses.ts';
import type { RegistersService } from './registers-service.ts';

export interface RegistersStatus {
  readonly state: 'opening' | 'joining' | 'ready' | 'failed' | 'stopped';
  /** Why the registers have failed, or null. */
  readonly failure: string | null;
  /** Why clients should use another member, as in `/readyz/registers`, or null. */
  readonly notReady: string | null;
  /** Why values are rejected with `NoSpace`, or null. Reads and deletions still work. */
  readonly whyFull?: string | null;
  /** Whether this member's wall clock is right, by the other members' clocks or else by its own log. */
  readonly clock: ClockState;
  /** Whether a damaged tail of the log was truncated, so that this member must fetch from all others before it votes. */
  readonly isLogSuspect: boolean;
  readonly records: number;
  /** Number of keys with a tombstone. */
  readonly tombstones: number;
  /** Size of all keys, values and tombstones, which counts towards the quota. */
  readonly liveBytes: number;
  /** `away` means that the peer is suspected to be down: it has answered nothing for at least three seconds. */
  readonly peers: readonly { readonly name: string; readonly id: number; readonly away: boolean }[];
  /** Number of writes that this member has from each origin (a writer, written as `memberId#dataDirectoryId`). */
  readonly vector: Readonly<Record<string, number>>;
  /** Number of writes kept for hinted handoff to members that have not acknowledged them. */
  readonly hintBacklog: number;
  /** Number of versions that wait for their causal dependencies. */
  readonly uncovered: number;
  /** Number of requests in flight. */
  readonly underway: number;
  /** Number of versions that arrived after a newer version of the same key. */
  readonly superseded: number;
  /** Number of tombstones that were garbage-collected. */
  readonly collected: number;
  /** This member has seen every durable write older than this many milliseconds. Null if no such bound is known. */
  readonly stalenessMs: number | null;
  readonly malformedFrames: number;
  /** Size of the registers' log on disk. */
  readonly logBytes: number;
  /** Counters since this member started; empty if the registers could not be opened. */
  readonly counters: Partial<HostStatus['counters']>;
}

const EMPTY_STATISTICS = {
  clock: 'trusted' as const,
  isLogSuspect: false,
  records: 0,
  tombstones: 0,
  vector: {},
  hintBacklog: 0,
  uncovered: 0,
  underway: 0,
  superseded: 0,
  collected: 0,
  stalenessMs: null,
  malformedFrames: 0,
  counters: {},
};

export function buildRegistersStatus(
  service: RegistersService,
  addressesOf: (id: number) => MemberAddresses | null,
  self: number,
): RegistersStatus {
  const { failure, sizeBytes: logBytes } = service;
  const status = service.status();
  const state = failure !== null ? 'failed' : status === null ? 'opening' : toState(status);
  const others = status?.membership.members.filter((id) => id !== self) ?? [];
  const peers = others.map((id) => {
    return { name: addressesOf(id)?.name ?? `member ${id}`, id, away: status?.away.includes(id) ?? false };
  });
  return {
    state,
    failure: failure?.message ?? null,
    notReady: service.whyNotReady(status),
    whyFull: service.whyFull(),
    peers,
    logBytes,
    liveBytes: service.usage.liveBytes,
    ...(status === null ? EMPTY_STATISTICS : toStatistics(status)),
  };
}

function toState({ phase, joined }: HostStatus): RegistersStatus['state'] {
  return phase === 'running' ? (joined ? 'ready' : 'joining') : phase;
}

function toStatistics(
  status: HostStatus,
): Omit<RegistersStatus, 'state' | 'failure' | 'notReady' | 'whyFull' | 'peers' | 'logBytes' | 'liveBytes'> {
  const { records, vector, hintBacklog, uncovered, underway, superseded, collected, stalenessMs } = status;
  return {
    clock: status.clock,
    isLogSuspect: status.isLogSuspect,
    records,
    tombstones: status.tombstones,
    vector: Object.fromEntries(vector.entries()),
    hintBacklog,
    uncovered,
    underway,
    superseded,
    collected,
    stalenessMs,
    malformedFrames: status.malformedFrames,
    counters: status.counters,
  };
}
