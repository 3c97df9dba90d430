/**
 * Serves `KV.RangeStream` of etcd 3.7, which returns the response of `Range` in chunks. Only the last chunk has the
 * header, `more` and `count`. Unlike `Range`, it needs no total length up front, so it reads the range only once.
 */
import { performance } from 'node:perf_hooks';
import { RangeRequest as WireRange } from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import type { KeyValue, LongRange, RangeRequest, RangeResponse } from '@polder/core/kv/internal';
import { unwrapResponse } from '../../store/kv-errors.ts';
import { runInSteps } from '../../store/long-reads.ts';
import type { Store } from '../../store/store.ts';
import { type GrpcMethod, STALL_TIMEOUT_MS } from '../grpc/server.ts';
import { type ResponseStream, serverStream } from '../grpc/server-stream.ts';
import { etcdError, toEtcdError } from './errors.ts';
import { rangeFromWire } from './from-wire.ts';
import { checkSendingTime } from './long-range.ts';
import { decode, headerFields } from './method.ts';
import { encodeFieldPrefix, encodeKeyValues, encodeRangeResponse } from './response-bytes.ts';

/**
 * Maximum bytes of keys and values per chunk. A chunk with a single key may be larger. Clients accept 4 MiB by default.
 */
const MAX_CHUNK_BYTES = 1024 * 1024;
/** Field numbers of `RangeStreamResponse.range_response` and `RangeResponse.kvs`. */
const [RANGE_RESPONSE_FIELD, KVS_FIELD] = [1, 2];

export function rangeStreamMethod(store: Store, stallTimeoutMs = STALL_TIMEOUT_MS): [string, GrpcMethod] {
  const method = serverStream(async (message, responses) => {
    try {
      await streamRange(store, rangeFromWire(decode(WireRange, message)), responses);
    } catch (error) {
      throw toEtcdError(error, responses.signal);
    }
  }, stallTimeoutMs);
  return ['/etcdserverpb.KV/RangeStream', method];
}

async function streamRange(store: Store, request: RangeRequest, responses: ResponseStream): Promise<void> {
  checkStreamable(request);
  const { result } = await store.startRead(request, {
    serializable: request.serializable === true,
    signal: responses.signal,
  });
  const finalResponse =
    result.type === 'long' ? await sendAllButLastBatch(result, responses) : unwrapResponse(result, 'range');
  const chunks = splitIntoChunks(finalResponse.kvs);
  const kvs = chunks.pop() ?? [];
  await sendChunks(chunks, responses);
  await send(
    encodeRangeResponse({ ...finalResponse, kvs }, headerFields(store, finalResponse.header.revision)),
    responses,
  );
}

/** Rejects the same requests as etcd, with the same messages. Sorting would require the whole range in memory. */
function checkStreamable(request: RangeRequest): void {
  if (request.key.length === 0) throw etcdError('emptyKey');
  if (request.sortTarget !== 'key' || request.sortOrder === 'descend') {
    throw new GrpcError(GrpcCode.unimplemented, 'RangeStream does not support custom sort orders');
  }
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  if ([minModRevision, maxModRevision, minCreateRevision, maxCreateRevision].some((bound) => bound !== 0)) {
    throw new GrpcError(GrpcCode.unimplemented, 'RangeStream does not support revision filters');
  }
}

/** Reads `range` in batches, sends all but the last, and closes `range`. Returns the last batch as a response. */
async function sendAllButLastBatch(range: LongRange, responses: ResponseStream): Promise<RangeResponse> {
  const startedMs = performance.now();
  try {
    for (;;) {
      const kvs = await runInSteps(() => range.next(), { signal: responses.signal });
      if (range.isDone) {
        const { problem, more, count } = range.outcome;
        if (problem !== null) throw etcdError(problem);
        return { type: 'range', header: { revision: range.revision }, kvs, more, count };
      }
      await sendChunks(splitIntoChunks(kvs), responses);
      checkSendingTime(startedMs);
    }
  } finally {
    range.close();
  }
}

function splitIntoChunks(pairs: readonly KeyValue[]): KeyValue[][] {
  const chunks: KeyValue[][] = [];
  let chunkBytes = Number.POSITIVE_INFINITY;
  for (const pair of pairs) {
    const pairBytes = pair.key.length + pair.value.length;
    if (chunkBytes + pairBytes > MAX_CHUNK_BYTES) {
      chunks.push([]);
      chunkBytes = 0;
    }
    chunks.at(-1)?.push(pair);
    chunkBytes += pairBytes;
  }
  return chunks;
}

async function sendChunks(chunks: readonly KeyValue[][], responses: ResponseStream): Promise<void> {
  for (const pairs of chunks) await send(encodeKeyValues(KVS_FIELD, pairs), responses);
}

function send(rangeResponse: Uint8Array, responses: ResponseStream): Promise<void> {
  return responses.send(encodeFieldPrefix(RANGE_RESPONSE_FIELD, rangeResponse.length), rangeResponse);
}
