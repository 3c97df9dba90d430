/** The records of a member's log, which contain everything that it must remember after a restart. */

import { ByteReader, encodeShortLived } from '../../base/bytes.ts';
import { bytes, list, messages, orNull, pair, record, varint } from '../codecs.ts';
import { batchCodec, certificateCodec, checkpointProofCodec, signedCodec } from './codec.ts';
import type { Certificate, Checkpoint, NewView, Request, Vote } from './message.ts';

/** The stored state of one sequence number in an `Image`. */
export interface StoredSlot {
  readonly accepted: Vote | null;
  readonly prepared: Certificate | null;
  /** All batches accepted at this sequence number, in any view. A later primary may need them. */
  readonly batches: readonly (readonly Request[])[];
}

/** A snapshot of the member's durable state, which replaces all earlier records. */
export interface Image {
  readonly type: 'image';
  readonly view: number;
  readonly newView: NewView | null;
  readonly proof: readonly Checkpoint[];
  readonly snapshots: readonly { readonly sequence: number; readonly state: Uint8Array }[];
  readonly slots: readonly (readonly [number, StoredSlot])[];
}

export type PbftRecord =
  /** The member has left all earlier views and is waiting for `view` to start. */
  | { readonly type: 'left'; readonly view: number }
  /** The member has entered this view. */
  | { readonly type: 'entered'; readonly newView: NewView }
  /** The member has accepted this batch, and will accept no other for the same sequence number and view. */
  | { readonly type: 'accepted'; readonly prePrepare: Vote; readonly batch: readonly Request[] }
  /** A batch is now prepared. Every later VIEW-CHANGE message must contain this certificate. */
  | { readonly type: 'prepared'; readonly certificate: Certificate }
  /** A checkpoint became stable. Later records may lie above the previous checkpoint's high watermark. */
  | { readonly type: 'stable'; readonly proof: readonly Checkpoint[] }
  /** The first record of a member that was restored from a backup. `state` is a snapshot of the service. */
  | { readonly type: 'restored'; readonly state: Uint8Array }
  | Image;

const storedSlotCodec = record<StoredSlot>({
  accepted: orNull(signedCodec('prePrepare')),
  prepared: orNull(certificateCodec),
  batches: list(batchCodec),
});

const RECORD_TYPES = ['left', 'entered', 'accepted', 'prepared', 'stable', 'image', 'restored'] as const;

export const recordCodec = messages<PbftRecord>(RECORD_TYPES, {
  left: { view: varint },
  entered: { newView: signedCodec('newView') },
  accepted: { prePrepare: signedCodec('prePrepare'), batch: batchCodec },
  prepared: { certificate: certificateCodec },
  stable: { proof: checkpointProofCodec },
  restored: { state: bytes },
  image: {
    view: varint,
    newView: orNull(signedCodec('newView')),
    proof: checkpointProofCodec,
    snapshots: list(record({ sequence: varint, state: bytes })),
    slots: list(pair(varint, storedSlotCodec)),
  },
});

export function encodePbftRecord(logRecord: PbftRecord): Uint8Array {
  return encodeShortLived((writer) => recordCodec.encode(writer, logRecord));
}

/** Throws `MalformedBytes` if the record cannot be decoded. */
export function decodePbftRecord(encodedRecord: Uint8Array): PbftRecord {
  const reader = new ByteReader(encodedRecord);
  const logRecord = recordCodec.decode(reader);
  reader.end();
  return logRecord;
}
