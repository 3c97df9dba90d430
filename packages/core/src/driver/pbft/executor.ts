/**
 * Adapts a log-based state machine to PBFT. Each command becomes an entry, so indexes, sessions and deduplication work
 * as with the other protocols.
 *
 * An entry also needs a term, which the store uses to detect stale commands (such as a lease expiry) from an earlier
 * leader. Views cannot serve as terms, because members may execute the same request in different views. So the term is
 * part of the replicated state. Each new primary requests a new term and thereby becomes the timekeeper: the member
 * that proposes time-triggered commands.
 *
 * The request for a cluster's first term may carry a random cluster id, which tells the cluster from its namesakes. A
 * cluster that began without one never gets one.
 */
import { AssertionError } from '../../base/assert.ts';
import { ByteReader, type ByteWriter, encodeToBytes, text, utf8 } from '../../base/bytes.ts';
import { PolderError } from '../../base/error.ts';
import { bytes, type FieldSerializer, list, map, record, SerializableState, varint } from '../../consensus/codecs.ts';
import { encodePbftRecord, type Service, type Signer } from '../../consensus/pbft/index.ts';
import type { Codec } from '../../consensus/replica.ts';
import type { StateMachine } from '../../consensus/state-machine.ts';

// ── batches and receipts ───────────────────────────────────────────────────────────────────────────────────

export interface BatchedCommand {
  /** The command's sequence number, for deduplication. It increases within one incarnation of the member. */
  readonly sequence: number;
  readonly command: Uint8Array;
}

/** A batch of one member's commands, sent as one PBFT request so that one signature covers them all. */
export interface CommandBatch {
  /** The member's incarnation number. */
  readonly boot: number;
  /** The batch ID, which increases within one incarnation of the member. */
  readonly id: number;
  /** The member knows the final outcome of all its commands up to this sequence number. */
  readonly acknowledgedThrough: number;
  /** The new term that this member requests in order to become the timekeeper, or 0 if it requests none. */
  readonly requestedTerm: number;
  /**
   * Empty if the batch is only a read barrier. The batch's receipt then gives the index that the member must apply
   * before reading.
   */
  readonly commands: readonly BatchedCommand[];
  /** The id that this member proposes with the cluster's first term. It is left out of the bytes if it is 0. */
  readonly clusterId?: number;
}

/** The result of a batch, which is identical on all correct members. */
interface Receipt {
  /** The state machine's applied index after the batch. */
  readonly index: number;
  /** Digest of the results. */
  readonly digest: string;
}

/** Maximum number of commands in one batch. */
export const COMMANDS_MAX = 1_024;

/** Member IDs are below this. A snapshot has the cluster id in the bits above the timekeeper's ID. */
export const MEMBER_ID_RANGE = 2 ** 20;
const CLUSTER_ID_RANGE = 2 ** 32;

const commandBatchCodec = record<Omit<CommandBatch, 'clusterId'>>({
  boot: varint,
  id: varint,
  acknowledgedThrough: varint,
  requestedTerm: varint,
  commands: list(record<BatchedCommand>({ sequence: varint, command: bytes }), COMMANDS_MAX),
});

export function encodeCommandBatch(batch: CommandBatch): Uint8Array {
  return encodeToBytes((writer) => {
    commandBatchCodec.encode(writer, batch);
    if (batch.clusterId) writer.varint(batch.clusterId);
  });
}

/** Returns null if the bytes are not a batch, because a Byzantine member may send anything. */
export function decodeCommandBatch(operation: Uint8Array): CommandBatch | null {
  try {
    const reader = new ByteReader(operation);
    const batch = commandBatchCodec.decode(reader);
    const clusterId = reader.remaining > 0 ? reader.varint() : 0;
    reader.end();
    return clusterId < CLUSTER_ID_RANGE ? { ...batch, clusterId } : null;
  } catch (error) {
    if (error instanceof PolderError) return null;
    throw error;
  }
}

function encodeReceipt({ index, digest }: Receipt): Uint8Array {
  return utf8(`${index} ${digest}`);
}

export function decodeReceipt(result: Uint8Array): Receipt {
  const [index, digest = ''] = text(result).split(' ');
  return { index: Number(index), digest };
}

// ── execution ─────────────────────────────────────────────────────────────────────────────────────────────

const FIRST_TERM = 1;
const EMPTY_RECEIPT = new Uint8Array(0);
/** Codes of the errors with which the state machine rejects a command without changing its state. */
const REJECTION_CODES: ReadonlySet<string> = new Set(['MalformedBytes', 'UnsupportedRules']);

interface AppliedCommand<Result> {
  readonly index: number;
  readonly term: number;
  readonly result: Result;
}

/**
 * The local results of one of this member's batches. An element of `applied` is null for a rejected or duplicate
 * command.
 */
export interface BatchResults<Result> {
  readonly receipt: Uint8Array;
  readonly applied: readonly (AppliedCommand<Result> | null)[];
}

export interface ExecutorOptions<Result, Query, Answer> {
  readonly member: number;
  readonly stateMachine: StateMachine<Result, Query, Answer>;
  readonly digest: Signer['digest'];
  /** Returns the member that owns a client ID. */
  readonly ownerOf: (client: number) => number;
  readonly onApplied: (result: Result) => void;
}

/**
 * Executes command batches on the state machine. Call `beginIncarnation` before the first batch. Call `takeResults`
 * once for each of this member's batches, because a batch's results stay in memory until then.
 */
export class Executor<Result, Query, Answer> extends SerializableState implements Service {
  readonly #options: ExecutorOptions<Result, Query, Answer>;
  #boot = 0;
  #term = FIRST_TERM;
  /** The member that began the term, or 0. */
  #timekeeperId = 0;
  /** The cluster's random id, or 0. */
  #clusterId = 0;
  /** Results by batch ID, kept until `takeResults`. */
  #results = new Map<number, BatchResults<Result>>();

  constructor(options: ExecutorOptions<Result, Query, Answer>) {
    super();
    this.#options = options;
  }

  get term(): number {
    return this.#term;
  }

  get timekeeperId(): number {
    return this.#timekeeperId;
  }

  get clusterId(): number {
    return this.#clusterId;
  }

  /** From now on, the results of this incarnation's batches are retained for `takeResults`. */
  beginIncarnation(boot: number): void {
    this.#boot = boot;
  }

  execute(operation: Uint8Array, client: number): Uint8Array {
    const { member, stateMachine, digest, ownerOf } = this.#options;
    const batch = decodeCommandBatch(operation);
    if (batch === null) return EMPTY_RECEIPT;
    const owner = ownerOf(client);
    if (batch.requestedTerm === this.#term + 1) {
      if (this.#timekeeperId === 0) this.#clusterId = batch.clusterId ?? 0;
      this.#term++;
      this.#timekeeperId = owner;
    }
    const applied = batch.commands.map((command) => this.#apply(owner, batch, command));
    const encodedResults = encodeToBytes((writer) => plainValueCodec().encode(writer, applied));
    const receipt = encodeReceipt({ index: stateMachine.appliedIndex(), digest: digest(encodedResults) });
    if (owner === member && batch.boot === this.#boot) this.#results.set(batch.id, { receipt, applied });
    return receipt;
  }

  /**
   * Removes and returns the results of a batch. Returns null if this member skipped the batch by catching up through
   * state transfer.
   */
  takeResults(batchId: number): BatchResults<Result> | null {
    const batchResults = this.#results.get(batchId) ?? null;
    this.#results.delete(batchId);
    return batchResults;
  }

  snapshot(): Uint8Array {
    const source = this.#options.stateMachine.openSnapshot();
    try {
      while (source.prepare?.() === false);
      return encodeSnapshot(this.#term, this.#clusterId * MEMBER_ID_RANGE + this.#timekeeperId, source.rest());
    } finally {
      source.close();
    }
  }

  install(snapshot: Uint8Array): void {
    const reader = new ByteReader(snapshot);
    this.#term = reader.varint();
    const ids = reader.varint();
    this.#timekeeperId = ids % MEMBER_ID_RANGE;
    this.#clusterId = Math.floor(ids / MEMBER_ID_RANGE);
    const stage = this.#options.stateMachine.stageSnapshot();
    stage.write(reader.rest());
    stage.install();
  }

  #apply(
    member: number,
    { boot, acknowledgedThrough }: CommandBatch,
    { sequence, command }: BatchedCommand,
  ): AppliedCommand<Result> | null {
    const { stateMachine, onApplied } = this.#options;
    const index = stateMachine.appliedIndex() + 1;
    try {
      const origin = { member, boot, sequence, acknowledgedThrough };
      const result = stateMachine.apply({ index, term: this.#term, origin, command });
      if (result === null) return null;
      onApplied(result);
      return { index, term: this.#term, result };
    } catch (error) {
      // Skip an unreadable command, because a Byzantine member may have sent it. (In Raft, such a command can only come
      // from a newer release, so the member stops.)
      if (error instanceof PolderError && REJECTION_CODES.has(error.code)) return null;
      throw error;
    }
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    const resultsCodec = record<BatchResults<Result>>({ receipt: bytes, applied: plainValueCodec() });
    this.#boot = field(varint, this.#boot);
    this.#results = field(map(varint, resultsCodec), this.#results);
  }
}

function encodeSnapshot(term: number, ids: number, state: Uint8Array): Uint8Array {
  return encodeToBytes((writer) => {
    writer.varint(term);
    writer.varint(ids);
    writer.raw(state);
  });
}

/** Returns the first log record of a PBFT member that starts from this snapshot of its state machine. */
export function encodeRestoredPbftRecord(state: Uint8Array, term: number): Uint8Array {
  return encodePbftRecord({ type: 'restored', state: encodeSnapshot(term, 0, state) });
}

// ── encoding of results  ──────────────────────────────────────────────────────────────────────────────────

const KINDS = ['undefined', 'null', 'false', 'true', 'number', 'bigint', 'string', 'bytes', 'list', 'record'] as const;
type Kind = (typeof KINDS)[number];

function classify(value: unknown): Kind {
  if (value === null) return 'null';
  if (value instanceof Uint8Array) return 'bytes';
  if (Array.isArray(value)) return 'list';
  const type = typeof value;
  if (type === 'boolean') return value === true ? 'true' : 'false';
  if (type === 'object') return 'record';
  if (type === 'function' || type === 'symbol') throw new AssertionError(`a result must not contain a ${type}`);
  return type;
}

function writeValue(writer: ByteWriter, value: unknown): void {
  const kind = classify(value);
  writer.u8(KINDS.indexOf(kind));
  if (kind === 'number' || kind === 'bigint' || kind === 'string') writer.string(String(value));
  if (value instanceof Uint8Array) writer.bytes(value);
  else if (Array.isArray(value)) {
    writer.varint(value.length);
    for (const item of value) writeValue(writer, item);
  } else if (typeof value === 'object' && value !== null) {
    const fields = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
    writer.varint(fields.length);
    for (const [name, field] of fields) {
      writer.string(name);
      writeValue(writer, field);
    }
  }
}

function readValue(reader: ByteReader): unknown {
  const kind = KINDS[reader.u8()];
  switch (kind) {
    case 'null':
      return null;
    case 'false':
    case 'true':
      return kind === 'true';
    case 'number':
      return Number(reader.string());
    case 'bigint':
      return BigInt(reader.string());
    case 'string':
      return reader.string();
    case 'bytes':
      return reader.bytes();
    case 'list':
      return Array.from({ length: reader.varint() }, () => readValue(reader));
    case 'record':
      return Object.fromEntries(Array.from({ length: reader.varint() }, () => [reader.string(), readValue(reader)]));
    default:
      return undefined;
  }
}

/**
 * A canonical codec for plain data: primitives, byte arrays, arrays and objects. Equal values give equal bytes, so
 * members can compare the results of any state machine by digest. Decoding does not validate the `Result` type, so the
 * bytes must come from a state machine with that result type.
 */
function plainValueCodec<Result>(): Codec<Result> {
  return { encode: writeValue, decode: (reader) => readValue(reader) as Result };
}
