/** Executes committed batches, deduplicates requests, and keeps snapshots. Section numbers refer to the PBFT paper. */
import { ByteReader, type ByteWriter, encodeToBytes } from '../../base/bytes.ts';
import { bytes, list, record, sortedMap, varint } from '../codecs.ts';
import type { ExecutedRequest, Service, Signer } from './contract.ts';
import type { Request } from './message.ts';
import type { PbftRules } from './rules.ts';
import { Snapshot } from './snapshot.ts';

/** The timestamp and result of a client's last executed request (§4.1). */
export type LastReply = Omit<ExecutedRequest, 'client'>;

const lastRepliesCodec = sortedMap(record<LastReply>({ timestamp: varint, result: bytes }));

const snapshotsCodec = list(record<Pick<Snapshot, 'sequence' | 'state'>>({ sequence: varint, state: bytes }));

export interface ExecutionOptions {
  readonly service: Service;
  readonly signer: Signer;
  /** Chunk size for state transfer. */
  readonly partBytes: number;
  readonly rules: PbftRules;
}

export class Execution {
  readonly #options: ExecutionOptions;
  #sequence = 0;
  /**
   * The last reply to each client (§4.1). Its timestamp identifies duplicate requests, which get the same reply again.
   */
  #lastReplies = new Map<number, LastReply>();
  /** The snapshot of the last stable checkpoint that this member has reached, followed by any later snapshots. */
  #snapshots: Snapshot[];

  constructor(options: ExecutionOptions) {
    this.#options = options;
    this.#snapshots = [this.#buildSnapshot()];
  }

  get sequence(): number {
    return this.#sequence;
  }

  get snapshots(): readonly Snapshot[] {
    return this.#snapshots;
  }

  lastReply(client: number): LastReply | null {
    return this.#lastReplies.get(client) ?? null;
  }

  /** Executes the next batch. Returns the requests that were not duplicates. */
  execute(batch: readonly Request[]): ExecutedRequest[] {
    const { rules, service } = this.#options;
    const executed: ExecutedRequest[] = [];
    this.#sequence++;
    for (const { client, timestamp, operation } of batch) {
      if (!rules.isNew(timestamp, this.#lastReplies.get(client)?.timestamp ?? 0)) continue;
      const result = service.execute(operation, client);
      this.#lastReplies.set(client, { timestamp, result });
      executed.push({ client, timestamp, result });
    }
    return executed;
  }

  takeSnapshot(): Snapshot {
    const snapshot = this.#buildSnapshot();
    this.#snapshots.push(snapshot);
    return snapshot;
  }

  /** Drops the snapshots older than the stable checkpoint, but always keeps the newest snapshot. */
  dropSnapshotsBefore(stableSequence: number): void {
    this.#snapshots = this.#snapshots.filter(
      ({ sequence }) => sequence >= stableSequence || sequence === this.#newestSnapshotSequence(),
    );
  }

  install(sequence: number, state: Uint8Array): void {
    const reader = new ByteReader(state);
    this.#sequence = sequence;
    this.#lastReplies = lastRepliesCodec.decode(reader);
    this.#options.service.install(reader.bytes());
    this.#snapshots = [this.#toSnapshot(sequence, state)];
  }

  /** Replaces the initial state with a snapshot of the service, as if `sequence` batches had produced it. */
  startFrom(sequence: number, serviceState: Uint8Array): void {
    this.install(sequence, encodeState(new Map(), serviceState));
  }

  /** Restores the snapshots and installs the newest as the current state. */
  recover(snapshots: readonly { readonly sequence: number; readonly state: Uint8Array }[]): void {
    const last = snapshots.at(-1);
    if (last === undefined) return;
    this.install(last.sequence, last.state);
    this.#snapshots = snapshots.map(({ sequence, state }) => this.#toSnapshot(sequence, state));
  }

  save(writer: ByteWriter): void {
    writer.varint(this.#sequence);
    writer.bytes(this.encodeState());
    snapshotsCodec.encode(writer, this.#snapshots);
  }

  load(reader: ByteReader): void {
    this.install(reader.varint(), reader.bytes());
    this.#snapshots = snapshotsCodec.decode(reader).map(({ sequence, state }) => this.#toSnapshot(sequence, state));
  }

  #newestSnapshotSequence(): number {
    return this.#snapshots.at(-1)?.sequence ?? 0;
  }

  #buildSnapshot(): Snapshot {
    return this.#toSnapshot(this.#sequence, this.encodeState());
  }

  #toSnapshot(sequence: number, state: Uint8Array): Snapshot {
    return new Snapshot(sequence, state, this.#options.partBytes, this.#options.signer);
  }

  encodeState(): Uint8Array {
    const { rules, service } = this.#options;
    return encodeState(rules.keepsReplies() ? this.#lastReplies : new Map(), service.snapshot());
  }
}

function encodeState(lastReplies: Map<number, LastReply>, serviceState: Uint8Array): Uint8Array {
  return encodeToBytes((writer) => {
    lastRepliesCodec.encode(writer, lastReplies);
    writer.bytes(serviceState);
  });
}
