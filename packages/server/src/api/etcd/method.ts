/** Builds gRPC methods from typed handlers. Also builds the header that is common to all etcd responses. */
import { BinaryReader } from '@bufbuild/protobuf/wire';
import type { MessageFns, ResponseHeader } from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import { ROOT_PROBE } from '@polder/core/kv/internal';
import { decodeStrictUtf8 } from '../../base/unicode.ts';
import type { Store } from '../../store/store.ts';
import type { LongResponse } from '../grpc/long-response.ts';
import type { GrpcMethod } from '../grpc/server.ts';
import { EncodedResponse, isLongList } from './encoded-response.ts';
import { checkPermission, toEtcdError } from './errors.ts';
import type { HeaderFields } from './response-bytes.ts';

/**
 * Creates a unary method that translates store errors into etcd errors. `listField` names a repeated field of the
 * response that may be long; it must be the last field.
 */
export function unary<Request, Response>(
  path: string,
  requestCodec: MessageFns<Request>,
  responseCodec: MessageFns<Response>,
  handle: (request: Request, signal: AbortSignal, timeoutMs: number | null) => Promise<Response>,
  listField?: keyof Response,
): [string, GrpcMethod] {
  const method: GrpcMethod = {
    type: 'unary',
    handle: async (message, signal, timeoutMs) => {
      try {
        const response = await handle(decode(requestCodec, message), signal, timeoutMs);
        return listField === undefined
          ? responseCodec.encode(response).finish()
          : await encodeListResponse(responseCodec, response, listField, signal);
      } catch (error) {
        throw toEtcdError(error, signal);
      }
    },
  };
  return [path, method];
}

/** Encodes a response that ends with a list, in steps if the list is long. */
function encodeListResponse<Response>(
  codec: MessageFns<Response>,
  response: Response,
  listField: keyof Response,
  signal: AbortSignal,
): Uint8Array | Promise<LongResponse> {
  const items = response[listField] as readonly unknown[];
  if (!isLongList(items)) return codec.encode(response).finish();
  const empty = codec.decode(new Uint8Array(0));
  const leadingFields = codec.encode({ ...response, [listField]: [] }).finish();
  const encode = (slice: readonly unknown[]) => codec.encode({ ...empty, [listField]: slice }).finish();
  return EncodedResponse.fromList(leadingFields, items, encode, signal);
}

/** Restricts a method to root. Other users get the same error whether or not their request is valid. */
export function restrictToRoot(store: Store, [path, method]: [string, GrpcMethod]): [string, GrpcMethod] {
  const requireRoot = (): void => checkPermission(store, ROOT_PROBE);
  if (method.type === 'unary') {
    const handle: typeof method.handle = (...args) => {
      requireRoot();
      return method.handle(...args);
    };
    return [path, { type: 'unary', handle }];
  }
  const open: typeof method.open = (client) => {
    requireRoot();
    return method.open(client);
  };
  return [path, { type: 'duplex', open }];
}

export function decode<Message>(codec: MessageFns<Message>, bytes: Uint8Array): Message {
  try {
    return codec.decode(new BinaryReader(bytes, decodeString));
  } catch (cause) {
    // grpc-go, and therefore etcd, responds with INTERNAL here.
    const reason = cause instanceof Error ? cause.message : 'malformed';
    throw new GrpcError(GrpcCode.internal, `grpc: error unmarshalling request: ${reason}`, { cause });
  }
}

/** Rejects invalid UTF-8, as grpc-go does. With replacement characters, different names or passwords could collide. */
function decodeString(bytes: Uint8Array): string {
  const text = decodeStrictUtf8(bytes);
  if (text === null) throw new Error('string field contains invalid UTF-8');
  return text;
}

export function headerFields(store: Store, revision: number): HeaderFields {
  const { clusterId, member, term } = store.origin();
  return { clusterId, memberId: findMemberId(store, member), revision, term };
}

export function responseHeader(store: Store, revision: number): ResponseHeader {
  const { clusterId, memberId, term } = headerFields(store, revision);
  return { clusterId, memberId, revision: BigInt(revision), raftTerm: BigInt(term) };
}

/** Maps a member's number in the consensus protocol to its etcd member ID. Returns 0 if there is no such member. */
export function findMemberId(store: Store, memberNumber: number): bigint {
  return store.members().find((member) => member.number === memberNumber)?.id ?? 0n;
}
