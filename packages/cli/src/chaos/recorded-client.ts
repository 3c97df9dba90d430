/** Reads and writes keys, and records each operation with what the client knows about its outcome. */
import { ClientError, type EtcdClient } from '@polder/client/etcd';
import * as rpc from '@polder/client/internal/generated/etcdserverpb/rpc';
import type { HistoryEvent } from '@polder/core/checkers';
import { createMessage } from '../create-message.ts';

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/**
 * Padding that makes a value large. With `padsValues`, every value that ends in 0 is padded. This covers both storage
 * paths, because members store large values differently from small ones. Histories omit the padding.
 */
const PADDING = '.'.repeat(3_000);

/**
 * Returns a stored value as it appears in the history. Corrupted padding is kept, so the checker sees a value that was
 * never written.
 */
export function decodeValue(value: Uint8Array | undefined): string {
  const text = decoder.decode(value);
  return text.endsWith(`0${PADDING}`) ? text.slice(0, -PADDING.length) : text;
}

export type OperationOutcome =
  | { readonly type: 'ok'; readonly value: string | null; readonly write?: CompletedWrite }
  /** The operation certainly had no effect. `failure` is null if a compare-and-set found another value. */
  | { readonly type: 'fail'; readonly failure: ClientError | null }
  /** The operation may have been applied, or may be applied later. */
  | { readonly type: 'info'; readonly failure: ClientError };

/** The key, value and revision of a successful write. */
export interface CompletedWrite {
  readonly key: string;
  readonly value: string;
  readonly revision: number;
}

export class RecordedClient {
  readonly #recorder: Recorder;
  readonly #padsValues: boolean;
  /** This client's current ID in the history; see `Recorder.newProcess`. */
  #process: number;

  constructor(recorder: Recorder, padsValues = false) {
    this.#padsValues = padsValues;
    this.#recorder = recorder;
    this.#process = recorder.newProcess();
  }

  read(connection: EtcdClient, key: string, timeoutMs: number): Promise<OperationOutcome> {
    return this.#record('read', key, null, async () => {
      const request = { key: encoder.encode(key) };
      const [entry] = (await connection.call('read', 'range', request, { timeout: timeoutMs })).kvs;
      return { type: 'ok', value: entry === undefined ? null : decodeValue(entry.value) };
    });
  }

  write(connection: EtcdClient, key: string, value: string, timeoutMs: number): Promise<OperationOutcome> {
    return this.#record('write', key, value, async () => {
      const request = { key: encoder.encode(key), value: this.#encodeValue(value) };
      const { header } = await connection.call('write', 'put', request, { timeout: timeoutMs });
      return { type: 'ok', value, write: { key, value, revision: Number(header?.revision) } };
    });
  }

  cas(
    connection: EtcdClient,
    key: string,
    expected: string,
    newValue: string,
    timeoutMs: number,
  ): Promise<OperationOutcome> {
    return this.#record('cas', key, [expected, newValue], async () => {
      const request = compareAndSet(encoder.encode(key), this.#encodeValue(expected), this.#encodeValue(newValue));
      const { header, succeeded } = await connection.call('write', 'txn', request, { timeout: timeoutMs });
      if (!succeeded) return { type: 'fail', failure: null };
      return { type: 'ok', value: newValue, write: { key, value: newValue, revision: Number(header?.revision) } };
    });
  }

  #encodeValue(text: string): Uint8Array {
    return encoder.encode(this.#padsValues && text.endsWith('0') ? text + PADDING : text);
  }

  async #record(
    f: OperationKind,
    key: string,
    value: unknown,
    operate: () => Promise<OperationOutcome>,
  ): Promise<OperationOutcome> {
    const process = this.#process;
    this.#recorder.record(process, 'invoke', f, key, value);
    let outcome: OperationOutcome;
    try {
      outcome = await operate();
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      outcome = failureToOutcome(error);
    }
    const result = f === 'read' && outcome.type === 'ok' ? outcome.value : value;
    this.#recorder.record(process, outcome.type, f, key, result);
    if (outcome.type === 'info') this.#process = this.#recorder.newProcess();
    return outcome;
  }
}

/** Without a response, a write has an unknown outcome, whereas a read changed nothing (R23 in zoo/README.md). */
export function failureToOutcome(failure: ClientError): OperationOutcome {
  return { type: failure.outcome === 'notApplied' ? 'fail' : 'info', failure };
}

/** Builds a transaction that writes `next` if the key's value is `expected`. */
function compareAndSet(key: Uint8Array, expected: Uint8Array, next: Uint8Array): rpc.TxnRequest {
  const { Compare_CompareResult: result, Compare_CompareTarget: target } = rpc;
  const comparison = createMessage(rpc.Compare, {
    result: result.EQUAL,
    target: target.VALUE,
    key,
    targetUnion: { $case: 'value', value: expected },
  });
  const put: rpc.RequestOp = {
    request: { $case: 'requestPut', value: createMessage(rpc.PutRequest, { key, value: next }) },
  };
  return { compare: [comparison], success: [put], failure: [] };
}

export type OperationKind = HistoryEvent['f'];

/** Records the history as the clients see it. An event is added whenever a client starts or finishes an operation. */
export class Recorder {
  readonly #events: HistoryEvent[] = [];
  readonly #startedMs = performance.now();
  #processCount = 0;

  get events(): readonly HistoryEvent[] {
    return this.#events;
  }

  /**
   * Returns the ID of a new logical client (a "process" in Jepsen's terms). Such a client runs one operation at a time,
   * and is retired after an unknown outcome.
   */
  newProcess(): number {
    return this.#processCount++;
  }

  record(process: number, type: HistoryEvent['type'], f: OperationKind, key: string, value: unknown): void {
    const time = Math.round((performance.now() - this.#startedMs) * 1000);
    this.#events.push({ index: this.#events.length, process, type, f, key, value, time });
  }
}
