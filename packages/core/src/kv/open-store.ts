/**
 * One open store on disk: its storage engine, an overlay for each of the engine's key-value trees, and the state
 * machine that uses the overlays. An overlay buffers changes in memory until a checkpoint writes them to the engine.
 *
 * The "rules version" is the state machine version on which the cluster has agreed (see rules-version.ts).
 */
import { ByteReader, ByteWriter } from '../base/bytes.ts';
import { PolderError } from '../base/error.ts';
import { readFormat, writeFormat } from '../consensus/rules-version.ts';
import type { Engine } from './engine.ts';
import { ChecksummedEngine } from './integrity/checksummed-engine.ts';
import { corruptStoreError } from './integrity/damage.ts';
import { INTEGRITY_RULES, type IntegrityRules } from './integrity/rules.ts';
import { largeValueCodec, VersionsWithValues } from './large-values.ts';
import type { Lease } from './lease/lease.ts';
import { leasedKeyCodec, leaseValueCodec } from './lease/lease-table.ts';
import { OverlayStore } from './overlay-store.ts';
import { CHECKSUM_RULES } from './rules.ts';
import { KvStateMachine } from './state-machine.ts';
import type { Storage } from './storage.ts';
import { CURRENT_VERSION_CODEC, PAST_VERSION_CODEC, type Version } from './version.ts';

const FORMAT = 4;
/**
 * The tree for large values. Older releases reject a store that contains this tree, so an engine should create it
 * lazily. A transaction lists this tree only if large values have changed.
 */
export const LARGE_VALUES_TREE = 'values';
/** The trees that an engine must have. */
export const KV_TREES: readonly string[] = ['current', 'past', 'leases', 'leased', LARGE_VALUES_TREE];
/** The first rules version that has `LARGE_VALUES_TREE`. */
const LARGE_VALUES_MIN_VERSION = 3;

export interface Position {
  readonly index: number;
  readonly term: number;
}

export const START_POSITION: Position = { index: 0, term: 0 };

export interface OpenStoreOptions {
  /** The highest state machine version that this member supports. */
  readonly supportedRules: number;
  /** Called once, synchronously, when a read first detects damage. The callback must not use the store. */
  readonly onDamage: () => void;
  /** Switches for the integrity checks. Only tests override them, to inject bugs. */
  readonly integrityRules?: IntegrityRules;
}

export class OpenStore {
  readonly name: string;
  readonly engine: Engine;
  /** Wraps `engine` with checksums. All reads and writes pass through this wrapper. */
  readonly checksummedEngine: ChecksummedEngine;
  readonly #current: OverlayStore<Version>;
  readonly #past: OverlayStore<Version>;
  readonly #leases: OverlayStore<Lease>;
  readonly #leasedKeys: OverlayStore<Uint8Array>;
  readonly #largeValues: OverlayStore<Uint8Array>;
  /** All overlays with the names of their trees. */
  readonly #overlays: readonly (readonly [string, OverlayStore<unknown>])[];
  readonly machine: KvStateMachine;
  /** Log position of the last durable checkpoint. */
  durablePosition: Position = START_POSITION;
  /** The number of tasks that wait for a checkpoint, which is then not delayed for a light load. */
  checkpointWaiters = 0;
  readonly #onDamage: () => void;
  #damage: PolderError | null = null;

  /** Throws `CorruptStore`, `UnknownFormat` or `UnsupportedRules`. */
  constructor(name: string, rawEngine: Engine, options: OpenStoreOptions) {
    const { supportedRules, onDamage, integrityRules = INTEGRITY_RULES } = options;
    this.#onDamage = onDamage;
    this.name = name;
    this.engine = rawEngine;
    const engine = new ChecksummedEngine(rawEngine, {
      store: name,
      trees: KV_TREES,
      referencedTree: LARGE_VALUES_TREE,
      mutableTrees: ['current', 'leases', 'leased'],
      declaresChecksums,
      rules: integrityRules,
      onDamage: (error) => this.reportDamage(error),
    });
    this.checksummedEngine = engine;
    this.#current = new OverlayStore(engine.tree('current'), CURRENT_VERSION_CODEC);
    this.#past = new OverlayStore(engine.tree('past'), PAST_VERSION_CODEC);
    this.#leases = new OverlayStore(engine.tree('leases'), leaseValueCodec);
    this.#leasedKeys = new OverlayStore(engine.tree('leased'), leasedKeyCodec);
    this.#largeValues = new OverlayStore(engine.tree(LARGE_VALUES_TREE), largeValueCodec);
    const overlays = { current: this.#current, past: this.#past, leases: this.#leases, leased: this.#leasedKeys };
    this.#overlays = Object.entries({ ...overlays, [LARGE_VALUES_TREE]: this.#largeValues });
    const maySeparateValues = (): boolean => this.machine.rules.agreed >= LARGE_VALUES_MIN_VERSION;
    const current = new VersionsWithValues('current', this.#current, this.#largeValues, maySeparateValues);
    const stores = { ...overlays, current, past: new VersionsWithValues('past', this.#past, this.#largeValues) };
    // With 'shared', keys and values point into the log entries instead of being copied. The log keeps each entry
    // anyway, until the engine has stored its changes.
    this.machine = new KvStateMachine(
      () => stores,
      'shared',
      supportedRules,
      (error) => this.reportDamage(error),
    );
    if (engine.record !== null) this.#loadRecordOrThrowCorrupt(engine.record);
  }

  /** The first `CorruptStore` error found in the data on disk, or null. */
  get damage(): PolderError | null {
    return this.#damage;
  }

  reportDamage(error: PolderError): void {
    if (this.#damage !== null) return;
    this.#damage = error;
    this.#onDamage();
  }

  /** Size of all changes that are not on disk yet. The sum is unrolled, because this getter runs for every entry. */
  get overlayBytes(): number {
    const leasesBytes = this.#leases.overlayBytes + this.#leasedKeys.overlayBytes;
    const versionsBytes = this.#current.overlayBytes + this.#past.overlayBytes + this.#largeValues.overlayBytes;
    return versionsBytes + leasesBytes + this.checksummedEngine.plannedBytes;
  }

  /** `overlayBytes`, excluding the changes that a checkpoint is already writing. */
  get activeBytes(): number {
    const leasesBytes = this.#leases.activeBytes + this.#leasedKeys.activeBytes;
    return this.#current.activeBytes + this.#past.activeBytes + this.#largeValues.activeBytes + leasesBytes;
  }

  /** Starts a checkpoint. Its outcome arrives as a disk event with `token`, and must be passed to `settle`. */
  commit(token: number, term: number): void {
    this.machine.dropPrepared();
    const hasValueChanges = this.#largeValues.activeBytes > 0;
    const changes = new Map(this.#overlays.map(([name, overlay]) => [name, overlay.freeze(this.engine.memory)]));
    if (!hasValueChanges) changes.delete(LARGE_VALUES_TREE);
    const keyCounts = this.#overlays.map(([, overlay]) => overlay.size);
    this.checksummedEngine.commit(
      token,
      { changes, record: this.#encodeRecord(term) },
      this.#mayUseChecksums ? keyCounts : null,
    );
  }

  get #mayUseChecksums(): boolean {
    return Math.max(this.machine.rules.agreed, this.machine.stagedRulesVersion) >= CHECKSUM_RULES;
  }

  /**
   * Data written by an older release has no checksums. Schedules about `maxBytes` of such data to be checksummed at the
   * next checkpoint. Returns false if there is nothing to do right now. Call this method only once the members' hashes
   * agree, or damaged data would get a valid checksum.
   */
  planChecksumBackfill(maxBytes: number): boolean {
    return this.#mayUseChecksums && this.checksummedEngine.planBackfill(maxBytes);
  }

  settle(outcome: 'done' | 'error', position: Position): void {
    if (outcome === 'error') this.machine.dropPrepared();
    this.checksummedEngine.settle(outcome);
    for (const [name, overlay] of this.#overlays) {
      if (outcome === 'error') overlay.thaw();
      else overlay.onCommitted(this.checksummedEngine.tree(name));
    }
    if (outcome === 'done') this.durablePosition = position;
  }

  close(): void {
    this.machine.dropPrepared();
    for (const [, overlay] of this.#overlays) overlay.close();
  }

  save(writer: ByteWriter): void {
    writer.string(this.name);
    writePosition(writer, this.durablePosition);
    writeFormat(writer, FORMAT, this.machine.rules.agreed);
    this.machine.saveRecord(writer);
    for (const [, overlay] of this.#overlays) overlay.saveOverlay(writer);
    writer.bool(this.#mayUseChecksums);
    if (this.#mayUseChecksums) this.checksummedEngine.save(writer);
    writer.string(this.#damage?.message ?? '');
  }

  static load(reader: ByteReader, storage: Storage, options: OpenStoreOptions): OpenStore {
    const name = reader.string();
    const store = new OpenStore(name, storage.engine(name), options);
    store.durablePosition = readPosition(reader);
    store.machine.loadRecord(reader, readFormat(reader, FORMAT) ?? 0);
    for (const [, overlay] of store.#overlays) overlay.loadOverlay(reader);
    if (reader.bool()) store.checksummedEngine.load(reader);
    const damage = reader.string();
    if (damage !== '') store.#damage = new PolderError('CorruptStore', damage);
    return store;
  }

  #encodeRecord(term: number): Uint8Array {
    const writer = new ByteWriter();
    writeFormat(writer, FORMAT, this.machine.rules.agreed);
    writer.varint(term);
    this.machine.saveRecord(writer);
    return writer.finish();
  }

  /** Loads the engine's metadata record. If the record has no checksum, a decoding error is the only sign of damage. */
  #loadRecordOrThrowCorrupt(record: Uint8Array): void {
    try {
      this.#loadRecord(record);
    } catch (cause) {
      if (!(cause instanceof PolderError) || cause.code !== 'MalformedBytes') throw cause;
      throw corruptStoreError(this.name, 'its state record is malformed', cause);
    }
  }

  #loadRecord(record: Uint8Array): void {
    const reader = new ByteReader(record);
    const rulesVersion = readFormat(reader, FORMAT);
    if (rulesVersion === null) {
      throw new PolderError(
        'UnknownFormat',
        `${this.name} was written by another version of Polder. Run that version.`,
      );
    }
    const term = reader.varint();
    this.machine.loadRecord(reader, rulesVersion);
    reader.end();
    this.durablePosition = { index: this.machine.appliedIndex(), term };
  }
}

/**
 * Whether the record's header declares a rules version that uses checksums. Only the first byte of the version's varint
 * is read, which is enough for versions below 128.
 */
function declaresChecksums(record: Uint8Array): boolean {
  const header = Uint8Array.of(record[0] ?? 0, (record[1] ?? 0) & 0x7f);
  return (readFormat(new ByteReader(header), FORMAT) ?? 0) >= CHECKSUM_RULES;
}

export function writePosition(writer: ByteWriter, { index, term }: Position): void {
  writer.varint(index);
  writer.varint(term);
}

export function readPosition(reader: ByteReader): Position {
  return { index: reader.varint(), term: reader.varint() };
}
