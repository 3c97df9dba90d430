import { type FieldSerializer, list, orNull, SerializableState, varint } from '../consensus/codecs.ts';
import { QUEUED } from './arena.ts';
import {
  EMPTY_KEY_STATE,
  KEY_STATE,
  type KeyState,
  listVersions,
  STORE_METADATA,
  type StoreMetadata,
} from './record.ts';
import { NONE } from './rows.ts';
import { addToState, type Table } from './table.ts';
import { sizeOfVersion, VERSION, type Version } from './version.ts';

export interface CheckpointPiece {
  /** The store's metadata. Set only in the first piece. */
  readonly standing: StoreMetadata | null;
  /** Versions whose causal dependencies had not all arrived when the checkpoint started. */
  readonly uncovered: readonly Version[];
  /** The versions of some keys, one element per key. */
  readonly held: readonly KeyState[];
}

/** The pinned rows of a key, each followed by the roles that it had. */
type PinnedKey = number[];

const KEY_STATES = list(KEY_STATE);
const VERSIONS = list(VERSION);

/**
 * Reads a point-in-time view of the store, piece by piece, while the store keeps changing. The store announces each
 * change beforehand, and the checkpoint pins the versions that it has yet to read, so it copies none. A key is read at
 * its first row.
 *
 *   feed:  [already read]  #position  [unread, or pinned as a preimage]  #end  [later changes]
 */
export class Checkpoint extends SerializableState {
  readonly #table: Table;
  /** The store's metadata, or null once it has been read. */
  #metadata: StoreMetadata | null;
  /** The keys that changed before they were read. Pins are not saved, so `load` gives decoded states instead. */
  #changedKeys: (PinnedKey | KeyState)[] = [];
  /** Likewise, the versions that left the delivery queue before they were read. */
  #dequeuedVersions: (number | Version)[] = [];
  /** The next feed position to read. */
  #position = 0;
  /** The end of the feed when the checkpoint started. */
  #end: number;

  constructor(table: Table, metadata: StoreMetadata | null) {
    super();
    this.#table = table;
    this.#metadata = metadata;
    this.#end = table.arena.end;
  }

  beforeChange(slot: number): void {
    const table = this.#table;
    if (table.getChangedAt(slot) >= this.#end || !this.#isUnread(table.getFirstRow(slot))) return;
    const rows = table.listChain(slot);
    for (const row of rows) table.arena.pin(row);
    this.#changedKeys.push(rows.flatMap((row) => [row, table.arena.getRoles(row)]));
  }

  beforeDequeue(row: number): void {
    if (!this.#isUnread(row)) return;
    this.#table.arena.pin(row);
    this.#dequeuedVersions.push(row);
  }

  /** Returns the next piece, of about `sizeBytes` and `maxKeys` keys. */
  read(sizeBytes: number, maxKeys: number): CheckpointPiece & { readonly isLast: boolean } {
    const table = this.#table;
    const piece = { standing: this.#metadata, uncovered: [] as Version[], held: [] as KeyState[] };
    this.#metadata = null;
    let remainingBytes = sizeBytes;
    let remainingKeys = maxKeys;
    const hasRoom = (): boolean => remainingKeys-- > 0 && remainingBytes > 0;
    const addKey = (state: KeyState): void => {
      piece.held.push(state);
      for (const version of listVersions(state)) remainingBytes -= sizeOfVersion(version);
    };
    const addQueued = (version: Version): void => {
      piece.uncovered.push(version);
      remainingBytes -= sizeOfVersion(version);
    };
    while (this.#changedKeys.length > 0 && hasRoom()) {
      const preimage = this.#changedKeys.pop() as PinnedKey | KeyState;
      addKey(this.#decodeKey(preimage));
      this.#unpin(preimage);
    }
    while (this.#dequeuedVersions.length > 0 && hasRoom()) {
      const preimage = this.#dequeuedVersions.pop() as number | Version;
      addQueued(this.#decodeVersion(preimage));
      this.#unpin(preimage);
    }
    const nextPosition = table.arena.scan(this.#position, (row, position) => {
      if (position >= this.#end || !hasRoom()) return false;
      const slot = table.findSlotStartingAt(row);
      if (slot !== NONE && table.getChangedAt(slot) < this.#end) addKey(table.getState(slot));
      if (table.arena.getRoles(row) & QUEUED) addQueued(table.arena.decode(row));
      return true;
    });
    this.#position = nextPosition ?? this.#end;
    const hasPreimages = this.#changedKeys.length + this.#dequeuedVersions.length > 0;
    return { ...piece, isLast: this.#position >= this.#end && !hasPreimages };
  }

  /** Must be called if the checkpoint is abandoned before its last piece. */
  close(): void {
    for (const preimage of this.#changedKeys.splice(0)) this.#unpin(preimage);
    for (const preimage of this.#dequeuedVersions.splice(0)) this.#unpin(preimage);
  }

  #isUnread(row: number): boolean {
    const position = this.#table.arena.getPosition(row);
    return position >= this.#position && position < this.#end;
  }

  #decodeKey(preimage: PinnedKey | KeyState): KeyState {
    if (!Array.isArray(preimage)) return preimage;
    let state = EMPTY_KEY_STATE;
    for (let i = 0; i < preimage.length; i += 2)
      state = addToState(state, this.#decodeVersion(preimage[i] as number), preimage[i + 1] as number);
    return state;
  }

  #decodeVersion(preimage: number | Version): Version {
    return typeof preimage === 'number' ? this.#table.arena.decode(preimage) : preimage;
  }

  #unpin(preimage: PinnedKey | KeyState | number | Version): void {
    const { arena } = this.#table;
    if (typeof preimage === 'number') arena.unpin(preimage);
    else if (Array.isArray(preimage)) for (let i = 0; i < preimage.length; i += 2) arena.unpin(preimage[i] as number);
  }

  serializeFields(field: FieldSerializer): void {
    this.#metadata = field(orNull(STORE_METADATA), this.#metadata);
    const keys = this.#changedKeys.map((preimage) => this.#decodeKey(preimage));
    const loadedKeys = field(KEY_STATES, keys);
    if (loadedKeys !== keys) this.#changedKeys = loadedKeys;
    const versions = this.#dequeuedVersions.map((preimage) => this.#decodeVersion(preimage));
    const loadedVersions = field(VERSIONS, versions);
    if (loadedVersions !== versions) this.#dequeuedVersions = loadedVersions;
    this.#position = field(varint, this.#position);
    this.#end = field(varint, this.#end);
  }
}
