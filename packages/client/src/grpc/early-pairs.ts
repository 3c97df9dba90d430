/**
 * Decodes the key-value pairs of a large range response incrementally, as the response arrives. Decoding them all at
 * the end would block the event loop for 0.1 s per 300,000 keys. `decodeRangeResponse` collects the result.
 */
import { BinaryReader } from '@bufbuild/protobuf/wire';
import type { RangeResponse } from '../generated/etcdserverpb/rpc.ts';
import type { KeyValue } from '../generated/mvccpb/kv.ts';
import { readPair } from './pair-decoder.ts';

/** Field 2 of a `RangeResponse`, length-delimited. */
const PAIR_TAG = 18;
const LENGTH_DELIMITED = 2;
/** Maximum combined size of a field's tag and length. */
const MAX_PREFIX_BYTES = 10;

interface DecodedPairs {
  readonly pairs: KeyValue[];
  /** The pairs occupy the message's bytes from `start` to `end`. */
  start: number;
  end: number;
}

/** The pairs decoded so far, keyed by message buffer. */
const decodedByMessage = new WeakMap<Uint8Array, DecodedPairs>();

/** Returns a function that decodes the received part of the message, given the number of bytes received so far. */
export function startDecoding(message: Uint8Array): (receivedBytes: number) => void {
  const decoded: DecodedPairs = { pairs: [], start: 0, end: 0 };
  const reader = new BinaryReader(message);
  let isStopped = false;
  decodedByMessage.set(message, decoded);
  return (receivedBytes) => {
    try {
      while (!isStopped && reader.pos + MAX_PREFIX_BYTES <= receivedBytes) {
        const tag = reader.uint32();
        // Only the response header, which is also length-delimited, may precede the pairs. Stop at any other field.
        isStopped = tag !== PAIR_TAG && (tag % 8 !== LENGTH_DELIMITED || decoded.pairs.length > 0);
        if (isStopped) return;
        const length = reader.uint32();
        const end = reader.pos + length;
        if (end > receivedBytes) {
          reader.pos = decoded.end;
          return;
        }
        if (tag === PAIR_TAG) {
          const pair = readPair(reader, length);
          // Decoding a malformed pair may have read past the received bytes.
          isStopped = reader.pos !== end;
          if (isStopped) return;
          decoded.pairs.push(pair);
        } else {
          decoded.start = end;
        }
        reader.pos = end;
        decoded.end = end;
      }
    } catch {
      // Ignore the error here. It recurs when the caller decodes the complete message.
      isStopped = true;
    }
  };
}

/**
 * Completes the incremental decoding of a message, or returns null if none of it was decoded early. Only the first call
 * gets the decoded pairs, because the caller may mutate them.
 */
export function takeDecoded(
  message: BinaryReader | Uint8Array,
  decoder: { decode(message: Uint8Array): RangeResponse },
): RangeResponse | null {
  if (message instanceof BinaryReader) return null;
  const decoded = decodedByMessage.get(message);
  if (decoded === undefined) return null;
  decodedByMessage.delete(message);
  if (decoded.pairs.length === 0) return null;
  const rest = new Uint8Array(message.length - (decoded.end - decoded.start));
  rest.set(message.subarray(0, decoded.start));
  rest.set(message.subarray(decoded.end), decoded.start);
  const response = decoder.decode(rest);
  for (const pair of response.kvs) decoded.pairs.push(pair);
  response.kvs = decoded.pairs;
  return response;
}
