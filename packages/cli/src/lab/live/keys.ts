/** Reads keys, values and leases in pages, because a store can be larger than the browser's memory. */
import { ClientError } from '@polder/client';
import { afterPrefix, type EtcdClient, type EtcdResponse } from '@polder/client/etcd';
import type { LiveHistory, LiveKey, LiveKeys, LiveLeases, LiveValue } from '@polder/lab/live-api.d.ts';

const ROWS = 40;
/** Each prefix needs a read of its own. */
const READS_MAX = 12;
const VALUES = 8;
const SHOWN_BYTES = 8_192;
const LEASES = 20;
const LEASE_KEYS = 5;
const SLASH = 0x2f;
const ZERO = Buffer.of(0);
const TIMEOUT_MS = 8_000;

type KeyValue = EtcdResponse<'range'>['kvs'][number];

/**
 * Lists the keys with this prefix, starting at `from`. Keys that share the next segment, up to a `/`, become one row.
 */
export async function listKeys(
  client: EtcdClient,
  prefix: Buffer,
  from: Buffer | null,
  signal: AbortSignal,
): Promise<LiveKeys> {
  const rangeEnd = endOf(prefix);
  const rows: LiveKey[] = [];
  let key = from ?? (prefix.length === 0 ? ZERO : prefix);
  for (let reads = 0; ; reads++) {
    if (reads === READS_MAX || rows.length >= ROWS) return { rows, next: key.toString('base64url') };
    const request = { key, rangeEnd, keysOnly: true, limit: BigInt(ROWS - rows.length) };
    const answer = await client.call('read', 'range', request, { signal, timeout: TIMEOUT_MS });
    let folder: Buffer | null = null;
    for (const each of answer.kvs) {
      const name = Buffer.from(each.key);
      if (folder !== null && name.subarray(0, folder.length).equals(folder)) continue;
      const slash = name.indexOf(SLASH, prefix.length);
      folder = slash < 0 ? null : name.subarray(0, slash + 1);
      rows.push(rowOf(folder ?? name, folder !== null, each));
      key = folder === null ? Buffer.concat([name, ZERO]) : endOf(folder);
    }
    if (!answer.more) return { rows, next: null };
  }
}

/** Returns the end of a range with all keys that begin with `prefix`. In etcd's API, a zero stands for the end of all keys. */
function endOf(prefix: Buffer): Buffer {
  // A copy, because slices of a Buffer share its memory.
  const end = afterPrefix(Uint8Array.from(prefix));
  return end.length === 0 ? ZERO : Buffer.from(end);
}

function rowOf(name: Buffer, isPrefix: boolean, { version }: KeyValue): LiveKey {
  return { id: name.toString('base64url'), text: textOf(name).text, isPrefix, version: Number(version) };
}

/** Returns the values that a key had, before this revision if it is given. */
export async function readHistory(
  client: EtcdClient,
  key: Buffer,
  before: number | null,
  signal: AbortSignal,
): Promise<LiveHistory> {
  const values: LiveValue[] = [];
  let revision = before === null ? 0 : before - 1;
  const history = { key: textOf(key).text, values };
  // Revision 0 stands for the present.
  while (values.length < VALUES && (revision > 0 || (values.length === 0 && before === null))) {
    const request = { key, revision: BigInt(revision) };
    const answer = await client.call('read', 'range', request, { signal, timeout: TIMEOUT_MS }).catch(ignoreCompacted);
    if (answer === null) return { ...history, before: null, isCompacted: true };
    const [found] = answer.kvs;
    if (found === undefined) return { ...history, before: null, isCompacted: false };
    values.push(valueOf(found));
    revision = found.version === 1n ? 0 : Number(found.modRevision) - 1;
  }
  return { ...history, before: revision === 0 ? null : revision + 1, isCompacted: false };
}

function ignoreCompacted(error: unknown): null {
  if (error instanceof ClientError && error.code === 'Compacted') return null;
  throw error;
}

function valueOf({ value, modRevision, version, lease }: KeyValue): LiveValue {
  return {
    ...textOf(value.subarray(0, SHOWN_BYTES), value.length > SHOWN_BYTES),
    revision: Number(modRevision),
    version: Number(version),
    sizeBytes: value.length,
    lease: lease === 0n ? null : idOf(lease),
  };
}

/** `isCut` says that the bytes were truncated, so the last character may be incomplete. */
function textOf(bytes: Uint8Array, isCut = false): { readonly text: string; readonly isText: boolean } {
  try {
    return { text: new TextDecoder('utf-8', { fatal: true }).decode(bytes, { stream: isCut }), isText: true };
  } catch {
    return { text: Buffer.from(bytes).toString('hex'), isText: false };
  }
}

export async function listLeases(client: EtcdClient, signal: AbortSignal): Promise<LiveLeases> {
  const limits = { signal, timeout: TIMEOUT_MS };
  const { leases } = await client.call('read', 'leaseLeases', {}, limits);
  const shown = leases.slice(0, LEASES).map(async ({ ID }) => {
    const { TTL, grantedTTL, keys } = await client.call('read', 'leaseTimeToLive', { ID, keys: true }, limits);
    return {
      id: idOf(ID),
      remainingSeconds: Number(TTL),
      grantedSeconds: Number(grantedTTL),
      keys: keys.slice(0, LEASE_KEYS).map((key) => textOf(key).text),
      moreKeys: Math.max(0, keys.length - LEASE_KEYS),
    };
  });
  const all = await Promise.all(shown);
  // A lease may have expired since it was listed.
  return { leases: all.filter((lease) => lease.remainingSeconds >= 0), more: Math.max(0, leases.length - LEASES) };
}

/** Formats a lease ID as etcdctl does. */
function idOf(lease: bigint): string {
  return lease.toString(16).padStart(16, '0');
}
