import { ByteReader, ByteWriter } from '../base/bytes.ts';
import {
  bytes,
  type FieldSerializer,
  list,
  objectCodec,
  orNull,
  SerializableState,
  varint,
} from '../consensus/codecs.ts';
import { type Arena, QUEUED } from './arena.ts';
import { KEY_STATE, type KeyState, STORE_METADATA, type StoreMetadata } from './record.ts';
import { NONE } from './rows.ts';
import type { Table } from './table.ts';
import { VERSION, type Version } from './version.ts';

export interface CheckpointPiece {
  /** The store's metadata. Set only in the first piece. */
  readonly standing: StoreMetadata | null;
  /** Versions whose causal dependencies had not all arrived when the checkpoint started. */
  readonly uncovered: readonly Version[];
  /** The versions of some keys, one element per key. */
  readonly held: readonly KeyState[];
}

const PREIMAGES = list(bytes);
/** Preimages share buffers of this size. */
const PREIMAGE_BUFFER_BYTES = 16 * 1_024;

/**
 * Reads a point-in-time view of the store, piece by piece, while the store keeps changing. The store announces each
 * change beforehand (copy-on-write), so no step has to copy the whole store. A key is read at its first row.
 *
 *   feed:  [already read]  #position  [unread, or saved as a preimage]  #end  [later changes]
 */
export class Checkpoint extends SerializableState {
  /** The store's metadata, or null once it has been read. */
  #metadata: StoreMetadata | null;
  /** The encoded states of the keys that changed before they were read. */
  #changedKeys: Uint8Array[] = [];
  /** The encoded versions that left the delivery queue before they were read. */
  #dequeuedVersions: Uint8Array[] = [];
  #writer: ByteWriter | undefined;
  /** The next feed position to read. */
  #position = 0;
  /** The end of the feed when the checkpoint started. */
  #end: number;

  constructor(metadata: StoreMetadata | null, end: number) {
    super();
    this.#metadata = metadata;
    this.#end = end;
  }

  beforeChange(table: Table, slot: number): void {
    if (table.getChangedAt(slot) < this.#end && this.#isUnread(table.arena, table.getFirstRow(slot)))
      this.#changedKeys.push(this.#encode((writer) => KEY_STATE.encode(writer, table.getState(slot))));
  }

  beforeDequeue(arena: Arena, row: number): void {
    if (this.#isUnread(arena, row))
      this.#dequeuedVersions.push(this.#encode((writer) => VERSION.encode(writer, arena.decode(row))));
  }

  /** Returns the next piece, of about `sizeBytes` and `maxKeys` keys. */
  read(table: Table, sizeBytes: number, maxKeys: number): CheckpointPiece & { readonly isLast: boolean } {
    const { arena } = table;
    const piece = { standing: this.#metadata, uncovered: [] as Version[], held: [] as KeyState[] };
    this.#metadata = null;
    let remainingBytes = sizeBytes;
    let remainingKeys = maxKeys;
    const hasRoom = (): boolean => remainingKeys-- > 0 && remainingBytes > 0;
    const takePreimage = (preimages: Uint8Array[]): ByteReader => {
      const preimage = preimages.pop() as Uint8Array;
      remainingBytes -= preimage.length;
      return new ByteReader(preimage, 'shared');
    };
    while (this.#changedKeys.length > 0 && hasRoom())
      piece.held.push(KEY_STATE.decode(takePreimage(this.#changedKeys)));
    while (this.#dequeuedVersions.length > 0 && hasRoom())
      piece.uncovered.push(VERSION.decode(takePreimage(this.#dequeuedVersions)));
    const nextPosition = arena.scan(this.#position, (row, position) => {
      if (position >= this.#end || !hasRoom()) return false;
      const slot = table.findSlotStartingAt(row);
      if (slot !== NONE && table.getChangedAt(slot) < this.#end) {
        piece.held.push(table.getState(slot));
        remainingBytes -= table.getSizeBytes(slot);
      }
      if (arena.getRoles(row) & QUEUED) {
        piece.uncovered.push(arena.decode(row));
        remainingBytes -= arena.getSizeBytes(row);
      }
      return true;
    });
    this.#position = nextPosition ?? this.#end;
    const hasPreimages = this.#changedKeys.length + this.#dequeuedVersions.length > 0;
    return { ...piece, isLast: this.#position >= this.#end && !hasPreimages };
  }

  #isUnread(arena: Arena, row: number): boolean {
    const position = arena.getPosition(row);
    return position >= this.#position && position < this.#end;
  }

  #encode(write: (writer: ByteWriter) => void): Uint8Array {
    this.#writer ??= new ByteWriter(PREIMAGE_BUFFER_BYTES);
    write(this.#writer);
    return this.#writer.take();
  }

  serializeFields(field: FieldSerializer): void {
    this.#metadata = field(orNull(STORE_METADATA), this.#metadata);
    this.#changedKeys = field(PREIMAGES, this.#changedKeys);
    this.#dequeuedVersions = field(PREIMAGES, this.#dequeuedVersions);
    this.#position = field(varint, this.#position);
    this.#end = field(varint, this.#end);
  }
}

export const CHECKPOINT = objectCodec(() => new Checkpoint(null, 0));
