/** etcd's messages as its JSON gateway writes them: bytes in base64, 64-bit numbers as text, and no field with a default value. */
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

/** An object of an answer. */
type Json = Readonly<Record<string, unknown>>;

const TEXT = new TextDecoder();
/** Arguments that a function can take in every browser. */
const CHUNK = 8_192;

export function encodeJson(message: unknown): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(toJson(message)));
}

export function decodeJson(answer: Uint8Array): Json {
  return JSON.parse(TEXT.decode(answer)) as Json;
}

/** Converts a message of the generated code. The gateway accepts its names, too. */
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

function headerOf(answer: Json): { readonly header: ResponseHeader } {
  const header = (answer['header'] ?? {}) as Json;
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

function rangeOf(answer: Json): RangeResponse {
  const kvs = listOf(answer['kvs']).map(keyValueOf);
  return { ...headerOf(answer), kvs, more: answer['more'] === true, count: numberOf(answer['count']) };
}

function deletionOf(answer: Json): DeleteRangeResponse {
  return { ...headerOf(answer), deleted: numberOf(answer['deleted']), prevKvs: [] };
}

/** Includes only the answers to reads. */
function txnOf(answer: Json): TxnResponse {
  const responses = listOf(answer['responses']).flatMap(({ response_range: range }) =>
    range === undefined ? [] : [{ response: { $case: 'responseRange' as const, value: rangeOf(range as Json) } }],
  );
  return { ...headerOf(answer), succeeded: answer['succeeded'] === true, responses };
}

/** `answer`: one line of a stream. Throws a GrpcError if the line is the stream's last one and says why. */
function watchOf({ result, error }: Json): WatchResponse {
  if (error !== undefined) {
    const { grpc_code: code, message } = error as Json;
    throw new GrpcError(Number(code ?? GrpcCode.unknown), String(message));
  }
  const answer = (result ?? {}) as Json;
  const events = listOf(answer['events']).map(({ type, kv, prev_kv: previous }) => ({
    type: type === 'DELETE' ? EventType.DELETE : EventType.PUT,
    kv: keyValueOf((kv ?? {}) as Json),
    prevKv: previous === undefined ? undefined : keyValueOf(previous as Json),
  }));
  return {
    ...headerOf(answer),
    watchId: numberOf(answer['watch_id']),
    created: answer['created'] === true,
    canceled: answer['canceled'] === true,
    compactRevision: numberOf(answer['compact_revision']),
    cancelReason: textOf(answer['cancel_reason']),
    fragment: false,
    events,
  };
}

export const jsonMessages: Messages = {
  Range: { encode: encodeJson, decode: (answer) => rangeOf(decodeJson(answer)) },
  Put: { encode: encodeJson, decode: (answer) => headerOf(decodeJson(answer)) },
  DeleteRange: { encode: encodeJson, decode: (answer) => deletionOf(decodeJson(answer)) },
  Txn: { encode: encodeJson, decode: (answer) => txnOf(decodeJson(answer)) },
  Watch: {
    encode: (createRequest) => encodeJson({ createRequest }),
    decode: (answer) => watchOf(decodeJson(answer)),
  },
};
