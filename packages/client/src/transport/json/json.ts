/**
 * etcd's messages as its JSON gateway encodes them: bytes as base64, 64-bit numbers as strings, and default values
 * omitted.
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
import type { Messages } from '../remote/wire.ts';

/** A JSON object in a response. */
type Json = Readonly<Record<string, unknown>>;

const TEXT = new TextDecoder();
/** The number of arguments that every browser accepts in one call. */
const CHUNK = 8_192;

export function encodeJson(message: unknown): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(toJson(message)));
}

export function decodeJson(response: Uint8Array): Json {
  return JSON.parse(TEXT.decode(response)) as Json;
}

/** Encodes a message of the generated code. The gateway also accepts its camelCase field names. */
function toJson(value: unknown): unknown {
  if (value instanceof Uint8Array) return toBase64(value);
  if (typeof value === 'bigint') return String(value);
  if (Array.isArray(value)) return value.map(toJson);
  if (typeof value !== 'object' || value === null) return value;
  const fields = Object.entries(value).flatMap(([name, field]: [string, unknown]) => {
    const { $case, value: chosen } = (field ?? {}) as { readonly $case?: string; readonly value?: unknown };
    return [$case === undefined ? [name, toJson(field)] : [$case, toJson(chosen)]];
  });
  return Object.fromEntries(fields);
}

function toBase64(bytes: Uint8Array): string {
  let text = '';
  for (let at = 0; at < bytes.length; at += CHUNK) {
    // Spreading the bytes would take several times as long.
    text += Reflect.apply(String.fromCharCode, null, bytes.subarray(at, at + CHUNK));
  }
  return btoa(text);
}

function bytesOf(base64: unknown): Uint8Array {
  const text = atob(textOf(base64));
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
  return bytes;
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : '';
}

function numberOf(value: unknown): bigint {
  return BigInt((value as string | undefined) ?? 0);
}

function listOf(value: unknown): readonly Json[] {
  return (value as readonly Json[] | undefined) ?? [];
}

function headerOf(response: Json): { readonly header: ResponseHeader } {
  const header = (response['header'] ?? {}) as Json;
  const [clusterId, memberId] = [numberOf(header['cluster_id']), numberOf(header['member_id'])];
  return {
    header: { clusterId, memberId, revision: numberOf(header['revision']), raftTerm: numberOf(header['raft_term']) },
  };
}

function keyValueOf(json: Json): KeyValue {
  return {
    key: bytesOf(json['key']),
    value: bytesOf(json['value']),
    createRevision: numberOf(json['create_revision']),
    modRevision: numberOf(json['mod_revision']),
    version: numberOf(json['version']),
    lease: numberOf(json['lease']),
  };
}

function rangeOf(response: Json): RangeResponse {
  const kvs = listOf(response['kvs']).map(keyValueOf);
  return { ...headerOf(response), kvs, more: response['more'] === true, count: numberOf(response['count']) };
}

function deletionOf(response: Json): DeleteRangeResponse {
  return { ...headerOf(response), deleted: numberOf(response['deleted']), prevKvs: [] };
}

/** Decodes only the responses to reads. */
function txnOf(response: Json): TxnResponse {
  const responses = listOf(response['responses']).flatMap(({ response_range: range }) =>
    range === undefined ? [] : [{ response: { $case: 'responseRange' as const, value: rangeOf(range as Json) } }],
  );
  return { ...headerOf(response), succeeded: response['succeeded'] === true, responses };
}

/** Decodes one line of a watch stream. Throws a GrpcError if the line reports why the stream ends. */
function watchOf({ result, error }: Json): WatchResponse {
  if (error !== undefined) {
    const { grpc_code: code, message } = error as Json;
    throw new GrpcError(Number(code ?? GrpcCode.unknown), String(message));
  }
  const response = (result ?? {}) as Json;
  const events = listOf(response['events']).map(({ type, kv, prev_kv: previous }) => ({
    type: type === 'DELETE' ? EventType.DELETE : EventType.PUT,
    kv: keyValueOf((kv ?? {}) as Json),
    prevKv: previous === undefined ? undefined : keyValueOf(previous as Json),
  }));
  return {
    ...headerOf(response),
    watchId: numberOf(response['watch_id']),
    created: response['created'] === true,
    canceled: response['canceled'] === true,
    compactRevision: numberOf(response['compact_revision']),
    cancelReason: textOf(response['cancel_reason']),
    fragment: false,
    events,
  };
}

export const jsonMessages: Messages = {
  Range: { encode: encodeJson, decode: (response) => rangeOf(decodeJson(response)) },
  Put: { encode: encodeJson, decode: (response) => headerOf(decodeJson(response)) },
  DeleteRange: { encode: encodeJson, decode: (response) => deletionOf(decodeJson(response)) },
  Txn: { encode: encodeJson, decode: (response) => txnOf(decodeJson(response)) },
  Watch: {
    encode: (createRequest) => encodeJson({ createRequest }),
    decode: (response) => watchOf(decodeJson(response)),
  },
};
