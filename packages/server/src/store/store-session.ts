/**
 * Executes each operation of a session exactly once. Every operation is a transaction that writes its sequence number to
 * the session's own key, and takes effect only if that key has a lower number. So the store needs nothing special for
 * sessions: the key is visible and can be deleted like any other, and sessions never expire by time.
 *
 * The key `polder/sessions/NAME` holds:
 * - the sequence number of the session's last operation (8 bytes)
 * - which branch of the transaction was executed: 1 for `success`, 0 for `failure` (1 byte)
 * - a CRC-32C of the operation (4 bytes), to detect a sequence number that is reused for a different operation
 * - a random id of the holder, the `StoreSession` that ran the operation (4 bytes; older releases omit this)
 *
 * The revision that created the key is part of the session's id. If a delayed open request recreates the key of an
 * ended session, the key gets a new revision, so the session is not revived.
 */
import { randomInt, randomUUID } from 'node:crypto';
import { assert, crc32c } from '@polder/core/internal';
import {
  type Compare,
  encodeKvRequest,
  type KeyValue,
  type RangeRequest,
  type RequestOp,
  type TxnRequest,
  type TxnResponse,
} from '@polder/core/kv/internal';
import { checkArgument, fields, WAIT_OPTIONS } from '../base/arguments.ts';
import { deepClone } from '../base/deep-clone.ts';
import { OperationError } from '../base/errors.ts';
import type { CallOptions } from '../host/calls.ts';
import {
  type AcceptedDuplicates,
  retryUntilSettled,
  type SessionOptions,
  SessionSequencer,
  type SessionToken,
  sequenceReusedError,
  sequenceSupersededError,
  tokenValidator,
} from '../host/session.ts';
import { KvError, unwrapResponse } from './kv-errors.ts';
import { type Bytes, type Span, type TxnInput, toBytes, toTxnRequest } from './kv-requests.ts';
import { type StoreClient, toDeleteRequest, toPutRequest } from './store-client.ts';
import { TRANSACTION } from './validators.ts';

export const SESSION_PREFIX = 'polder/sessions/';

/** The outcome of an exactly-once operation. The responses are lost if the operation was deduplicated. */
export interface SessionResult {
  /** The store revision that the operation created. */
  readonly revision: number;
  /** For a transaction: whether its `success` branch ran. Always true for a put or a delete. */
  readonly succeeded: boolean;
  /** The responses, or null if an earlier attempt executed the operation and its response was lost. */
  readonly responses: TxnResponse['responses'] | null;
}

const TOKEN_VALIDATOR = tokenValidator(/@\d+$/);

/** Opens a new session, or resumes the session that `token` identifies. */
export async function openStoreSession(
  store: StoreClient,
  token: SessionToken | undefined,
  options: CallOptions,
): Promise<StoreSession> {
  checkArgument(fields<CallOptions>(WAIT_OPTIONS), options, 'options');
  if (token === undefined || token === null) return new StoreSession(store, await createSession(store, options), true);
  checkArgument(TOKEN_VALIDATOR, token, 'token');
  return new StoreSession(store, token, false);
}

/** Creates the session's key. Idempotent: a retry leaves an existing key unchanged. */
async function createSession(store: StoreClient, options: CallOptions): Promise<SessionToken> {
  const name = randomUUID();
  const key = sessionKey(name);
  const keyIsAbsent: Compare = { key, target: 'version', result: 'equal', version: 0 };
  const openRequest: TxnRequest = {
    type: 'txn',
    compare: [keyIsAbsent],
    success: [putRecord(key, { sequence: 0, succeeded: true, checksum: 0, holder: 0 })],
    failure: [{ type: 'range', key }],
  };
  return retryUntilSettled(async (attemptOptions) => {
    const { header, responses } = unwrapResponse(await store.propose(openRequest, attemptOptions), 'txn');
    const [firstResponse] = responses;
    const createRevision = firstResponse?.type === 'range' ? firstResponse.kvs[0]?.createRevision : header.revision;
    assert(createRevision !== undefined, 'a session cannot be closed before its token is returned');
    return { id: `${name}@${createRevision}`, settled: 0 };
  }, options);
}

/**
 * A session on the store. It executes one operation at a time, each exactly once. Retries are deduplicated, whichever
 * member receives them.
 */
export class StoreSession implements AsyncDisposable {
  readonly #store: StoreClient;
  readonly #sequencer: SessionSequencer;
  readonly #key: Uint8Array;
  readonly #createRevision: number;
  readonly #holderId = randomInt(1, 2 ** 32);

  /** `isNew` is true for a new session, and false for one that is resumed from another holder. */
  constructor(store: StoreClient, token: SessionToken, isNew: boolean) {
    const [name = '', createRevision = ''] = token.id.split('@');
    this.#store = store;
    this.#sequencer = new SessionSequencer(token, isNew);
    this.#key = sessionKey(name);
    this.#createRevision = Number(createRevision);
  }

  /** Pass this to another process or member to continue the session there: `await member.session(token)`. */
  get token(): SessionToken {
    return this.#sequencer.token;
  }

  async put(key: Bytes, value: Bytes, options?: SessionOptions): Promise<SessionResult> {
    return this.#executeOnce({ type: 'txn', compare: [], success: [toPutRequest(key, value)], failure: [] }, options);
  }

  async delete(keyOrSpan: Bytes | Span, options?: SessionOptions): Promise<SessionResult> {
    return this.#executeOnce({ type: 'txn', compare: [], success: [toDeleteRequest(keyOrSpan)], failure: [] }, options);
  }

  async txn(input: TxnInput, options?: SessionOptions): Promise<SessionResult> {
    checkArgument(TRANSACTION, input, 'transaction');
    return this.#executeOnce(toTxnRequest(input), options);
  }

  /**
   * Deletes the session's key, unless the session was resumed and used elsewhere. Later operations of the session are
   * rejected.
   */
  async close(options: CallOptions = {}): Promise<void> {
    checkArgument(fields<CallOptions>(WAIT_OPTIONS), options, 'options', 'session.close({ timeoutMs: 1000 })');
    return this.#sequencer.end((nextSequence) => {
      const success: RequestOp[] = [{ type: 'deleteRange', key: this.#key }];
      const closeRequest: TxnRequest = {
        type: 'txn',
        compare: this.#preconditions(nextSequence),
        success,
        failure: [],
      };
      return retryUntilSettled((attemptOptions) => this.#store.propose(closeRequest, attemptOptions), options);
    });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /**
   * Preconditions for an operation: the session exists, and it has executed no operation with this or a higher sequence
   * number.
   */
  #preconditions(sequence: number): Compare[] {
    return [
      { key: this.#key, target: 'create', result: 'equal', createRevision: this.#createRevision },
      { key: this.#key, target: 'value', result: 'less', value: encodeSequence(sequence) },
    ];
  }

  #executeOnce(request: TxnRequest, options?: SessionOptions): Promise<SessionResult> {
    // Copy the request now, because the caller may modify its buffers while the request is queued.
    const copy = deepClone(request);
    const checksum = crc32c(encodeKvRequest(copy));
    const attempt = (sequence: number, attemptOptions: CallOptions, acceptedDuplicates: AcceptedDuplicates) =>
      this.#attempt({ sequence, checksum, holder: this.#holderId }, acceptedDuplicates, copy, attemptOptions);
    return this.#sequencer.run({ checksum, attempt, isInvalid: (error) => error instanceof KvError }, options);
  }

  async #attempt(
    record: Omit<SessionRecord, 'succeeded'>,
    acceptedDuplicates: AcceptedDuplicates,
    request: TxnRequest,
    options: CallOptions,
  ): Promise<SessionResult> {
    const { compare, success, failure } = request;
    const operation: TxnRequest = {
      type: 'txn',
      compare,
      success: [...success, putRecord(this.#key, { ...record, succeeded: true })],
      failure: [...failure, putRecord(this.#key, { ...record, succeeded: false })],
    };
    const recordQuery: RangeRequest = { type: 'range', key: this.#key };
    const guardedTxn: TxnRequest = {
      type: 'txn',
      compare: this.#preconditions(record.sequence),
      success: [operation],
      failure: [recordQuery],
    };
    const response = unwrapResponse(await this.#store.propose(guardedTxn, options), 'txn');
    const [branchResponse] = response.responses;
    if (branchResponse?.type === 'txn') {
      const { revision } = response.header;
      return { revision, succeeded: branchResponse.succeeded, responses: branchResponse.responses.slice(0, -1) };
    }
    const { holder, ...result } = readEarlierOutcome(
      record,
      this.#createRevision,
      branchResponse?.type === 'range' ? branchResponse.kvs[0] : undefined,
    );
    if (acceptedDuplicates !== 'any' && holder !== this.#holderId) throw sequenceReusedError();
    return result;
  }
}

interface SessionRecord {
  readonly sequence: number;
  readonly succeeded: boolean;
  readonly checksum: number;
  /** Random id of the `StoreSession` that executed the operation. */
  readonly holder: number;
}

function putRecord(key: Uint8Array, { sequence, succeeded, checksum, holder }: SessionRecord): RequestOp {
  const value = new Uint8Array(17);
  value.set(encodeSequence(sequence));
  const view = new DataView(value.buffer);
  view.setUint8(8, succeeded ? 1 : 0);
  view.setUint32(9, checksum);
  view.setUint32(13, holder);
  return { type: 'put', key, value };
}

/**
 * Encodes a sequence number in big-endian order, so that the bytes sort like the numbers. A stored record with the same
 * sequence number has these bytes as a prefix, and therefore sorts after them. So a duplicate operation fails the
 * `less` precondition, as it should.
 */
function encodeSequence(sequence: number): Uint8Array {
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigUint64(0, BigInt(sequence));
  return bytes;
}

function sessionKey(name: string): Uint8Array {
  return toBytes(`${SESSION_PREFIX}${name}`);
}

/**
 * Returns the outcome that an earlier attempt recorded, and the holder of that attempt. The holder is 0 if an older
 * release wrote the record.
 */
function readEarlierOutcome(
  { sequence, checksum }: Pick<SessionRecord, 'sequence' | 'checksum'>,
  createRevision: number,
  storedRecord: KeyValue | undefined,
): SessionResult & { readonly holder: number } {
  if (storedRecord?.createRevision !== createRevision) {
    const message = 'The session was closed. It is unknown whether this operation was executed before.';
    throw new OperationError('SessionEnded', 'unknown', message);
  }
  const view = new DataView(storedRecord.value.buffer, storedRecord.value.byteOffset, storedRecord.value.byteLength);
  if (Number(view.getBigUint64(0)) !== sequence) throw sequenceSupersededError();
  if (view.getUint32(9) !== checksum) throw sequenceReusedError();
  const holder = view.byteLength > 13 ? view.getUint32(13) : 0;
  return { revision: storedRecord.modRevision, succeeded: view.getUint8(8) === 1, responses: null, holder };
}
