/** A call of a named transaction, as it is sent between members. */
import { deserialize, serialize } from 'node:v8';
import type { ByteReader, ByteWriter } from '@polder/core';
import { findOpaqueObject } from './opaque-object.ts';

export interface CallId {
  readonly member: number;
  /** The member's incarnation number. */
  readonly boot: number;
  readonly sequence: number;
  /**
   * The member no longer waits for any of its calls up to this sequence number, so their dedup entries can be dropped.
   */
  readonly acknowledgedThrough: number;
}

export interface Call {
  readonly id: CallId;
  /** Identifies the transaction's name together with the version of its function. */
  readonly definitionId: string;
  readonly args: Uint8Array;
}

export function writeCallId(writer: ByteWriter, { member, boot, sequence, acknowledgedThrough }: CallId): void {
  for (const field of [member, boot, sequence, acknowledgedThrough]) writer.varint(field);
}

export function readCallId(reader: ByteReader): CallId {
  const [member, boot] = [reader.varint(), reader.varint()];
  return { member, boot, sequence: reader.varint(), acknowledgedThrough: reader.varint() };
}

/** Serializes a call's arguments or result. Supports every type that SQLite stores, including bytes and BigInts. */
export function encodeValue(value: unknown): Uint8Array {
  const opaqueObject = typeof value === 'object' && value !== null ? findOpaqueObject(value) : null;
  if (opaqueObject !== null)
    throw new TypeError(`An instance of ${opaqueObject.constructor.name} has no public fields to copy.`);
  return serialize(value);
}

/** Deserializes a copy of the bytes, because byte arrays in the result would otherwise alias the input. */
export function decodeValue(bytes: Uint8Array): unknown {
  return deserialize(new Uint8Array(bytes));
}
