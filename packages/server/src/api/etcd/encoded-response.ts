/** Encodes large responses in steps, and yields to the event loop between them. */
import type { DeleteRangeResponse, KeyValue, ResponseOp, TxnResponse } from '@polder/core/kv/internal';
import { countBytes } from '../../base/count-bytes.ts';
import { runInSteps } from '../../store/long-reads.ts';
import type { LongResponse } from '../grpc/long-response.ts';
import {
  encodeFieldPrefix,
  encodeKeyValues,
  encodeNumberField,
  encodeRangeTrailer,
  encodeResponseHeader,
  type HeaderFields,
} from './response-bytes.ts';

/** Number of items that one step encodes. A smaller response is encoded synchronously. */
const ITEMS_PER_STEP = 1_000;

/** Encodes parts of a message. Each `yield` ends a step. */
type StepwiseEncoder = Generator<undefined, Uint8Array[], undefined>;

export class EncodedResponse implements LongResponse {
  readonly length: number;
  /** Whether each chunk consists of whole protobuf fields, and so is a valid message on its own. */
  readonly isFieldAligned: boolean;
  #chunks: Uint8Array[];

  private constructor(chunks: Uint8Array[], isFieldAligned: boolean) {
    this.length = countBytes(chunks);
    this.isFieldAligned = isFieldAligned;
    this.#chunks = chunks;
  }

  static async #encodeInSteps(
    encoder: StepwiseEncoder,
    isFieldAligned: boolean,
    signal: AbortSignal,
  ): Promise<EncodedResponse> {
    const chunks = await runInSteps(
      () => {
        const { done, value } = encoder.next();
        return done === true ? value : null;
      },
      { signal },
    );
    return new EncodedResponse(chunks, isFieldAligned);
  }

  /** Encodes a message that ends with a list. `encode` encodes one slice of the list. */
  static fromList<Item>(
    prefix: Uint8Array,
    items: readonly Item[],
    encode: (items: readonly Item[]) => Uint8Array,
    signal: AbortSignal,
  ): Promise<EncodedResponse> {
    return EncodedResponse.#encodeInSteps(encodeListParts(prefix, items, encode), true, signal);
  }

  static fromDeletion(
    response: DeleteRangeResponse,
    header: HeaderFields,
    signal: AbortSignal,
  ): Promise<EncodedResponse> {
    return EncodedResponse.#encodeInSteps(encodeDeletionParts(response, header), true, signal);
  }

  static fromTxn(response: TxnResponse, header: HeaderFields, signal: AbortSignal): Promise<EncodedResponse> {
    return EncodedResponse.#encodeInSteps(encodeTxnParts(response, header), false, signal);
  }

  get bufferedBytes(): number {
    return this.length;
  }

  async next(): Promise<Uint8Array | null> {
    return this.#chunks.shift() ?? null;
  }

  close(): void {
    this.#chunks = [];
  }
}

/** Whether a list has so many items that it should be encoded in steps. */
export function isLongList(items: readonly unknown[]): boolean {
  return items.length > ITEMS_PER_STEP;
}

/** Whether a transaction's response has so many key-value pairs that it should be encoded in steps. */
export function hasManyPairs(response: ResponseOp): boolean {
  return countPairs(response) > ITEMS_PER_STEP;
}

function countPairs(response: ResponseOp): number {
  switch (response.type) {
    case 'put':
      return 1;
    case 'range':
      return 1 + response.kvs.length;
    case 'deleteRange':
      return 1 + response.prevKvs.length;
    case 'txn':
      return response.responses.reduce((sum, each) => sum + countPairs(each), 1);
  }
}

function* encodeListParts<Item>(
  prefix: Uint8Array,
  items: readonly Item[],
  encode: (items: readonly Item[]) => Uint8Array,
): StepwiseEncoder {
  const parts = [prefix];
  for (let offset = 0; offset < items.length; offset += ITEMS_PER_STEP) {
    parts.push(encode(items.slice(offset, offset + ITEMS_PER_STEP)));
    yield;
  }
  return parts;
}

function* encodeTxnParts({ succeeded, responses }: TxnResponse, header: HeaderFields): StepwiseEncoder {
  const parts = [encodeResponseHeader(header), encodeNumberField(2, succeeded ? 1 : 0)];
  for (const response of responses) {
    // Each element of `responses` (field 3) is a `ResponseOp` message, which wraps one operation's response.
    const { field, content } = yield* encodeOperationParts(response);
    const inner = [encodeFieldPrefix(field, countBytes(content)), ...content];
    parts.push(encodeFieldPrefix(3, countBytes(inner)));
    for (const part of inner) parts.push(part);
  }
  return parts;
}

function* encodeDeletionParts({ deleted, prevKvs }: DeleteRangeResponse, header: HeaderFields): StepwiseEncoder {
  const parts = yield* encodeListParts(encodeNumberField(2, deleted), prevKvs, (pairs) => encodeKeyValues(3, pairs));
  return [encodeResponseHeader(header), ...parts];
}

/** Inside a transaction, a header has only the revision, as in etcd. */
function* encodeOperationParts(
  response: ResponseOp,
): Generator<undefined, { field: number; content: Uint8Array[] }, undefined> {
  const header = { clusterId: 0n, memberId: 0n, revision: response.header.revision, term: 0 };
  const encodedHeader = encodeResponseHeader(header);
  switch (response.type) {
    case 'range': {
      const content = yield* encodeListParts(encodedHeader, response.kvs, (pairs: readonly KeyValue[]) =>
        encodeKeyValues(2, pairs),
      );
      return { field: 1, content: [...content, encodeRangeTrailer(response)] };
    }
    case 'put':
      return {
        field: 2,
        content: [encodedHeader, encodeKeyValues(2, response.prevKv === null ? [] : [response.prevKv])],
      };
    case 'deleteRange':
      return { field: 3, content: yield* encodeDeletionParts(response, header) };
    case 'txn':
      return { field: 4, content: yield* encodeTxnParts(response, header) };
  }
}
