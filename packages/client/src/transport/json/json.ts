/**
 * Codecs for etcd's JSON gateway, which encodes bytes as base64 and 64-bit numbers as strings, and omits default
 * values.
 */
import type {
  DeleteRangeResponse,
  RangeResponse,
  ResponseHeader,
  TxnResponse,
  WatchResponse,
} from '../../generated/etcdserverpb/rpc.ts';
import { Event_EventType as EventType, type KeyValue } from '../../generated/mvccpb/kv.ts';
import { GrpcCode, GrpcError } from '../../grpc/status.ts';
import { fromBase64, toBase64 } from '../../support/base64.ts';
import type { MessageCodecs } from '../remote/wire.ts';

/** A JSON object in a response. */
type Json = Readonly<Record<string, unknown>>;

const TEXT_DECODER = new TextDecoder();

export function encodeJson(message: unknown): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(toJson(message)));
}

export function decodeJson(response: Uint8Array): Json {
  return JSON.parse(TEXT_DECODER.decode(response)) as Json;
}

/**
 * Encodes a message of the generated protobuf types. The gateway accepts their camelCase field names as well as
 * snake_case.
 */
function toJson(value: unknown): unknown {
  if (value instanceof Uint8Array) return toBase64(value);
  if (typeof value === 'bigint') return String(value);
  if (Array.isArray(value)) return value.map(toJson);
  if (typeof value !== 'object' || value === null) return value;
  const fields = Object.entries(value).flatMap(([name, field]: [string, unknown]) => {
    const { $case, value: oneofValue } = (field ?? {}) as { readonly $case?: string; readonly value?: unknown };
    return [$case === undefined ? [name, toJson(field)] : [$case, toJson(oneofValue)]];
  });
  return Object.fromEntries(fields);
}

function decodeBytes(base64: unknown): Uint8Array {
  return fromBase64(decodeString(base64));
}

function decodeString(value: unknown): string {
  return typeof value === 'string' ? value : '';
}

function decodeInt64(value: unknown): bigint {
  return BigInt((value as string | undefined) ?? 0);
}

function decodeList(value: unknown): readonly Json[] {
  return (value as readonly Json[] | undefined) ?? [];
}

function decodeHeader(response: Json): { readonly header: ResponseHeader } {
  const header = (response['header'] ?? {}) as Json;
  const [clusterId, memberId] = [decodeInt64(header['cluster_id']), decodeInt64(header['member_id'])];
  return {
    header: {
      clusterId,
      memberId,
      revision: decodeInt64(header['revision']),
      raftTerm: decodeInt64(header['raft_term']),
    },
  };
}

function decodeKeyValue(json: Json): KeyValue {
  return {
    key: decodeBytes(json['key']),
    value: decodeBytes(json['value']),
    createRevision: decodeInt64(json['create_revision']),
    modRevision: decodeInt64(json['mod_revision']),
    version: decodeInt64(json['version']),
    lease: decodeInt64(json['lease']),
  };
}

function decodeRange(response: Json): RangeResponse {
  const kvs = decodeList(response['kvs']).map(decodeKeyValue);
  return { ...decodeHeader(response), kvs, more: response['more'] === true, count: decodeInt64(response['count']) };
}

function decodeDeleteRange(response: Json): DeleteRangeResponse {
  return { ...decodeHeader(response), deleted: decodeInt64(response['deleted']), prevKvs: [] };
}

/** Decodes a transaction's response. Only the results of its range operations are kept. */
function decodeTxn(response: Json): TxnResponse {
  const responses = decodeList(response['responses']).flatMap(({ response_range: range }) =>
    range === undefined ? [] : [{ response: { $case: 'responseRange' as const, value: decodeRange(range as Json) } }],
  );
  return { ...decodeHeader(response), succeeded: response['succeeded'] === true, responses };
}

/** Decodes one line of a watch stream. Throws a GrpcError if the line is an error report, which ends the stream. */
function decodeWatch({ result, error }: Json): WatchResponse {
  if (error !== undefined) {
    const { grpc_code: code, message } = error as Json;
    throw new GrpcError(Number(code ?? GrpcCode.unknown), String(message));
  }
  const response = (result ?? {}) as Json;
  const events = decodeList(response['events']).map(({ type, kv, prev_kv: previous }) => ({
    type: type === 'DELETE' ? EventType.DELETE : EventType.PUT,
    kv: decodeKeyValue((kv ?? {}) as Json),
    prevKv: previous === undefined ? undefined : decodeKeyValue(previous as Json),
  }));
  return {
    ...decodeHeader(response),
    watchId: decodeInt64(response['watch_id']),
    created: response['created'] === true,
    canceled: response['canceled'] === true,
    compactRevision: decodeInt64(response['compact_revision']),
    cancelReason: decodeString(response['cancel_reason']),
    fragment: false,
    events,
  };
}

export const jsonCodecs: MessageCodecs = {
  Range: { encode: encodeJson, decode: (response) => decodeRange(decodeJson(response)) },
  Put: { encode: encodeJson, decode: (response) => decodeHeader(decodeJson(response)) },
  DeleteRange: { encode: encodeJson, decode: (response) => decodeDeleteRange(decodeJson(response)) },
  Txn: { encode: encodeJson, decode: (response) => decodeTxn(decodeJson(response)) },
  Watch: {
    encode: (createRequest) => encodeJson({ createRequest }),
    decode: (response) => decodeWatch(decodeJson(response)),
  },
};
