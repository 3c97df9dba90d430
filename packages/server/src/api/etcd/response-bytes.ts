/**
 * Encodes put, range and watch responses, which are most of the traffic. The generated protobuf code produces the same
 * bytes but takes several times as long, because it converts each number to a bigint.
 */
import { ByteWriter, utf8 } from '@polder/core/internal';
import {
  type KeyValue,
  NO_LEASE,
  type PutResponse,
  type RangeResponse,
  type WatchEvent,
} from '@polder/core/kv/internal';
import { ETCD_VERSION } from './errors.ts';

/** Fields of `ResponseHeader`. */
export interface HeaderFields {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly revision: number;
  readonly term: number;
}

const LENGTH_DELIMITED = 2;
const EMPTY = new Uint8Array(0);
/** The constant fields of a delete event's `KeyValue`. Only the key and revision vary. */
const DELETE_EVENT_FIELDS = { createRevision: 0, version: 0, value: EMPTY, lease: NO_LEASE };
/** A write buffer that all encoders in this file reuse. */
const writer = new ByteWriter(4 * 1024);

export function encodePutResponse(response: PutResponse, header: HeaderFields): Uint8Array {
  writer.clear();
  writeHeader(header);
  if (response.prevKv !== null) writeKeyValue(2, response.prevKv);
  return writer.finish();
}

export function encodeRangeResponse(response: RangeResponse, header: HeaderFields): Uint8Array {
  writer.clear();
  writeHeader(header);
  for (const pair of response.kvs) writeKeyValue(2, pair);
  writeRangeTrailer(response);
  return writer.finish();
}

/** Encodes the `events` field of a `WatchResponse`. */
export function encodeWatchEvents(events: readonly WatchEvent[]): Uint8Array {
  writer.clear();
  for (const event of events) {
    const { key, revision: modRevision, previous } = event;
    const isPut = event.type === 'put';
    const kv = isPut ? event.kv : { ...DELETE_EVENT_FIELDS, key, modRevision };
    writeTagAndLength(
      11,
      (isPut ? 0 : 2) + keyValueFieldSize(kv) + (previous === null ? 0 : keyValueFieldSize(previous)),
    );
    writeNumber(1, isPut ? 0 : 1);
    writeKeyValue(2, kv);
    if (previous !== null) writeKeyValue(3, previous);
  }
  return writer.finish();
}

/** Returns the fields of a `WatchResponse` before its events. */
export function encodeWatchResponsePrefix(header: HeaderFields, watchId: bigint, isFragment: boolean): Uint8Array {
  writer.clear();
  writeHeader(header);
  writer.raw(encodeBigIntField(2, BigInt.asUintN(64, watchId)));
  writeNumber(7, isFragment ? 1 : 0);
  return writer.finish();
}

/** Returns the fields of a `SnapshotResponse` that precede its blob. */
export function encodeSnapshotResponsePrefix(remainingBytes: number, blobBytes: number): Uint8Array {
  writer.clear();
  writeNumber(2, remainingBytes);
  // The etcd version needed to restore the snapshot. Protobuf allows field 4 to precede field 3.
  writeBytes(4, utf8(ETCD_VERSION));
  writeTagAndLength(3, blobBytes);
  return writer.finish();
}

// ── parts of a response ─────────────────────────────────────────────────────────────────────────────────────────

export function encodeResponseHeader(header: HeaderFields): Uint8Array {
  writer.clear();
  writeHeader(header);
  return writer.finish();
}

export function encodeKeyValues(field: number, pairs: readonly KeyValue[]): Uint8Array {
  writer.clear();
  for (const pair of pairs) writeKeyValue(field, pair);
  return writer.finish();
}

/** Returns the encoded size of the key-value pairs, without encoding them. */
export function encodedPairsSize(pairs: readonly KeyValue[]): number {
  return pairs.reduce((size, pair) => size + keyValueFieldSize(pair), 0);
}

export function encodeRangeTrailer(response: Pick<RangeResponse, 'more' | 'count'>): Uint8Array {
  writer.clear();
  writeRangeTrailer(response);
  return writer.finish();
}

/** Returns the tag and length prefix of a length-delimited field. */
export function encodeFieldPrefix(field: number, length: number): Uint8Array {
  writer.clear();
  writeTagAndLength(field, length);
  return writer.finish();
}

export function encodeNumberField(field: number, value: number): Uint8Array {
  writer.clear();
  writeNumber(field, value);
  return writer.finish();
}

function writeRangeTrailer({ more, count }: Pick<RangeResponse, 'more' | 'count'>): void {
  writeNumber(3, more ? 1 : 0);
  writeNumber(4, count);
}

function writeHeader({ clusterId, memberId, revision, term }: HeaderFields): void {
  const ids = encodeIds(clusterId, memberId);
  writeTagAndLength(1, ids.length + numberSize(revision) + numberSize(term));
  writer.raw(ids);
  writeNumber(3, revision);
  writeNumber(4, term);
}

function writeKeyValue(field: number, pair: KeyValue): void {
  const { key, createRevision, modRevision, version, value, lease } = pair;
  // Most keys have no lease.
  const leaseField = lease === NO_LEASE ? EMPTY : encodeBigIntField(6, BigInt.asUintN(64, lease));
  writeTagAndLength(field, sizeWithoutLease(pair) + leaseField.length);
  writeBytes(1, key);
  writeNumber(2, createRevision);
  writeNumber(3, modRevision);
  writeNumber(4, version);
  writeBytes(5, value);
  writer.raw(leaseField);
}

/** Returns the encoded size of a `KeyValue` field, including its tag and length prefix. */
function keyValueFieldSize(pair: KeyValue): number {
  const { length } = pair.lease === NO_LEASE ? EMPTY : encodeBigIntField(6, BigInt.asUintN(64, pair.lease));
  const contentSize = sizeWithoutLease(pair) + length;
  return 1 + varintSize(contentSize) + contentSize;
}

/** Returns the length of all fields but the lease. */
function sizeWithoutLease({ key, createRevision, modRevision, version, value }: KeyValue): number {
  const numbersSize = numberSize(createRevision) + numberSize(modRevision) + numberSize(version);
  return bytesSize(key) + numbersSize + bytesSize(value);
}

/** The cluster and member ids rarely change, so their latest encoding is cached. */
let cachedIds = { clusterId: 0n, memberId: 0n, bytes: new Uint8Array(0) };

function encodeIds(clusterId: bigint, memberId: bigint): Uint8Array {
  if (cachedIds.clusterId === clusterId && cachedIds.memberId === memberId) return cachedIds.bytes;
  const bytes = new Uint8Array([...encodeBigIntField(1, clusterId), ...encodeBigIntField(2, memberId)]);
  cachedIds = { clusterId, memberId, bytes };
  return bytes;
}

function encodeBigIntField(field: number, value: bigint): Uint8Array {
  if (value === 0n) return EMPTY;
  const bytes = [field << 3];
  let rest = value;
  for (; rest >= 0x80n; rest >>= 7n) bytes.push(Number(rest & 0x7fn) | 0x80);
  return new Uint8Array([...bytes, Number(rest)]);
}

// ── fields; default values are omitted ────────────────────────────────────────────────────────────────────────

function writeTagAndLength(field: number, length: number): void {
  writer.u8((field << 3) | LENGTH_DELIMITED);
  writer.varint(length);
}

function writeBytes(field: number, bytes: Uint8Array): void {
  if (bytes.length === 0) return;
  writeTagAndLength(field, bytes.length);
  writer.raw(bytes);
}

function writeNumber(field: number, value: number): void {
  if (value === 0) return;
  writer.u8(field << 3);
  writer.varint(value);
}

function bytesSize({ length }: Uint8Array): number {
  return length === 0 ? 0 : 1 + varintSize(length) + length;
}

function numberSize(value: number): number {
  return value === 0 ? 0 : 1 + varintSize(value);
}

function varintSize(value: number): number {
  let size = 1;
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 0x80)) size++;
  return size;
}
