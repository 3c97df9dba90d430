/** The commands in the log of a replicated database. SPEC.md explains how they are applied. */
import { ByteReader, ByteWriter, PolderError } from '@polder/core/internal';
import { type CallId, readCallId, writeCallId } from '../write/call.ts';

/** The first state-machine version that replicates pages. Version 0 replicated changesets. */
export const PAGES_VERSION = 1;

/** Command types, stored in the first byte. Types 1 and 2 were used by version 0. */
const NEW_INCARNATION = 0;
const PART = 3;

/** A no-op. Its log index becomes the proposer's incarnation number. */
export const NEW_INCARNATION_COMMAND = Uint8Array.of(NEW_INCARNATION);

export interface Outcome {
  readonly id: CallId;
  /** Whether the transaction failed. */
  readonly threw: boolean;
  /** Read only by the calling process: the index of the run. Old entries have other bytes. */
  readonly value: Uint8Array;
}

/**
 * A batch is the combined effect of several transactions, or of one migration. A large batch is split into parts, and
 * each part is one command.
 */
export interface BatchPart {
  /** The batch's sequence number. A batch with number n applies to the state after batch n - 1. */
  readonly sequence: number;
  /** Random, because several batches may compete for one sequence number. */
  readonly batchId: number;
  /** The position of this part within its batch, starting at 0. */
  readonly index: number;
  /** Checksum of the database on which the batch is based. */
  readonly checksumBefore: number;
  /** Page numbers, each followed by its patch. */
  readonly patches: Uint8Array;
  /** A fragment of the encoded outcomes. */
  readonly outcomes: Uint8Array;
  /** Set only in the last part. */
  readonly end: BatchEnd | null;
}

export interface BatchEnd {
  readonly pageCount: number;
  readonly checksumAfter: number;
  /** The version of the writer's SQLite. */
  readonly sqliteVersion: string;
}

export function commandType(command: Uint8Array): 'newIncarnation' | 'changesets' | 'part' {
  const [type = NEW_INCARNATION] = command;
  if (type > PART)
    throw new PolderError('MalformedBytes', `An entry has the unknown type ${type}. Update this member.`);
  if (type === PART) return 'part';
  return type === NEW_INCARNATION ? 'newIncarnation' : 'changesets';
}

export function encodePart({
  sequence,
  batchId,
  index,
  checksumBefore,
  patches,
  outcomes,
  end,
}: BatchPart): Uint8Array {
  const writer = new ByteWriter(patches.length + outcomes.length + 96);
  writer.u8(PART);
  for (const field of [sequence, batchId, index, checksumBefore]) writer.varint(field);
  writer.bytes(patches);
  writer.bytes(outcomes);
  writer.bool(end !== null);
  if (end !== null) {
    for (const field of [end.pageCount, end.checksumAfter]) writer.varint(field);
    writer.string(end.sqliteVersion);
  }
  return writer.finish();
}

/** Decodes a part without copying: it shares the command's memory. Throws `MalformedBytes`. */
export function decodePart(command: Uint8Array): BatchPart {
  const reader = new ByteReader(command, 'shared');
  reader.u8();
  const head = {
    sequence: reader.varint(),
    batchId: reader.varint(),
    index: reader.varint(),
    checksumBefore: reader.varint(),
  };
  const [patches, outcomes] = [reader.bytes(), reader.bytes()];
  if (!reader.bool()) return { ...head, patches, outcomes, end: null };
  const end = { pageCount: reader.varint(), checksumAfter: reader.varint(), sqliteVersion: reader.string() };
  return { ...head, patches, outcomes, end };
}

export function encodeOutcomes(outcomes: readonly Outcome[]): Uint8Array {
  const writer = new ByteWriter(1024);
  for (const { id, threw, value } of outcomes) {
    writeCallId(writer, id);
    writer.bool(threw);
    writer.bytes(value);
  }
  return writer.finish();
}

export function decodeOutcomes(bytes: Uint8Array): Outcome[] {
  const reader = new ByteReader(bytes, 'shared');
  const outcomes: Outcome[] = [];
  while (reader.remaining > 0) outcomes.push({ id: readCallId(reader), threw: reader.bool(), value: reader.bytes() });
  return outcomes;
}
