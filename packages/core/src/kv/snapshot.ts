/**
 * Writes and reads the KV state as a stream of blocks, incrementally. The same state always gives the same bytes.
 *
 * Header block: format, rules version (if above 0), applied index, configuration, sessions, users and roles, revision,
 * compact revision + 1, lease count, current-version count, past-version count, and the registers' membership (since
 * rules version 2).
 *
 * Data blocks: leases, then current versions, then past versions, each in order and never split across blocks.
 */
import { assert } from '../base/assert.ts';
import { ByteReader, ByteWriter, EMPTY_BYTES } from '../base/bytes.ts';
import type { PolderError } from '../base/error.ts';
import { orNull } from '../consensus/codecs.ts';
import { type Membership, membershipCodec } from '../consensus/epochs.ts';
import { readFormat, writeFormat } from '../consensus/rules-version.ts';
import { SessionTable } from '../consensus/sessions.ts';
import type { SnapshotSource, SnapshotStage } from '../consensus/state-machine.ts';
import { AuthTable } from './auth/auth-table.ts';
import { successor } from './bounds.ts';
import { corruptStoreError } from './integrity/damage.ts';
import { type Lease, leaseCodec, NO_LEASE, readLeaseId, writeLeaseId } from './lease/lease.ts';
import type { LeaseTable } from './lease/lease-table.ts';
import type { OrderedStore } from './ordered-store.ts';
import { BlockReader, encodeBlock, malformedSnapshot } from './snapshot-blocks.ts';
import type { Version } from './version.ts';
import type { StagedVersions, VersionsView } from './versioned-store.ts';

const FORMAT = 6;
/** A block is closed as soon as it reaches this size, so its last item may extend beyond it. */
const BLOCK_BYTES = 32 * 1024;
/** Maximum initial buffer size for one `read`. A small state reserves only `ESTIMATED_ITEM_BYTES` per item. */
const MAX_RESERVED_BYTES = 512 * 1024;
const ESTIMATED_ITEM_BYTES = 256;
const SECTIONS = ['head', 'leases', 'current', 'past', 'end'] as const;

/** Everything in the state except the versions and leases. */
export interface KvScalars {
  /** The version of the state machine's semantics that the cluster has agreed on (see rules.ts). */
  readonly rulesVersion: number;
  readonly appliedIndex: number;
  readonly configuration: Uint8Array;
  /**
   * The membership of the leaderless registers, or null for the cluster's initial members. Saved only if `rules >= 2`.
   */
  readonly registers: Membership | null;
  readonly sessions: SessionTable;
  readonly auth: AuthTable;
}

/** The state as it was when the snapshot was opened. */
export interface KvView extends VersionsView {
  readonly leases: OrderedStore<Lease>;
}

/** Receives the versions and leases of a snapshot. */
export interface StagedState {
  readonly versions: StagedVersions;
  readonly leases: LeaseTable;
}

interface Position {
  section: (typeof SECTIONS)[number];
  /** The last key that was read in the section. */
  lastKey: Uint8Array;
  /** Number of items that were read in the section. */
  itemCount: number;
  crc: number;
  /** The unread remainder of the current block. */
  unreadBytes: Uint8Array;
}

/** Streams a snapshot. Keeps at most one block in memory besides the bytes being returned. */
export class KvSnapshotSource implements SnapshotSource {
  readonly index: number;
  readonly #view: KvView;
  readonly #onCorruption: (error: PolderError) => void;
  readonly #head: Uint8Array;
  readonly #reservedBytes: number;
  /** Reused for every block. Most blocks are only a little larger than `BLOCK_BYTES`. */
  readonly #contentWriter: ByteWriter;
  #position: Position;

  constructor(scalars: KvScalars, view: KvView, onCorruption: (error: PolderError) => void) {
    this.#onCorruption = onCorruption;
    this.index = scalars.appliedIndex;
    this.#view = view;
    const { revision, compacted, leases, current, past } = view;
    const counts = { leaseCount: leases.size, currentCount: current.size, pastCount: past.size };
    this.#head = encodeHead({ scalars, revision, compactRevision: compacted, ...counts });
    this.#reservedBytes = Math.min(
      MAX_RESERVED_BYTES,
      (1 + leases.size + current.size + past.size) * ESTIMATED_ITEM_BYTES,
    );
    this.#contentWriter = new ByteWriter(Math.min(2 * BLOCK_BYTES, this.#reservedBytes));
    this.#position = { section: 'head', lastKey: EMPTY_BYTES, itemCount: 0, crc: 0, unreadBytes: EMPTY_BYTES };
  }

  read(maxBytes: number): Uint8Array {
    return this.#read(this.#position, maxBytes);
  }

  rest(): Uint8Array {
    return this.#read({ ...this.#position }, Number.MAX_SAFE_INTEGER);
  }

  close(): void {
    this.#position = { section: 'end', lastKey: EMPTY_BYTES, itemCount: 0, crc: 0, unreadBytes: EMPTY_BYTES };
    this.#view.leases.close();
    this.#view.current.close();
    this.#view.past.close();
  }

  #read(position: Position, maxBytes: number): Uint8Array {
    const output = new ByteWriter(Math.min(maxBytes, this.#reservedBytes));
    while (output.length < maxBytes) {
      if (position.unreadBytes.length === 0) this.#encodeNextBlock(position);
      if (position.unreadBytes.length === 0) break;
      const chunk = position.unreadBytes.subarray(0, maxBytes - output.length);
      output.raw(chunk);
      position.unreadBytes = position.unreadBytes.subarray(chunk.length);
    }
    return output.take();
  }

  #encodeNextBlock(position: Position): void {
    let content: Uint8Array = EMPTY_BYTES;
    while (content.length === 0 && position.section !== 'end') {
      content = this.#encodeContent(position);
      if (content.length > 0 && position.section !== 'head') continue;
      position.section = SECTIONS[SECTIONS.indexOf(position.section) + 1] ?? 'end';
      position.lastKey = EMPTY_BYTES;
      position.itemCount = 0;
    }
    if (content.length === 0) return;
    const { block, crc } = encodeBlock(content, position.crc);
    position.unreadBytes = block;
    position.crc = crc;
  }

  #encodeContent(position: Position): Uint8Array {
    switch (position.section) {
      case 'head':
        return this.#head;
      case 'leases':
        return this.#encodeItems(position, this.#view.leases, (itemWriter, lease) =>
          leaseCodec.encode(itemWriter, lease),
        );
      case 'current':
      case 'past':
        return this.#encodeItems(position, this.#view[position.section], writeVersion);
      case 'end':
        return EMPTY_BYTES;
    }
  }

  #encodeItems<Item>(
    position: Position,
    store: OrderedStore<Item>,
    write: (writer: ByteWriter, item: Item) => void,
  ): Uint8Array {
    const writer = this.#contentWriter;
    writer.clear();
    store.scan(position.lastKey.length === 0 ? EMPTY_BYTES : successor(position.lastKey), null, (key, item) => {
      write(writer, item);
      position.lastKey = key;
      position.itemCount++;
      // Do not stop at the last item. A tree verifies its digest only when a scan reaches the end, and that check must
      // pass before the last item is sent.
      return writer.length < BLOCK_BYTES || position.itemCount === store.size;
    });
    // Fail now if items are missing. Otherwise the user would find out only on trying to restore the backup.
    if (writer.length === 0 && position.itemCount !== store.size) {
      const error = corruptStoreError(
        'The store',
        `the tree "${position.section}" has ${position.itemCount} keys instead of ${store.size}`,
      );
      this.#onCorruption(error);
      throw error;
    }
    return writer.finish();
  }
}

/** Receives a snapshot. Leases and versions go straight into their stores; only an incomplete block is buffered. */
export class KvSnapshotStage implements SnapshotStage {
  readonly #createStagedState: (head: Head) => StagedState;
  readonly #install: (scalars: KvScalars, staged: StagedState) => void;
  readonly #blocks = new BlockReader();
  #head: Uint8Array = EMPTY_BYTES;
  #scalars: KvScalars | null = null;
  #stagedState: StagedState | null = null;
  /** Number of items of each kind that are still missing. */
  #remainingLeases = 0;
  #remainingCurrent = 0;
  #remainingPast = 0;

  constructor(
    createStagedState: (head: Head) => StagedState,
    install: (scalars: KvScalars, staged: StagedState) => void,
  ) {
    this.#createStagedState = createStagedState;
    this.#install = install;
  }

  /** Whether the complete snapshot has been received. */
  get whole(): boolean {
    const remaining = this.#remainingLeases + this.#remainingCurrent + this.#remainingPast;
    return this.#stagedState !== null && remaining === 0 && this.#blocks.isEmpty;
  }

  write(bytes: Uint8Array): void {
    this.#blocks.write(bytes, (content) => this.#onBlock(content));
  }

  #onBlock(content: Uint8Array): void {
    if (this.#stagedState === null) return this.#onHead(new Uint8Array(content));
    const reader = new ByteReader(content);
    while (reader.remaining > 0) {
      if (this.#remainingLeases === 0) {
        this.#addVersion(this.#stagedState, readVersion(reader));
      } else {
        this.#stagedState.leases.add(leaseCodec.decode(reader));
        this.#remainingLeases--;
      }
    }
  }

  #addVersion({ versions, leases }: StagedState, version: Version): void {
    const isPast = this.#remainingCurrent === 0;
    if (isPast && this.#remainingPast === 0)
      throw malformedSnapshot('it has more versions than its first block announces');
    versions.add(version, isPast);
    if (isPast) {
      this.#remainingPast--;
    } else {
      this.#remainingCurrent--;
      leases.moveKey(version.key, NO_LEASE, version.lease);
    }
  }

  #onHead(head: Uint8Array): void {
    const decoded = decodeHead(head);
    this.#stagedState = this.#createStagedState(decoded);
    this.#remainingLeases = decoded.leaseCount;
    this.#remainingCurrent = decoded.currentCount;
    this.#remainingPast = decoded.pastCount;
    this.#scalars = decoded.scalars;
    this.#head = head;
  }

  install(): void {
    assert(this.#scalars !== null && this.#stagedState !== null && this.whole, 'only a complete snapshot is installed');
    this.#install(this.#scalars, this.#stagedState);
  }

  discard(): void {
    this.#stagedState?.versions.discard();
    this.#stagedState?.leases.close();
  }

  save(writer: ByteWriter): void {
    this.saveScalars(writer);
    if (this.#stagedState === null) return;
    const { versions, leases } = this.#stagedState;
    const allLeases = leases.all();
    writer.varint(allLeases.length);
    for (const lease of allLeases) leaseCodec.encode(writer, lease);
    const { current, past } = versions.stores;
    for (const store of [current, past]) {
      writer.varint(store.size);
      store.scan(EMPTY_BYTES, null, (key, version) => {
        writer.bytes(key);
        writeVersion(writer, version);
        return true;
      });
    }
  }

  load(reader: ByteReader): void {
    this.loadScalars(reader);
    if (this.#stagedState === null) return;
    const { versions, leases } = this.#stagedState;
    for (let remaining = reader.varint(); remaining > 0; remaining--) leases.add(leaseCodec.decode(reader));
    const { current, past } = versions.stores;
    for (const store of [current, past]) {
      for (let remaining = reader.varint(); remaining > 0; remaining--) {
        const [key, version] = [reader.bytes(), readVersion(reader)];
        store.put(key, version);
        if (store === current) leases.moveKey(key, NO_LEASE, version.lease);
      }
    }
  }

  /** Saves everything except versions and leases, for a caller that saves the stores itself. */
  saveScalars(writer: ByteWriter): void {
    this.#blocks.save(writer);
    writer.bytes(this.#head);
    if (this.#stagedState === null) return;
    for (const remaining of [this.#remainingLeases, this.#remainingCurrent, this.#remainingPast])
      writer.varint(remaining);
    this.#stagedState.versions.saveScalars(writer);
  }

  loadScalars(reader: ByteReader): void {
    this.#blocks.load(reader);
    const head = reader.bytes();
    if (head.length === 0) return;
    this.#onHead(head);
    this.#remainingLeases = reader.varint();
    this.#remainingCurrent = reader.varint();
    this.#remainingPast = reader.varint();
    this.#stagedState?.versions.loadScalars(reader);
  }
}

/** The content of the first block. */
export interface Head {
  readonly scalars: KvScalars;
  readonly revision: number;
  /** The compacted revision, or -1. */
  readonly compactRevision: number;
  readonly leaseCount: number;
  readonly currentCount: number;
  readonly pastCount: number;
}

export function encodeHead(head: Head): Uint8Array {
  const { scalars, revision, compactRevision, leaseCount, currentCount, pastCount } = head;
  const writer = new ByteWriter();
  writeFormat(writer, FORMAT, scalars.rulesVersion);
  writer.varint(scalars.appliedIndex);
  writer.bytes(scalars.configuration);
  scalars.sessions.save(writer);
  scalars.auth.save(writer);
  for (const value of [revision, compactRevision + 1, leaseCount, currentCount, pastCount]) writer.varint(value);
  if (scalars.rulesVersion >= 2) orNull(membershipCodec).encode(writer, scalars.registers);
  return writer.finish();
}

/** Decodes the first block. Throws `MalformedBytes`. */
export function decodeHead(head: Uint8Array): Head {
  const reader = new ByteReader(head);
  const rulesVersion = readFormat(reader, FORMAT);
  if (rulesVersion === null) throw malformedSnapshot('another version of Polder wrote it', 'Use that version.');
  const [appliedIndex, configuration, sessions] = [reader.varint(), reader.bytes(), new SessionTable()];
  sessions.load(reader);
  const auth = new AuthTable();
  auth.load(reader);
  const [revision, compactRevision] = [reader.varint(), reader.varint() - 1];
  const [leaseCount, currentCount, pastCount] = [reader.varint(), reader.varint(), reader.varint()];
  const registers = rulesVersion >= 2 ? orNull(membershipCodec).decode(reader) : null;
  reader.end();
  const scalars = { rulesVersion, appliedIndex, configuration, registers, sessions, auth };
  return { scalars, revision, compactRevision, leaseCount, currentCount, pastCount };
}

function writeVersion(writer: ByteWriter, version: Version): void {
  writer.bytes(version.key);
  writer.varint(version.modRevision);
  writer.varint(version.sub);
  writer.varint(version.endRevision);
  writer.bool(version.value !== null);
  if (version.value === null) return;
  writeLeaseId(writer, version.lease);
  writer.varint(version.createRevision);
  writer.varint(version.version);
  writer.bytes(version.value);
}

export function readVersion(reader: ByteReader): Version {
  const key = reader.bytes();
  const modRevision = reader.varint();
  const sub = reader.varint();
  const endRevision = reader.varint();
  if (key.length === 0) throw malformedSnapshot('it has an empty key');
  if (sub > 0xffffffff) throw malformedSnapshot('it has an impossible revision');
  if (!reader.bool())
    return { key, createRevision: 0, modRevision, sub, endRevision, version: 0, value: null, lease: NO_LEASE };
  const lease = readLeaseId(reader);
  const createRevision = reader.varint();
  return { key, createRevision, modRevision, sub, endRevision, version: reader.varint(), value: reader.bytes(), lease };
}
