/** Encodes the results of commands. That copies them, because they may alias state that changes later. */
import { concatBytes, PolderError } from '@polder/core/internal';
import { requireSync } from '../callbacks.ts';
import type { ValueCodec } from '../state-machine.ts';
import { DICTIONARY, EXACT_KINDS } from './changes.ts';
import { encodeAll, jsonCodec } from './codec.ts';
import { ExactDecoding, isExtendedFormat } from './exact-decoding.ts';
import { ExactEncoding } from './exact-encoding.ts';
import { ValueWalk } from './value-walk.ts';

/** Immutable values, which need no copy. */
export type Primitive = string | number | boolean | null | undefined;

/** `encode` gives the bytes that sessions replicate and PBFT compares. All releases must agree on them. */
export interface ResultCodec<Result> extends ValueCodec<Result> {
  /** Encodes a result that only its caller gets. */
  encodeForCaller(result: Result): Uint8Array;
  /** Whether encoding can be skipped. */
  isConstant(result: unknown): result is Primitive;
}

const JSON_CODEC = jsonCodec<unknown>();
/**
 * Ends the JSON of a result that it does not represent, so that a retry fails even at a member that has the result from
 * a snapshot. It is a tab, which parsers ignore. PBFT compares the bytes, and has no mark.
 */
const LOSS_MARK = 9;
const MAX_PLAIN_DEPTH = 16;

/** `areCompared` is true if the protocol compares the members' results, so that each needs the bytes of `encode`. */
export function resultCodec<Result>(
  userCodec: ValueCodec<Result> | undefined,
  areCompared = false,
): ResultCodec<Result> {
  if (userCodec === undefined) return defaultCodec(areCompared) as ResultCodec<Result>;
  // Both directions copy, because the codec may reuse, retain or mutate bytes.
  const encode = (result: Result) => new Uint8Array(requireSync('codecs.result.encode', userCodec.encode(result)));
  return {
    encode,
    encodeForCaller: encode,
    // If it returns a promise, the caller of `propose` receives that.
    decode: (bytes) => userCodec.decode(new Uint8Array(bytes)),
    isConstant: (_result): _result is Primitive => false,
  };
}

function defaultCodec(areCompared: boolean): ResultCodec<unknown> {
  /** The path of what each of these encodings has lost. A session's cached result is the same object. */
  const lostPaths = new WeakMap<Uint8Array, string>();
  const encode = (result: unknown): Uint8Array => {
    // An object without a prototype keeps its fields, like an instance.
    const lostPath = findInexactPath(result, DICTIONARY);
    if (lostPath === null) return JSON_CODEC.encode(result);
    const json = encodeLossily(result);
    const bytes = areCompared ? json : concatBytes([json, Uint8Array.of(LOSS_MARK)]);
    lostPaths.set(bytes, lostPath);
    return bytes;
  };
  const encodeExactly = (result: unknown): Uint8Array =>
    findInexactPath(result) === null ? JSON_CODEC.encode(result) : concatBytes(encodeAll(new ExactEncoding(result)));
  return {
    encode,
    encodeForCaller: areCompared ? encode : encodeExactly,
    decode: (bytes) => {
      const lostPath = lostPaths.get(bytes);
      if (lostPath !== undefined) throw resultNotKeptError(lostPath);
      if (!isExtendedFormat(bytes)) {
        if (bytes.at(-1) === LOSS_MARK) throw resultNotKeptError('');
        return JSON_CODEC.decode(bytes);
      }
      const decoding = new ExactDecoding();
      decoding.write(bytes);
      return decoding.end();
    },
    isConstant: isJsonSafePrimitive,
  };
}

function isJsonSafePrimitive(value: unknown): value is Primitive {
  if (typeof value === 'number') return Number.isFinite(value) && !Object.is(value, -0);
  return value === null || value === undefined || typeof value === 'string' || typeof value === 'boolean';
}

/** Returns the path of the first value that only the extended format preserves, or null. */
function findInexactPath(result: unknown, ignoredKind?: string): string | null {
  if (isPlain(result, MAX_PLAIN_DEPTH)) return null;
  let path: string | null = null;
  const onChange = (kind: string, getPath: () => string): void => {
    if (kind !== ignoredKind && EXACT_KINDS.has(kind)) path ??= getPath();
  };
  const walk = new ValueWalk(result, 'json', onChange, false);
  while (walk.status === 'walking' && path === null) walk.step();
  return path ?? (walk.status === 'gaveUp' ? walk.getPath() : null);
}

/** Recognizes most results far more quickly than a walk. */
function isPlain(value: unknown, depth: number): boolean {
  if (typeof value !== 'object' || value === null) return value !== undefined && isJsonSafePrimitive(value);
  if (depth === 0) return false;
  if (Array.isArray(value)) {
    for (const item of value) if (!isPlain(item, depth - 1)) return false;
    return true;
  }
  if (Object.getPrototypeOf(value) !== Object.prototype) return false;
  for (const name in value) if (!isPlain((value as Record<string, unknown>)[name], depth - 1)) return false;
  return true;
}

function encodeLossily(result: unknown): Uint8Array {
  try {
    return JSON_CODEC.encode(result);
  } catch {
    // A bigint or a cycle has no JSON at all.
    return new Uint8Array(0);
  }
}

function resultNotKeptError(path: string): PolderError {
  const problem = `The command was applied, but JSON cannot represent result${path}, and sessions and PBFT store results as JSON`;
  return new PolderError(
    'ResultNotKept',
    `${problem}. Do not repeat the command. Return another value, or set codecs.result.`,
  );
}
