/**
 * Clients that use a few keys at different consistency levels. They carry their session tokens from member to member.
 */
import { utf8 } from '../../../base/bytes.ts';
import type { Level, RegisterRequest } from '../../../registers/index.ts';
import type { Json } from '../../simulation/protocol.ts';
import {
  type ClientOperation,
  done,
  type Workload,
  type WorkloadContext,
} from '../../simulation/workloads/workload.ts';
import { fromHex } from './hexadecimal.ts';
import type { RegistersClientRequest } from './types.ts';

/** A client's request, as recorded in the value of the invocation. `v` is the value to write, or null. */
export interface InvocationValue {
  readonly level: Level;
  readonly v: Json;
  /** The client's session token, in hex. Empty if the client has seen nothing. */
  readonly token: string;
  /** Whether the operation is part of the client's session. If not, the client keeps its token but does not send it. */
  readonly session: boolean;
  /** The weaker level to fall back to if `level` cannot be served, or null for no fallback. */
  readonly degradeTo: Level | null;
  /** Maximum number of keys that a range read returns. */
  readonly limit?: number;
  /** The client's causal context for a key with siblings, in hex. */
  readonly context?: string;
  readonly ttlMs?: number;
  readonly copies?: number;
}

/** Options of the `levels()` workload. */
export interface LevelsOptions {
  /** Relative frequency of each level. */
  readonly weights?: Readonly<Record<Level, number>>;
  /** Number of ordinary keys. They are never deleted, and each write to them has a unique value. Default: 2. */
  readonly keys?: number;
  /** Whether clients also use keys with siblings (concurrent values). Default: false. */
  readonly siblings?: boolean;
  /** Whether clients also read ranges, mostly at the `strong` level. Default: false. */
  readonly ranges?: boolean;
  /** Whether clients also write with `ttlMs` and `copies`. Default: false. */
  readonly expiry?: boolean;
  readonly timeoutUs?: number;
}

const DEFAULT_WEIGHTS: Readonly<Record<Level, number>> = { strong: 45, causal: 30, eventual: 17, weak: 8 };

/** Prefix of keys that clients also delete. */
export const DELETABLE_PREFIX = 'deleted/';
/** Prefix of keys that keep concurrent values. */
export const SIBLINGS_PREFIX = 'siblings/';
/** Prefix of keys whose values all expire. */
export const EXPIRING_PREFIX = 'expiring/';
/** A key that has an initial value. Clients read and delete it, but never write a new value. */
const DELETE_ONLY_KEY = `${DELETABLE_PREFIX}once`;
/** The initial data: a key that is never deleted, a key that clients delete, and a key with siblings. */
export const INITIAL_DATA: ReadonlyMap<string, number> = new Map([
  ['k0', -1],
  [DELETE_ONLY_KEY, -2],
  [`${SIBLINGS_PREFIX}0`, -3],
]);
/** One in N operations uses a key with siblings. */
const SIBLINGS_ONE_IN = 4;
/** One in N of the remaining operations is a range read. */
const RANGES_ONE_IN = 8;
const EXPIRING_ONE_IN = 6;
/** The longest outlasts a run, unless a clock jumps. */
const TTLS_MS = [10, 100, 20_000];

/** Returns a workload for `registers` in which clients mix consistency levels. */
export function levels({
  weights = DEFAULT_WEIGHTS,
  keys = 2,
  siblings = false,
  ranges = false,
  expiry = false,
  timeoutUs = 240_000,
}: LevelsOptions = {}): Workload<RegistersClientRequest> {
  return {
    name: 'levels',
    model: 'levels',
    begin: (context) => {
      if (siblings && context.draw(SIBLINGS_ONE_IN) === 0) return chooseSiblingOperation(context, expiry);
      if (expiry && context.draw(EXPIRING_ONE_IN) === 0) return chooseExpiringOperation(context);
      if (ranges && context.draw(RANGES_ONE_IN) === 0) return chooseRangeOperation(context);
      return chooseRegisterOperation(context, weights, keys);
    },
    next: (operation, answers) => {
      if (answers.length > 0) return done(withSessionToken(operation, answers[0] ?? null));
      return { type: 'ask', request: buildRequest(operation, timeoutUs), changes: operation.f === 'write' };
    },
  };
}

function chooseRegisterOperation(
  { draw, fresh: nextUniqueValue, last }: WorkloadContext,
  weights: Readonly<Record<Level, number>>,
  keyCount: number,
): ClientOperation {
  const keyIndex = draw(keyCount + 1);
  const key = keyIndex < keyCount ? `k${keyIndex}` : draw(4) === 0 ? DELETE_ONLY_KEY : `${DELETABLE_PREFIX}x`;
  const level = pickLevel(draw(weights.strong + weights.causal + weights.eventual + weights.weak), weights);
  const isWrite = draw(2) === 0;
  const isDelete = key === DELETE_ONLY_KEY || (keyIndex === keyCount && draw(3) === 0);
  const value = isWrite && !isDelete ? nextUniqueValue() : null;
  const isInSession = level === 'causal' || draw(3) === 0;
  const degradeTo = level === 'strong' && draw(8) === 0 ? (draw(2) === 0 ? 'eventual' : 'causal') : null;
  const token = getToken(last()?.value ?? null);
  const invocation = { level, v: value, token, session: isInSession, degradeTo };
  return { f: isWrite ? 'write' : 'read', key, value: invocation };
}

function chooseExpiringOperation({ draw, fresh: nextUniqueValue, last }: WorkloadContext): ClientOperation {
  const key = `${EXPIRING_PREFIX}${draw(4)}`;
  const isWrite = draw(3) === 0;
  const level = pickLevel(draw(isWrite ? 3 : 4), { strong: isWrite ? 0 : 1, causal: 1, eventual: 1, weak: 1 });
  const read = { level, v: null, token: getToken(last()?.value ?? null), session: level === 'causal', degradeTo: null };
  if (!isWrite) return { f: 'read', key, value: read };
  const copies = level !== 'weak' && draw(2) === 0 ? { copies: 2 } : {};
  return {
    f: 'write',
    key,
    value: { ...read, v: nextUniqueValue(), ttlMs: TTLS_MS[draw(TTLS_MS.length)] ?? 0, ...copies },
  };
}

function chooseRangeOperation({ draw, last }: WorkloadContext): ClientOperation {
  const key = draw(2) === 0 ? 'k' : DELETABLE_PREFIX;
  const level = draw(4) === 0 ? 'eventual' : 'strong';
  const degradeTo = level === 'strong' && draw(8) === 0 ? 'eventual' : null;
  const token = getToken(last()?.value ?? null);
  return { f: 'range', key, value: { level, v: null, token, session: draw(3) === 0, degradeTo, limit: 1 + draw(4) } };
}

/**
 * Chooses an operation on a key with siblings (concurrent values). A client that has read the key usually replaces the
 * values that it saw, but sometimes writes blindly.
 */
function chooseSiblingOperation(
  { draw, fresh: nextUniqueValue, last, known: getLastOperationOnKey }: WorkloadContext,
  usesExpiry: boolean,
): ClientOperation {
  const key = `${SIBLINGS_PREFIX}${draw(2)}`;
  const isWrite = draw(5) < 3;
  const v = isWrite && draw(4) > 0 ? nextUniqueValue() : null;
  const level = draw(2) === 0 ? 'causal' : 'eventual';
  const lastOperation = getLastOperationOnKey(key);
  const usesContext = lastOperation?.f === 'read' && draw(4) > 0;
  const context = usesContext ? (lastOperation.value as unknown as { context: string }).context : '';
  const isInSession = level === 'causal' || draw(3) === 0;
  const invocation = {
    level,
    v,
    token: getToken(last()?.value ?? null),
    session: isInSession,
    degradeTo: null,
    context,
    ...(usesExpiry && v !== null && key === `${SIBLINGS_PREFIX}1` && draw(4) > 0 && { ttlMs: 10 }),
  };
  return { f: isWrite ? 'write' : 'read', key, value: invocation };
}

function pickLevel(randomWeight: number, weights: Readonly<Record<Level, number>>): Level {
  if (randomWeight < weights.strong) return 'strong';
  if (randomWeight < weights.strong + weights.causal) return 'causal';
  return randomWeight < weights.strong + weights.causal + weights.eventual ? 'eventual' : 'weak';
}

/** Returns the session token in a response. An empty token starts a new session. */
function getToken(response: Json): string {
  const token = (response as { token?: string | null } | null)?.token;
  return token ?? '';
}

function withSessionToken({ value }: ClientOperation, answer: Json): Json {
  const { token } = value as unknown as InvocationValue;
  const response = answer as { readonly token: string | null };
  return { ...response, token: response.token ?? token };
}

function buildRequest({ f, key, value }: ClientOperation, timeoutUs: number): RegistersClientRequest {
  const {
    level,
    v,
    token,
    session,
    degradeTo,
    context,
    limit = 1,
    ...writeOptions
  } = value as unknown as InvocationValue;
  const common = {
    level,
    degradeTo: degradeTo === 'strong' ? null : degradeTo,
    timeoutUs,
    token: session ? fromHex(token) : null,
    ...writeOptions,
  };
  const bytes = v === null ? null : utf8(JSON.stringify(v));
  if (key.startsWith(SIBLINGS_PREFIX)) {
    const sibling = { ...common, degradeTo: null, level: level === 'causal' ? 'causal' : 'eventual', key } as const;
    const request: RegisterRequest =
      f === 'read'
        ? { type: 'readSiblings', ...sibling }
        : { type: 'writeSibling', ...sibling, value: bytes, context: fromHex(context ?? '') };
    return { request, repeats: false };
  }
  if (f === 'range') return { request: { type: 'range', ...common, prefix: key, limit }, repeats: false };
  const request: RegisterRequest =
    f === 'write' ? { type: 'write', ...common, key, value: bytes, tag: null } : { type: 'read', ...common, key };
  return { request, repeats: level === 'strong' && degradeTo === null };
}
