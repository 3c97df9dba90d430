/** Leases, and how they are encoded. */
import type { ByteReader, ByteWriter } from '../../base/bytes.ts';
import type { Codec } from '../../consensus/replica.ts';

/** A 64-bit lease ID, as in etcd. Most IDs are above 2^53, so a number cannot hold them. */
export type LeaseId = bigint;

/** The lease id of keys without a lease. */
export const NO_LEASE: LeaseId = 0n;
export const LEASE_ID_BYTES = 8;

export interface Lease {
  readonly id: LeaseId;
  readonly ttlSeconds: number;
  /** The index of the entry that granted the lease. It distinguishes the lease from an earlier one with the same id. */
  readonly grantedAt: number;
}

/** A shared scratch buffer for converting ids, because creating a DataView per id would dominate the cost. */
const SCRATCH_BYTES = new Uint8Array(LEASE_ID_BYTES);
const SCRATCH_VIEW = new DataView(SCRATCH_BYTES.buffer);

export function encodeLeaseId(id: LeaseId): Uint8Array {
  SCRATCH_VIEW.setBigInt64(0, id);
  return SCRATCH_BYTES.slice();
}

export function decodeLeaseId(bytes: Uint8Array): LeaseId {
  for (let index = 0; index < LEASE_ID_BYTES; index++) SCRATCH_BYTES[index] = bytes[index] as number;
  return SCRATCH_VIEW.getBigInt64(0);
}

/** Encodes `NO_LEASE` in a single byte, because most keys have no lease. */
export function writeLeaseId(writer: ByteWriter, id: LeaseId): void {
  writer.bool(id !== NO_LEASE);
  if (id !== NO_LEASE) writer.raw(encodeLeaseId(id));
}

export function readLeaseId(reader: ByteReader): LeaseId {
  return reader.bool() ? decodeLeaseId(reader.raw(LEASE_ID_BYTES)) : NO_LEASE;
}

export const leaseCodec: Codec<Lease> = {
  encode: (writer, { id, ttlSeconds, grantedAt }) => {
    writer.raw(encodeLeaseId(id));
    writer.varint(ttlSeconds);
    writer.varint(grantedAt);
  },
  decode: (reader) => {
    const id = decodeLeaseId(reader.raw(LEASE_ID_BYTES));
    return { id, ttlSeconds: reader.varint(), grantedAt: reader.varint() };
  },
};
