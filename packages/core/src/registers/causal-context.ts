/**
 * A client's causal context: the writes that it has seen, and the time of the latest one. Clients carry the encoded
 * context from member to member, either as a session token or as the context returned by a sibling read (a read
 * of a key's concurrent values).
 *
 * The bytes may come back corrupted or forged, so their format and size are validated. At worst, a forged context can
 * make a request wait, give a write a later tag (timestamp), or change which siblings the write replaces.
 */
import { ByteReader, encodeToBytes, utf8 } from '../base/bytes.ts';
import { crc32c } from '../base/crc32c.ts';
import { PolderError } from '../base/error.ts';
import { compareHybridTimes, HYBRID_TIME_ZERO } from '../clocks/hybrid-clock.ts';
import { type HybridTime, VectorClock } from '../clocks/index.ts';
import { record, u32, varint } from '../consensus/codecs.ts';
import { HYBRID_TIME, isAcceptableTime, VECTOR_CLOCK, type Version } from './version.ts';

export interface CausalContext {
  /** The writes that the client has seen, as a version vector. */
  readonly dots: VectorClock;
  /**
   * The timestamp of the latest write seen. The session's next write must get a later timestamp. Clocks alone cannot
   * ensure this, because of skew between members.
   */
  readonly latest: HybridTime;
}

export const EMPTY_CAUSAL_CONTEXT: CausalContext = { dots: VectorClock.empty, latest: HYBRID_TIME_ZERO };

/**
 * Adds a version and its dependencies to a context. The dependencies are older than the version, so they cannot affect
 * `latest`.
 */
export function addToContext(seen: CausalContext, { dot, dependencies, tag }: Version): CausalContext {
  if (dot === null) return seen;
  const dots = seen.dots.merge(dependencies).merge(VectorClock.from([[dot.origin, dot.sequence]]));
  return { dots, latest: laterTime(seen.latest, tag.time) };
}

export function laterTime(a: HybridTime, b: HybridTime): HybridTime {
  return compareHybridTimes(a, b) >= 0 ? a : b;
}

export const CAUSAL_CONTEXT = record<CausalContext>({ latest: HYBRID_TIME, dots: VECTOR_CLOCK });

// ── session tokens ────────────────────────────────────────────────────────────────────────────────────────

const TOKEN_FORMAT = 1;
export const MAX_TOKEN_BYTES = 64 * 1_024;
/** `configuration` holds the store ID. */
const TOKEN_CODEC = record({ format: varint, configuration: varint, seen: CAUSAL_CONTEXT });

export function encodeToken(storeId: number, seen: CausalContext): Uint8Array {
  return encodeToBytes((writer) => TOKEN_CODEC.encode(writer, { format: TOKEN_FORMAT, configuration: storeId, seen }));
}

/**
 * Decodes a session token. An empty token starts a new session. Throws `MalformedToken`, or `ForeignToken` if the token
 * is from another store. `storeId` may list several IDs of one store.
 */
export function decodeToken(storeId: number | readonly number[], bytes: Uint8Array): CausalContext {
  if (bytes.length === 0) return EMPTY_CAUSAL_CONTEXT;
  if (bytes.length > MAX_TOKEN_BYTES) throw malformedTokenError('is too long');
  let token: ReturnType<typeof TOKEN_CODEC.decode>;
  try {
    const reader = new ByteReader(bytes);
    token = TOKEN_CODEC.decode(reader);
    reader.end();
  } catch (cause) {
    if (!(cause instanceof PolderError)) throw cause;
    throw malformedTokenError('cannot be read', cause);
  }
  if (token.format !== TOKEN_FORMAT) throw malformedTokenError(`has format ${token.format}, not ${TOKEN_FORMAT}`);
  if (typeof storeId === 'number' ? token.configuration !== storeId : !storeId.includes(token.configuration)) {
    throw new PolderError(
      'ForeignToken',
      'The session token is from another store. Start a new session without a token.',
    );
  }
  if (!isAcceptableTime(token.seen.latest))
    throw malformedTokenError('has a timestamp that no member could have issued');
  return token.seen;
}

function malformedTokenError(problem: string, cause?: unknown): PolderError {
  return new PolderError(
    'MalformedToken',
    `The session token ${problem}. Return it unchanged, or start without a token.`,
    {
      cause,
    },
  );
}

// ── sibling contexts ──────────────────────────────────────────────────────────────────────────────────────

const CONTEXT_FORMAT = 2;
export const MAX_CONTEXT_BYTES = 64 * 1_024;
/** `configuration` holds the store ID. `key` is the checksum of the key that the context belongs to. */
const CONTEXT_CODEC = record({ format: varint, configuration: u32, key: u32, seen: CAUSAL_CONTEXT });

/**
 * Encodes the context of a sibling read. The client passes the context to its next write. That write replaces exactly
 * the siblings that were read, and gets a later tag.
 */
export function encodeContext(storeId: number, key: string, seen: CausalContext): Uint8Array {
  const context = { format: CONTEXT_FORMAT, configuration: storeId, key: crc32c(utf8(key)), seen };
  return encodeToBytes((writer) => CONTEXT_CODEC.encode(writer, context));
}

/**
 * Decodes the context of a sibling write. A write with an empty context replaces no siblings. Returns null if the
 * context is damaged, or from another key or store.
 */
export function decodeContext(storeIds: readonly number[], key: string, bytes: Uint8Array): CausalContext | null {
  if (bytes.length === 0) return EMPTY_CAUSAL_CONTEXT;
  if (bytes.length > MAX_CONTEXT_BYTES) return null;
  try {
    const reader = new ByteReader(bytes);
    const context = CONTEXT_CODEC.decode(reader);
    reader.end();
    const matchesStoreAndKey = storeIds.includes(context.configuration) && context.key === crc32c(utf8(key));
    return context.format === CONTEXT_FORMAT && matchesStoreAndKey && isAcceptableTime(context.seen.latest)
      ? context.seen
      : null;
  } catch (cause) {
    if (cause instanceof PolderError) return null;
    throw cause;
  }
}
