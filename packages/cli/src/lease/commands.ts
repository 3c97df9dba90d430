import { setTimeout as sleep } from 'node:timers/promises';
import type { LocatedCluster } from '../cluster/locate.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { callCluster } from '../kv/call-cluster.ts';
import type { Terminal } from '../terminal.ts';
import { formatLeaseId } from './lease-id.ts';

export interface LeaseOptions {
  readonly json?: boolean;
  readonly timeoutMs: number;
}

const decoder = new TextDecoder();
/** The number of renewals per TTL period. */
const RENEWALS_PER_TTL = 3;
const MAX_SLEEP_MS = 2 ** 31 - 1;
const RETRY_DELAY_MS = 500;

export async function grant(cluster: LocatedCluster, ttlSeconds: number, options: LeaseOptions, terminal: Terminal) {
  const response = await callCluster(cluster, 'write', 'leaseGrant', { TTL: BigInt(ttlSeconds) }, options);
  const [id, seconds] = [formatLeaseId(response.ID), Number(response.TTL)];
  terminal.data(options.json ? JSON.stringify({ id, ttlSeconds: seconds }) : id);
  if (seconds !== ttlSeconds)
    terminal.progress(
      `The lease lasts ${seconds} s, the minimum. A shorter one could expire during a leader election.`,
    );
}

export async function revoke(cluster: LocatedCluster, id: bigint, options: LeaseOptions, terminal: Terminal) {
  await callCluster(cluster, 'write', 'leaseRevoke', { ID: id }, options);
  terminal.data(options.json ? JSON.stringify({ id: formatLeaseId(id) }) : 'OK');
}

/**
 * Renews the lease until the cluster reports that the lease is gone. Keeps retrying while there is no leader, because
 * leases do not expire without a leader.
 */
export async function keepAlive(
  cluster: LocatedCluster,
  id: bigint,
  options: LeaseOptions & { readonly once?: boolean },
  terminal: Terminal,
) {
  let ttlSeconds = await renew(cluster, id, options);
  for (;;) {
    if (ttlSeconds === 0) throw leaseNotFoundError(id);
    const text = `lives for ${ttlSeconds} s`;
    terminal.data(options.json ? JSON.stringify({ id: formatLeaseId(id), ttlSeconds }) : text);
    if (options.once === true) return;
    await sleep(Math.min((ttlSeconds * 1_000) / RENEWALS_PER_TTL, MAX_SLEEP_MS));
    ttlSeconds = await renewWithRetries(cluster, id, options, terminal);
  }
}

/**
 * Renews the lease once. The request is treated as a read, because it is idempotent and may be retried on another
 * member.
 */
async function renew(cluster: LocatedCluster, id: bigint, options: LeaseOptions): Promise<number> {
  return Number((await callCluster(cluster, 'read', 'leaseKeepAlive', { ID: id }, options)).TTL);
}

async function renewWithRetries(
  cluster: LocatedCluster,
  id: bigint,
  options: LeaseOptions,
  terminal: Terminal,
): Promise<number> {
  for (let hasReportedError = false; ; hasReportedError = true) {
    try {
      return await renew(cluster, id, options);
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      if (!hasReportedError) terminal.progress(`Retrying. ${error.message}`);
    }
    await sleep(RETRY_DELAY_MS);
  }
}

export async function list(cluster: LocatedCluster, options: LeaseOptions, terminal: Terminal) {
  const response = await callCluster(cluster, 'read', 'leaseLeases', {}, options);
  const ids = response.leases.map(({ ID }) => formatLeaseId(ID));
  if (options.json) terminal.data(JSON.stringify({ leases: ids }));
  else for (const id of ids) terminal.data(id);
}

export async function show(cluster: LocatedCluster, id: bigint, options: LeaseOptions, terminal: Terminal) {
  const response = await callCluster(cluster, 'read', 'leaseTimeToLive', { ID: id, keys: true }, options);
  if (response.TTL < 0n) throw leaseNotFoundError(id);
  const [ttlSeconds, leftSeconds] = [Number(response.grantedTTL), Number(response.TTL)];
  const keys = response.keys.map((key) => decoder.decode(key));
  if (options.json) {
    terminal.data(JSON.stringify({ id: formatLeaseId(id), ttlSeconds, leftSeconds, keys }));
    return;
  }
  terminal.data(`${leftSeconds} s left of ${ttlSeconds} s`);
  for (const key of keys) terminal.bytes(Buffer.from(`${key}\n`));
}

function leaseNotFoundError(id: bigint): CommandError {
  return new CommandError(
    ExitCode.failure,
    `Lease ${formatLeaseId(id)} does not exist. It was revoked or has expired.`,
  );
}
