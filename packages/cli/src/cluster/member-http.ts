/** Polder's own HTTP routes on a member's client port: its status, and the faults on its links. */
import type { ByzantineFault } from '@polder/core/internal';
import { CommandError, ExitCode, messageOf } from '../exit-code.ts';
import { createMemberClient } from './clients.ts';
import { faultInjectionOffMessage, type LocalCluster } from './local-cluster.ts';

export const STATUS_TIMEOUT_MS = 1_000;
const HASH_TIMEOUT_MS = 30_000;
const MAX_BODY_CHARACTERS = 1_000_000;

/** The response to GET /polder/status. */
export interface MemberStatus {
  readonly name: string;
  readonly id: number;
  /** The `cluster_id` of etcd's responses, in decimal. */
  readonly clusterId: string;
  /** The cluster's random id, which it has after its first commit. A PBFT cluster of an earlier release has none. */
  readonly clusterInstance?: string;
  readonly role: string;
  readonly term: number;
  /** The leader's name or ID; null or 0 if none is known. */
  readonly leader: string | number | null;
  readonly commit: number;
  readonly applied: number;
  readonly lastIndex: number;
  readonly keys: number;
  readonly revision: number;
  readonly peersReachable: readonly string[];
  /** The peers that are reached through other members. */
  readonly peersRelayed: readonly RelayedPeer[];
  readonly faults: readonly unknown[];
  readonly pid: number;
  /** Why the member rejects writes, or null if it accepts them. */
  readonly whyNoSpace: string | null;
  readonly whyWaiting: string | null;
  readonly whySlow: string | null;
  readonly isLogSuspect: boolean;
  /** Why the CORRUPT alarm affects this member, or null if it does not. */
  readonly whyCorrupt: string | null;
  /** The error that stopped the member's registers, or null. */
  readonly registersFailure: string | null;
  /** Why the member's registers reject values, or null. */
  readonly whyRegistersFull: string | null;
  /** Whether the member's disk is stalled. */
  readonly isDiskStalled: boolean;
  /**
   * The member's progress in catching up after a restart. `alone` means that it found no quorum, so its reads may be
   * stale.
   */
  readonly catchUp: 'underWay' | 'alone' | 'done';
  /** The state-machine version that the cluster has agreed on. */
  readonly rulesVersion: number;
  /** The version of Polder that the member runs. */
  readonly release: string;
  readonly members: readonly ConfiguredMember[];
  /** How many of the voters in `members` must agree on a write. */
  readonly quorum: number;
  readonly configuration: {
    readonly index: number;
    /** Whether a change of voters is in progress. */
    readonly joint: boolean;
    /** The lowest ID that a new member may have. */
    readonly nextMember: number;
  };
}

export interface RelayedPeer {
  readonly name: string;
  readonly relays: readonly string[];
}

export interface ConfiguredMember {
  readonly id: number;
  readonly name: string;
  readonly isLearner: boolean;
  readonly peerUrl: string;
  readonly clientUrl: string;
}

/**
 * A fault to inject into a member's peer links. With `mode: 'lie'` the member becomes Byzantine, and the `lie` field
 * selects the Byzantine fault.
 */
export interface LinkFault {
  readonly peer: string;
  readonly direction: 'in' | 'out' | 'both';
  readonly mode: 'block' | 'break' | 'delay' | 'drop' | 'lie' | 'clear';
  readonly delayMs?: number;
  readonly dropRate?: number;
  readonly lie?: ByzantineFault;
}

/** Returns null if the member did not respond in time. The default limit suits polling; to ask once, use `probeMembers`. */
export async function fetchStatus(
  url: string,
  signal = AbortSignal.timeout(STATUS_TIMEOUT_MS),
  asUser = false,
): Promise<MemberStatus | null> {
  return (await requestStatus(url, signal, asUser)).status;
}

export interface StatusReply {
  readonly status: MemberStatus | null;
  /** The member's reason, if it has refused the request. */
  readonly whyRefused?: string;
  /** Why there was no response. */
  readonly whyUnreachable?: string;
}

/** Like `fetchStatus`, but also tells why there is no status. */
export async function requestStatus(url: string, signal: AbortSignal, asUser = false): Promise<StatusReply> {
  try {
    const response = await createMemberClient(url).fetch('/polder/status', { signal, asUser });
    const body = await response.text();
    if (response.ok) return { status: parseStatus(body) };
    return { status: null, whyRefused: parseRefusal(body) ?? `${response.status} ${body.trim()}` };
  } catch (error) {
    return { status: null, whyUnreachable: messageOf(error) };
  }
}

/** Returns the message of a member's error body, or undefined for any other body. */
function parseRefusal(body: string): string | undefined {
  try {
    const { message } = JSON.parse(body).error;
    return typeof message === 'string' ? message : undefined;
  } catch {
    return undefined;
  }
}

/** Makes a member read all of its data, by requesting a hash of its store. Returns whether that succeeded. */
export async function canReadAllData(url: string): Promise<boolean> {
  try {
    const request = { json: '{}', signal: AbortSignal.timeout(HASH_TIMEOUT_MS) };
    return (await createMemberClient(url).fetch('/v3/maintenance/hash', request)).ok;
  } catch {
    return false;
  }
}

/** Retries a failed status request, and returns the reason for the failure. */
export async function explainStatusFailure(url: string): Promise<string> {
  const { whyRefused, whyUnreachable } = await requestStatus(url, AbortSignal.timeout(STATUS_TIMEOUT_MS));
  return whyRefused ?? whyUnreachable ?? 'too slow';
}

export function parseStatus(body: string): MemberStatus | null {
  if (body.length > MAX_BODY_CHARACTERS) return null;
  try {
    const status = JSON.parse(body) as Partial<MemberStatus> | null;
    const isComplete =
      typeof status?.name === 'string' &&
      typeof status.role === 'string' &&
      Array.isArray(status.peersReachable) &&
      Array.isArray(status.members);
    return isComplete ? (status as MemberStatus) : null;
  } catch {
    return null;
  }
}

export function isLeader(status: MemberStatus | null): boolean {
  return status?.role === 'leader';
}

export function knowsLeader(status: MemberStatus): boolean {
  return isLeader(status) || (status.leader !== null && status.leader !== 0 && status.leader !== '');
}

/** Returns false for a process that is waiting to be added to the cluster. */
export function isMember(status: MemberStatus): boolean {
  return status.members.some(({ id }) => id === status.id);
}

export async function postLinkFaults(
  member: { readonly name: string; readonly url: string },
  faults: readonly LinkFault[],
  localCluster: LocalCluster | null,
  timeoutMs = 3_000,
): Promise<void> {
  let response: Response;
  try {
    response = await createMemberClient(member.url).fetch('/polder/links', {
      json: JSON.stringify(faults),
      signal: AbortSignal.timeout(timeoutMs),
    });
  } catch (cause) {
    throw new CommandError(ExitCode.failure, `${member.name} does not answer (${messageOf(cause)}).`, { cause });
  }
  const body = await response.text();
  if (response.ok) return;
  if (!isFaultInjectionOff(body)) {
    throw new CommandError(ExitCode.failure, `${member.name} rejected the request: ${response.status} ${body.trim()}`);
  }
  const text =
    localCluster === null
      ? `${member.name} does not allow fault injection. Start it with --breakable.`
      : faultInjectionOffMessage(localCluster);
  throw new CommandError(ExitCode.failure, text);
}

/** Whether this error body of `/polder/links` comes from a member that was started without --breakable. */
export function isFaultInjectionOff(body: string): boolean {
  try {
    return JSON.parse(body).breakable === false;
  } catch {
    return false;
  }
}
