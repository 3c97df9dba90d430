/** Reads keys, values and leases in pages, because a store can be larger than the browser's memory. */
import { ClientError } from '@polder/client';
import { type EtcdClient, type EtcdResponse } from '@polder/client/etcd';
import { prefixEnd } from '@polder/client/internal/operations';
import type { LiveHistory, LiveKey, LiveKeys, LiveLease, LiveLeases, LiveValue } from '@polder/lab/live-api.d.ts';
import { formatKey } from './key-text.ts';

const ROWS_PER_PAGE = 40;
/**
 * One page can need several range requests. The keys of a folder (a key prefix that ends in `/`) collapse into one row,
 * so a response may yield fewer rows than keys.
 */
const MAX_REQUESTS_PER_PAGE = 12;
const VALUES_PER_PAGE = 8;
const MAX_SHOWN_VALUE_BYTES = 8_192;
const LEASES_PER_BATCH = 20;
const KEYS_PER_SCAN = 1_000n;
const MAX_LEASE_KEYS = 5;
const SLASH = 0x2f;
const ZERO_BYTE = Buffer.of(0);
const TIMEOUT_MS = 8_000;

type KeyValue = EtcdResponse<'range'>['kvs'][number];

/**
 * Lists the keys with this prefix, starting at `from`. Keys that share their next path segment (up to a `/`) are
 * collapsed into one folder row.
 */
export async function listKeys(
  client: EtcdClient,
  prefix: Buffer,
  from: Buffer | null,
  signal: AbortSignal,
): Promise<LiveKeys> {
  const rangeEnd = Buffer.from(prefixEnd(prefix));
  const rows: LiveKey[] = [];
  let cursor = from ?? (prefix.length === 0 ? ZERO_BYTE : prefix);
  for (let reads = 0; ; reads++) {
    if (reads === MAX_REQUESTS_PER_PAGE || rows.length >= ROWS_PER_PAGE)
      return { rows, next: cursor.toString('base64url') };
    const request = { key: cursor, rangeEnd, keysOnly: true, limit: BigInt(ROWS_PER_PAGE - rows.length) };
    const response = await client.call('read', 'range', request, { signal, timeout: TIMEOUT_MS });
    let folder: Buffer | null = null;
    for (const each of response.kvs) {
      const name = Buffer.from(each.key);
      if (folder !== null && name.subarray(0, folder.length).equals(folder)) continue;
      const slash = name.indexOf(SLASH, prefix.length);
      folder = slash < 0 ? null : name.subarray(0, slash + 1);
      rows.push(toRow(folder ?? name, prefix, folder !== null, each));
      cursor = folder === null ? Buffer.concat([name, ZERO_BYTE]) : Buffer.from(prefixEnd(folder));
    }
    if (!response.more) return { rows, next: null };
  }
}

function toRow(name: Buffer, prefix: Buffer, isPrefix: boolean, { version }: KeyValue): LiveKey {
  return {
    id: name.toString('base64url'),
    text: formatKey(name),
    suffix: formatKey(name.subarray(prefix.length)),
    isPrefix,
    version: Number(version),
  };
}

/** Returns a key's past values, newest first. If `beforeRevision` is given, only older values are returned. */
export async function readHistory(
  client: EtcdClient,
  key: Buffer,
  beforeRevision: number | null,
  signal: AbortSignal,
): Promise<LiveHistory> {
  const values: LiveValue[] = [];
  let revision = beforeRevision === null ? 0 : beforeRevision - 1;
  const history = { key: formatKey(key), values };
  // In the first request, revision 0 means the current revision. Afterwards it means that there is no older value.
  while (values.length < VALUES_PER_PAGE && (revision > 0 || (values.length === 0 && beforeRevision === null))) {
    const request = { key, revision: BigInt(revision) };
    const response = await client
      .call('read', 'range', request, { signal, timeout: TIMEOUT_MS })
      .catch(ignoreCompacted);
    if (response === null) return { ...history, before: null, isCompacted: true };
    const [keyValue] = response.kvs;
    if (keyValue === undefined) return { ...history, before: null, isCompacted: false };
    values.push(toLiveValue(keyValue));
    revision = keyValue.version === 1n ? 0 : Number(keyValue.modRevision) - 1;
  }
  return { ...history, before: revision === 0 ? null : revision + 1, isCompacted: false };
}

function ignoreCompacted(error: unknown): null {
  if (error instanceof ClientError && error.code === 'Compacted') return null;
  throw error;
}

function toLiveValue({ value, modRevision, version, lease }: KeyValue): LiveValue {
  return {
    ...decodeText(value.subarray(0, MAX_SHOWN_VALUE_BYTES), value.length > MAX_SHOWN_VALUE_BYTES),
    revision: Number(modRevision),
    version: Number(version),
    sizeBytes: value.length,
    lease: lease === 0n ? null : formatLeaseId(lease),
  };
}

/** Decodes UTF-8, or else returns hex. If `isTruncated`, the last character may be incomplete. */
function decodeText(bytes: Uint8Array, isTruncated: boolean): { readonly text: string; readonly isText: boolean } {
  try {
    return {
      text: new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes, { stream: isTruncated }),
      isText: true,
    };
  } catch {
    return { text: Buffer.from(bytes).toString('hex'), isText: false };
  }
}

/** Lists the leases with a key that has this prefix, in the order of their IDs, starting at the ID `from`. */
export async function listLeases(
  client: EtcdClient,
  prefix: Buffer,
  from: string,
  signal: AbortSignal,
): Promise<LiveLeases> {
  const ids = (await listLeaseIds(client, prefix, signal))
    .filter((id) => formatLeaseId(id) >= from)
    .sort((a, b) => (formatLeaseId(a) < formatLeaseId(b) ? -1 : 1));
  const leases: LiveLease[] = [];
  for (let reads = 0; reads < MAX_REQUESTS_PER_PAGE && leases.length < LEASES_PER_BATCH && ids.length > 0; reads++) {
    const batch = await Promise.all(ids.splice(0, LEASES_PER_BATCH).map((id) => readLease(client, id, signal)));
    leases.push(...batch.filter((lease) => lease !== null));
  }
  return { leases, next: ids[0] === undefined ? null : formatLeaseId(ids[0]) };
}

/** The cluster lists its leases only for a user who may read all their keys. Keys with a prefix name their own leases. */
async function listLeaseIds(client: EtcdClient, prefix: Buffer, signal: AbortSignal): Promise<bigint[]> {
  const callOptions = { signal, timeout: TIMEOUT_MS };
  if (prefix.length === 0)
    return (await client.call('read', 'leaseLeases', {}, callOptions)).leases.map(({ ID }) => ID);
  const ids = new Set<bigint>();
  for (let key = prefix; ;) {
    const request = { key, rangeEnd: prefixEnd(prefix), keysOnly: true, limit: KEYS_PER_SCAN };
    const { kvs, more } = await client.call('read', 'range', request, callOptions);
    for (const { lease } of kvs) if (lease !== 0n) ids.add(lease);
    if (!more) return [...ids];
    key = Buffer.concat([(kvs.at(-1) as KeyValue).key, ZERO_BYTE]);
  }
}

function ignoreDenied(error: unknown): null {
  if (error instanceof ClientError && error.code === 'PermissionDenied') return null;
  throw error;
}

/** Returns null if the lease has expired since it was listed, or has a key that the user may not read. */
async function readLease(client: EtcdClient, ID: bigint, signal: AbortSignal): Promise<LiveLease | null> {
  const callOptions = { signal, timeout: TIMEOUT_MS };
  const lease = await client.call('read', 'leaseTimeToLive', { ID, keys: true }, callOptions).catch(ignoreDenied);
  if (lease === null || lease.TTL < 0n) return null;
  return {
    id: formatLeaseId(ID),
    remainingSeconds: Number(lease.TTL),
    grantedSeconds: Number(lease.grantedTTL),
    keys: lease.keys.slice(0, MAX_LEASE_KEYS).map(formatKey),
    moreKeys: Math.max(0, lease.keys.length - MAX_LEASE_KEYS),
  };
}

/** Formats a lease ID as etcdctl does. */
function formatLeaseId(lease: bigint): string {
  return lease.toString(16).padStart(16, '0');
}
