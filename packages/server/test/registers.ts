/** Starts members for tests of the registers. */
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { type ClusterLayout, startCluster, startTrackedMember } from '@polder/test-support/in-process-cluster';
import { waitFor } from '@polder/test-support/waiting';
import type { Member, MemberAddresses, MemberEnvironment, MemberOptions } from '../src/index.ts';

/** A long proposal timeout, because an election may happen at any time. */
const TIMING = { proposalTimeoutUs: 30_000_000 };
const RETRYABLE_STARTUP_CODES = ['NotJoined', 'NoMajority', 'TimedOut'];

/** Starts one member with fault injection enabled. Its data directory is `directory/name`. */
export function startRegistersMember(
  directory: string,
  members: readonly MemberAddresses[],
  name: string,
  options: Partial<MemberOptions> = {},
  environment: MemberEnvironment = {},
): Promise<Member> {
  const dataDirectory = join(directory, name);
  return startTrackedMember({ dataDirectory, breakable: true, timing: TIMING, ...options, name, members }, environment);
}

/**
 * Starts three members and waits until each can serve reads at the `strong` consistency level. With `tcp` they use
 * sockets and files, and allow fault injection.
 */
export async function startRegistersCluster(
  transport: 'tcp' | 'memory',
  options: Partial<MemberOptions> = {},
): Promise<readonly [Member, Member, Member]> {
  const layout: ClusterLayout & Partial<MemberOptions> =
    transport === 'tcp' ? { transport, directory: temporaryDirectory(), breakable: true } : {};
  return (await startCluster({ ...layout, timing: TIMING, ...options }, waitUntilJoined)).members;
}

/**
 * Waits until the member can read its registers at the `strong` level. In a new cluster, it must first hear from all
 * members.
 */
function waitUntilJoined({ name, registers }: Member): Promise<unknown> {
  return waitFor(`the registers of ${name} to join`, () =>
    registers.read('anything', { level: 'strong', timeoutMs: 2_000 }).catch((error: { code: string }) => {
      if (RETRYABLE_STARTUP_CODES.includes(error.code)) return null;
      throw error;
    }),
  );
}
