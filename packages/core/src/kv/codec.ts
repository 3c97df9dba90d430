/** Encodes requests for the log. The decoder validates its input: it returns a request or throws `MalformedBytes`. */
import { assert, defined } from '../base/assert.ts';
import { ByteReader, ByteWriter, EMPTY_BYTES } from '../base/bytes.ts';
import { PolderError } from '../base/error.ts';
import { ANONYMOUS, type Caller } from './auth/auth.ts';
import { readCommand, writeCommand } from './auth/command.ts';
import { MAX_TXN_OPS } from './check.ts';
import { NO_LEASE, readLeaseId, writeLeaseId } from './lease/lease.ts';
import {
  type ClientRequest,
  type Compare,
  isRequestOp,
  type KvRequest,
  type LeaseRequest,
  type PutRequest,
  type RangeRequest,
  type RequestOp,
  type TxnRequest,
} from './request.ts';

const FORMAT_VERSION = 2;
/**
 * Maximum nesting depth. `checkKvRequest` allows at most `MAX_TXN_OPS` levels of nested transactions.
 * The enclosing client request adds one level.
 */
const MAX_DEPTH = MAX_TXN_OPS + 2;

const RANGE = 1;
const PUT = 2;
const DELETE_RANGE = 3;
const TXN = 4;
const COMPACT = 5;
const LEASE_GRANT = 6;
const LEASE_REVOKE = 7;
const LEASE_GET = 8;
const LEASE_LIST = 9;
const AUTH = 10;
const CLIENT = 11;
/**
 * A short form of `CLIENT` that omits the caller. This case is common, because all clients are anonymous while
 * authentication is off.
 */
const ANONYMOUS_CLIENT = 12;

const SORT_ORDERS = ['none', 'ascend', 'descend'] as const;
const SORT_TARGETS = ['key', 'version', 'create', 'mod', 'value'] as const;
const COMPARE_RESULTS = ['equal', 'greater', 'less', 'notEqual'] as const;
const COMPARE_TARGETS = ['version', 'create', 'mod', 'value', 'lease'] as const;

/**
 * Encoded requests are views of this writer's buffers, so one request keeps a whole buffer alive. That wastes little
 * memory, because the log releases requests in the order in which they were encoded.
 */
const writer = new ByteWriter(16 * 1024);

/**
 * Encodes a request that has passed `checkKvRequest`. Throws `InvalidRequest` rather than produce undecodable bytes:
 * such a log entry would put every member into a crash loop.
 */
export function encodeKvRequest(request: KvRequest): Uint8Array {
  writer.clear();
  writer.u8(FORMAT_VERSION);
  encode(writer, request, 0);
  return writer.take();
}

/** If `memory` is `shared`, the request's keys and values are views of `bytes`. Throws `MalformedBytes`. */
export function decodeKvRequest(bytes: Uint8Array, memory: 'copied' | 'shared' = 'shared'): KvRequest {
  const reader = new ByteReader(bytes, memory);
  if (reader.u8() !== FORMAT_VERSION) throw malformedError('has an unsupported format');
  const request = decode(reader, 0);
  reader.end();
  return request;
}

/** Whether the bytes encode a request that may delete many keys. This is much faster than a full decode. */
export function mayDeleteManyKeys(bytes: Uint8Array): boolean {
  if (bytes[0] !== FORMAT_VERSION) return false;
  const reader = new ByteReader(bytes, 'shared');
  reader.u8();
  let type = reader.u8();
  if (type === CLIENT) {
    reader.bytes();
    reader.varint();
  }
  if (type === CLIENT || type === ANONYMOUS_CLIENT) type = reader.u8();
  return type === DELETE_RANGE || type === LEASE_REVOKE;
}

function encode(writer: ByteWriter, request: KvRequest, depth: number): void {
  assert(depth <= MAX_DEPTH, 'transactions are checked before they are encoded');
  switch (request.type) {
    case 'range':
      return encodeRange(writer, request);
    case 'put':
      return encodePut(writer, request);
    case 'deleteRange':
      writer.u8(DELETE_RANGE);
      encodeBytes(writer, request.key);
      encodeBytes(writer, request.rangeEnd ?? EMPTY_BYTES);
      return writer.bool(request.prevKv ?? false);
    case 'txn':
      writer.u8(TXN);
      writer.varint(request.compare.length);
      for (const compare of request.compare) encodeCompare(writer, compare);
      for (const branch of [request.success, request.failure]) {
        writer.varint(branch.length);
        for (const op of branch) encode(writer, op, depth + 1);
      }
      return;
    case 'compact':
      if (depth > 0) throw invalidRequestError('A transaction cannot contain a compaction');
      writer.u8(COMPACT);
      encodeInteger(writer, request.revision);
      return writer.bool(request.physical ?? false);
    case 'auth':
      writer.u8(AUTH);
      return writeCommand(writer, request.command);
    case 'client':
      encodeCaller(writer, request.caller);
      return encode(writer, request.request, depth);
    default:
      return encodeLeaseRequest(writer, request);
  }
}

function encodeCaller(writer: ByteWriter, { user, since }: Caller): void {
  if (user === ANONYMOUS.user) return writer.u8(ANONYMOUS_CLIENT);
  writer.u8(CLIENT);
  writer.string(user);
  writer.varint(since);
}

function encodeLeaseRequest(writer: ByteWriter, request: LeaseRequest): void {
  switch (request.type) {
    case 'leaseGrant':
      writer.u8(LEASE_GRANT);
      writeLeaseId(writer, request.id);
      return writer.varint(request.ttlSeconds);
    case 'leaseRevoke':
      writer.u8(LEASE_REVOKE);
      writeLeaseId(writer, request.id);
      writer.bool(request.expired !== undefined);
      if (request.expired === undefined) return;
      writer.varint(request.expired.grantedAt);
      return writer.varint(request.expired.term);
    case 'leaseGet':
      writer.u8(LEASE_GET);
      writeLeaseId(writer, request.id);
      return writer.bool(request.keys ?? false);
    case 'leaseList':
      return writer.u8(LEASE_LIST);
  }
}

function encodeRange(writer: ByteWriter, request: RangeRequest): void {
  writer.u8(RANGE);
  encodeBytes(writer, request.key);
  encodeBytes(writer, request.rangeEnd ?? EMPTY_BYTES);
  encodeInteger(writer, request.limit ?? 0);
  encodeInteger(writer, request.revision ?? 0);
  encodeEnum(writer, SORT_ORDERS, request.sortOrder ?? 'none');
  encodeEnum(writer, SORT_TARGETS, request.sortTarget ?? 'key');
  writer.bool(request.serializable ?? false);
  writer.bool(request.keysOnly ?? false);
  writer.bool(request.countOnly ?? false);
  encodeInteger(writer, request.minModRevision ?? 0);
  encodeInteger(writer, request.maxModRevision ?? 0);
  encodeInteger(writer, request.minCreateRevision ?? 0);
  encodeInteger(writer, request.maxCreateRevision ?? 0);
}

function encodePut(writer: ByteWriter, request: PutRequest): void {
  writer.u8(PUT);
  encodeBytes(writer, request.key);
  encodeBytes(writer, request.value ?? EMPTY_BYTES);
  writeLeaseId(writer, request.lease ?? NO_LEASE);
  writer.bool(request.prevKv ?? false);
  writer.bool(request.ignoreValue ?? false);
  writer.bool(request.ignoreLease ?? false);
}

function encodeCompare(writer: ByteWriter, compare: Compare): void {
  encodeBytes(writer, compare.key);
  encodeBytes(writer, compare.rangeEnd ?? EMPTY_BYTES);
  encodeEnum(writer, COMPARE_RESULTS, compare.result);
  encodeEnum(writer, COMPARE_TARGETS, compare.target);
  switch (compare.target) {
    case 'version':
      return encodeInteger(writer, compare.version);
    case 'create':
      return encodeInteger(writer, compare.createRevision);
    case 'mod':
      return encodeInteger(writer, compare.modRevision);
    case 'lease':
      return writeLeaseId(writer, compare.lease);
    case 'value':
      return encodeBytes(writer, compare.value);
  }
}

function decode(reader: ByteReader, depth: number): KvRequest {
  if (depth > MAX_DEPTH) throw malformedError('nests too deeply');
  const type = reader.u8();
  switch (type) {
    case RANGE:
      return decodeRange(reader);
    case PUT:
      return {
        type: 'put',
        key: reader.bytes(),
        value: reader.bytes(),
        lease: readLeaseId(reader),
        prevKv: reader.bool(),
        ignoreValue: reader.bool(),
        ignoreLease: reader.bool(),
      };
    case DELETE_RANGE:
      return { type: 'deleteRange', key: reader.bytes(), rangeEnd: reader.bytes(), prevKv: reader.bool() };
    case TXN:
      return decodeTxn(reader, depth);
    case COMPACT:
      return { type: 'compact', revision: decodeInteger(reader), physical: reader.bool() };
    case LEASE_GRANT:
      return { type: 'leaseGrant', id: readLeaseId(reader), ttlSeconds: reader.varint() };
    case LEASE_REVOKE: {
      const id = readLeaseId(reader);
      if (!reader.bool()) return { type: 'leaseRevoke', id };
      return { type: 'leaseRevoke', id, expired: { grantedAt: reader.varint(), term: reader.varint() } };
    }
    case LEASE_GET:
      return { type: 'leaseGet', id: readLeaseId(reader), keys: reader.bool() };
    case LEASE_LIST:
      return { type: 'leaseList' };
    case AUTH:
      return { type: 'auth', command: readCommand(reader) };
    case CLIENT:
      return decodeClientRequest(reader, { user: reader.string(), since: reader.varint() }, depth);
    case ANONYMOUS_CLIENT:
      return decodeClientRequest(reader, ANONYMOUS, depth);
    default:
      throw malformedError('holds a request of an unknown kind');
  }
}

function decodeClientRequest(reader: ByteReader, caller: Caller, depth: number): ClientRequest {
  const request = decode(reader, depth + 1);
  if (request.type === 'client') throw malformedError('nests one client request inside another');
  return { type: 'client', caller, request };
}

function decodeRange(reader: ByteReader): RangeRequest {
  return {
    type: 'range',
    key: reader.bytes(),
    rangeEnd: reader.bytes(),
    limit: decodeInteger(reader),
    revision: decodeInteger(reader),
    sortOrder: decodeEnum(reader, SORT_ORDERS),
    sortTarget: decodeEnum(reader, SORT_TARGETS),
    serializable: reader.bool(),
    keysOnly: reader.bool(),
    countOnly: reader.bool(),
    minModRevision: decodeInteger(reader),
    maxModRevision: decodeInteger(reader),
    minCreateRevision: decodeInteger(reader),
    maxCreateRevision: decodeInteger(reader),
  };
}

function decodeTxn(reader: ByteReader, depth: number): TxnRequest {
  const compare: Compare[] = [];
  // A corrupt count cannot cause a long loop: each element takes at least one byte, so the reader soon throws
  // `MalformedBytes`.
  for (let remaining = reader.varint(); remaining > 0; remaining--) compare.push(decodeCompare(reader));
  const branches = [0, 1].map(() => {
    const ops: RequestOp[] = [];
    for (let remaining = reader.varint(); remaining > 0; remaining--) {
      const op = decode(reader, depth + 1);
      if (!isRequestOp(op)) throw malformedError(`holds a ${op.type} inside a transaction`);
      ops.push(op);
    }
    return ops;
  });
  const success = defined(branches[0], 'two branches are read');
  return { type: 'txn', compare, success, failure: defined(branches[1], 'two branches are read') };
}

function decodeCompare(reader: ByteReader): Compare {
  const key = reader.bytes();
  const rangeEnd = reader.bytes();
  const result = decodeEnum(reader, COMPARE_RESULTS);
  const target = decodeEnum(reader, COMPARE_TARGETS);
  switch (target) {
    case 'version':
      return { key, rangeEnd, result, target, version: decodeInteger(reader) };
    case 'create':
      return { key, rangeEnd, result, target, createRevision: decodeInteger(reader) };
    case 'mod':
      return { key, rangeEnd, result, target, modRevision: decodeInteger(reader) };
    case 'lease':
      return { key, rangeEnd, result, target, lease: readLeaseId(reader) };
    case 'value':
      return { key, rangeEnd, result, target, value: reader.bytes() };
  }
}

/** Clients can send revisions beyond ±2^53. No store revision is that large, so clamping them changes no comparison. */
function encodeInteger(writer: ByteWriter, value: number): void {
  assert(!Number.isNaN(value), 'an integer is not NaN');
  writer.bool(value < 0);
  writer.varint(Math.min(Math.abs(Math.trunc(value)), Number.MAX_SAFE_INTEGER));
}

function decodeInteger(reader: ByteReader): number {
  const isNegative = reader.bool();
  const magnitude = reader.varint();
  return isNegative && magnitude !== 0 ? -magnitude : magnitude;
}

/** Writes a byte array. The type is checked because a string would silently be written as zeros. */
function encodeBytes(writer: ByteWriter, value: Uint8Array): void {
  if (!ArrayBuffer.isView(value))
    throw invalidRequestError('keys, bounds and values in a KV request must be Uint8Arrays');
  writer.bytes(value);
}

function encodeEnum<Name extends string>(writer: ByteWriter, names: readonly Name[], name: Name): void {
  const index = names.indexOf(name);
  if (index < 0) throw invalidRequestError(`${String(name)} is not one of ${names.join(', ')}`);
  writer.u8(index);
}

function decodeEnum<Name extends string>(reader: ByteReader, names: readonly Name[]): Name {
  const name = names[reader.u8()];
  if (name === undefined) throw malformedError('contains an unknown enum value');
  return name;
}

function invalidRequestError(problem: string): PolderError {
  return new PolderError('InvalidRequest', `${problem}, so nothing was changed.`);
}

function malformedError(problem: string): PolderError {
  return new PolderError('MalformedBytes', `A KV request ${problem}. Another version of Polder may have written it.`);
}
