/** `polder get`, `put`, `del`, `txn`, `compact` and `member list`, through the etcd API. */
import type * as rpc from '@polder/client/internal/generated/etcdserverpb/rpc';
import { prefixEnd } from '@polder/client/internal/operations';
import type { LocatedCluster } from '../cluster/locate.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { callCluster } from '../kv/call-cluster.ts';
import { parseCompare, parseOperation } from '../kv/txn-parser.ts';
import { formatLeaseId } from '../lease/lease-id.ts';
import { isRegister } from '../registers/call.ts';
import { shellQuote } from '../shell-command.ts';
import { formatTable, type Terminal } from '../terminal.ts';

const encoder = new TextEncoder();
/** Throws for bytes that are not UTF-8, instead of replacing them. */
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
/** As `range_end`, one zero byte means all keys from `key` on. As `key`, it is the first possible key. */
const ZERO_BYTE = Uint8Array.of(0);
const EMPTY = new Uint8Array(0);

/** Timeout for a linearizable request. It is long enough to outlast an election. */
const LEADER_TIMEOUT_MS = 3_000;

export interface KvOptions {
  readonly json?: boolean;
  readonly timeoutMs: number;
  readonly prefix?: boolean;
  readonly serializable?: boolean;
  readonly limit?: number;
  readonly rev?: number;
  readonly keysOnly?: boolean;
  readonly countOnly?: boolean;
  readonly printValueOnly?: boolean;
}

export async function get(
  cluster: LocatedCluster,
  key: string,
  end: string | undefined,
  options: KvOptions,
  terminal: Terminal,
) {
  const { serializable = false, limit = 0, rev = 0, keysOnly = false, countOnly = false, timeoutMs } = options;
  const range = {
    key: encodeRangeStart(key),
    rangeEnd: encodeRangeEnd(key, end, options),
    serializable,
    limit: BigInt(limit),
    revision: BigInt(rev),
    keysOnly,
    countOnly,
  };
  const result = await callCluster(cluster, 'read', 'range', range, { timeoutMs, needsLeader: !serializable });
  if (options.json) {
    const body = {
      ...headerJson(result.header),
      count: Number(result.count),
      more: result.more,
      kvs: result.kvs.map(keyValueJson),
    };
    terminal.data(JSON.stringify(body));
    return;
  }
  if (options.countOnly) terminal.data(String(result.count));
  for (const kv of result.kvs) {
    if (!options.printValueOnly) writeLine(terminal, kv.key);
    if (!options.keysOnly) writeLine(terminal, kv.value);
  }
  const isOneKey = end === undefined && options.prefix !== true && !options.countOnly;
  if (isOneKey && result.kvs.length === 0) terminal.progress(await notFoundMessage(cluster, key, rev));
}

/** Returns the message for a missing key, with a hint if the separate register store has that key. */
async function notFoundMessage(cluster: LocatedCluster, key: string, revision: number): Promise<string> {
  if (revision > 0) return `Key "${key}" not found at revision ${revision}.`;
  if (!(await isRegister(cluster, key))) return `Key "${key}" not found.`;
  return describeRegister(key, 'read');
}

function describeRegister(key: string, command: string): string {
  return `Key "${key}" is not in the key-value store. A register has that name: polder ${command} ${shellQuote(key)}`;
}

export async function put(
  cluster: LocatedCluster,
  key: string,
  value: string,
  options: KvOptions & { readonly lease?: bigint },
  terminal: Terminal,
) {
  const request = { key: encoder.encode(key), value: encoder.encode(value), lease: options.lease ?? 0n };
  const result = await callCluster(cluster, 'write', 'put', request, options);
  terminal.data(options.json ? JSON.stringify(headerJson(result.header)) : 'OK');
}

export async function del(
  cluster: LocatedCluster,
  key: string,
  end: string | undefined,
  options: KvOptions,
  terminal: Terminal,
) {
  const range = { key: encodeRangeStart(key), rangeEnd: encodeRangeEnd(key, end, options) };
  const result = await callCluster(cluster, 'write', 'deleteRange', range, options);
  const deleted = Number(result.deleted);
  terminal.data(options.json ? JSON.stringify({ ...headerJson(result.header), deleted }) : String(deleted));
  const isOneKey = end === undefined && options.prefix !== true;
  if (deleted === 0 && isOneKey && !options.json && (await isRegister(cluster, key)))
    terminal.progress(describeRegister(key, 'registers delete'));
}

export interface TxnOptions extends KvOptions {
  readonly if?: readonly string[];
  readonly then?: readonly string[];
  readonly else?: readonly string[];
}

export async function txn(cluster: LocatedCluster, options: TxnOptions, terminal: Terminal) {
  const request: rpc.TxnRequest = {
    compare: (options.if ?? []).map(parseCompare),
    success: (options.then ?? []).map(parseOperation),
    failure: (options.else ?? []).map(parseOperation),
  };
  if (request.success.length + request.failure.length === 0) {
    throw new CommandError(ExitCode.usage, "The transaction is empty. Add an operation, for example: --then 'put a 2'");
  }
  const isReadOnly = [...request.success, ...request.failure].every((each) => each.request?.$case === 'requestRange');
  const kind = isReadOnly ? 'read' : 'write';
  const result = await callCluster(cluster, kind, 'txn', request, options);
  if (options.json) {
    const responses = result.responses.map(operationJson);
    terminal.data(JSON.stringify({ ...headerJson(result.header), succeeded: result.succeeded, responses }));
    return;
  }
  terminal.data(result.succeeded ? 'SUCCESS' : 'FAILURE');
  for (const response of result.responses) writeOperation(terminal, response);
}

export async function compact(
  cluster: LocatedCluster,
  revision: number,
  options: KvOptions & { physical?: boolean },
  terminal: Terminal,
) {
  const request = { revision: BigInt(revision), physical: options.physical ?? false };
  const result = await callCluster(cluster, 'write', 'compact', request, options);
  terminal.data(options.json ? JSON.stringify(headerJson(result.header)) : `compacted revision ${revision}`);
}

export async function memberList(cluster: LocatedCluster, options: KvOptions, terminal: Terminal) {
  const result = await listMembers(cluster, options.timeoutMs);
  const members = result.members.map((member) => ({
    id: member.ID.toString(16),
    name: member.name,
    peerUrls: member.peerURLs,
    clientUrls: member.clientURLs,
    isLearner: member.isLearner,
  }));
  if (options.json) {
    terminal.data(JSON.stringify({ members }));
    return;
  }
  const rows = members.map((each) => [
    each.id,
    each.name,
    each.isLearner ? 'learner' : 'voter',
    each.peerUrls.join(','),
    each.clientUrls.join(','),
  ]);
  terminal.data(formatTable(['ID', 'NAME', 'ROLE', 'PEER URL', 'CLIENT URL'], rows));
}

/**
 * Lists the members. If there is no leader, this falls back to any member's local list, because operators need the list
 * to repair the cluster.
 */
async function listMembers(cluster: LocatedCluster, timeoutMs: number): Promise<rpc.MemberListResponse> {
  const limits = { timeoutMs: Math.min(timeoutMs / 2, LEADER_TIMEOUT_MS) };
  try {
    return await callCluster(cluster, 'read', 'memberList', { linearizable: true }, limits);
  } catch (error) {
    const { code } = ((error as Error).cause ?? {}) as { readonly code?: unknown };
    if (code !== 'NoLeader' && code !== 'Timeout' && code !== 'NoAnswer') throw error;
    return callCluster(
      cluster,
      'read',
      'memberList',
      {},
      { timeoutMs: timeoutMs - limits.timeoutMs, needsLeader: false },
    );
  }
}

/** With --prefix, an empty key means all keys, so the range starts at the first possible key. */
export function encodeRangeStart(key: string): Uint8Array {
  return key === '' ? ZERO_BYTE : encoder.encode(key);
}

export function encodeRangeEnd(key: string, end: string | undefined, options: Pick<KvOptions, 'prefix'>): Uint8Array {
  if (options.prefix && end !== undefined) {
    throw new CommandError(ExitCode.usage, 'Use either --prefix or the end of the range, not both.');
  }
  if (options.prefix) return key === '' ? ZERO_BYTE : prefixEnd(encoder.encode(key));
  if (key === '') throw new CommandError(ExitCode.usage, 'The key is empty. For all keys, use: --prefix ""');
  if (end === '') throw new CommandError(ExitCode.usage, 'The end of the range is empty. For a single key, omit it.');
  return end === undefined ? EMPTY : encoder.encode(end);
}

/** Writes the bytes unchanged, because a value need not be text. */
export function writeLine(terminal: Terminal, bytes: Uint8Array): void {
  terminal.bytes(bytes);
  terminal.bytes(encoder.encode('\n'));
}

function headerJson(header: rpc.ResponseHeader | undefined): { revision: number; raftTerm: number } {
  return { revision: Number(header?.revision ?? 0), raftTerm: Number(header?.raftTerm ?? 0) };
}

interface StoredKey extends Pick<rpc.RangeResponse['kvs'][number], 'key' | 'value' | 'lease'> {
  readonly createRevision: bigint | number;
  readonly modRevision: bigint | number;
  readonly version: bigint | number;
}

export function keyValueJson(kv: StoredKey) {
  return {
    ...textOrBase64('key', kv.key),
    ...textOrBase64('value', kv.value),
    createRevision: Number(kv.createRevision),
    modRevision: Number(kv.modRevision),
    version: Number(kv.version),
    ...(kv.lease === 0n ? {} : { lease: formatLeaseId(kv.lease) }),
  };
}

/**
 * Returns the bytes as one JSON field: `<name>` for valid UTF-8, and `<name>Base64` otherwise. The register commands
 * use the same format.
 */
export function textOrBase64(name: string, bytes: Uint8Array): Record<string, string> {
  try {
    return { [name]: decoder.decode(bytes) };
  } catch {
    return { [`${name}Base64`]: Buffer.from(bytes).toString('base64') };
  }
}

function operationJson({ response }: rpc.ResponseOp): object {
  switch (response?.$case) {
    case 'responseRange':
      return { type: 'range', kvs: response.value.kvs.map(keyValueJson), count: Number(response.value.count) };
    case 'responsePut':
      return { type: 'put' };
    case 'responseDeleteRange':
      return { type: 'deleteRange', deleted: Number(response.value.deleted) };
    case 'responseTxn':
    case undefined:
      return { type: 'txn', succeeded: response?.value.succeeded === true };
  }
}

function writeOperation(terminal: Terminal, { response }: rpc.ResponseOp): void {
  switch (response?.$case) {
    case 'responseRange':
      for (const { key, value } of response.value.kvs) {
        writeLine(terminal, key);
        writeLine(terminal, value);
      }
      return;
    case 'responsePut':
      return terminal.data('OK');
    case 'responseDeleteRange':
      return terminal.data(String(response.value.deleted));
    case 'responseTxn':
    case undefined:
      return terminal.data(response?.value.succeeded === true ? 'SUCCESS' : 'FAILURE');
  }
}
