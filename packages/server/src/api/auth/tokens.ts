/**
 * The login tokens that this member accepts. Each token is replicated through the log, so every member accepts it. Each
 * member tracks a token's idle time locally, as etcd does with simple tokens.
 */
import { createHash } from 'node:crypto';
import { type Caller, type KvResult, Lessor } from '@polder/core/kv/internal';

/** Default idle timeout of a token, in seconds. */
export const DEFAULT_TOKEN_TTL_SECONDS = 300;
/** Above this count, the least recently used token is evicted. */
const MAX_TOKENS = 100_000;

interface Login {
  readonly caller: Caller;
  readonly expiresAtUs: number;
}

export class Tokens {
  /** Logins keyed by token hash, in expiry order. */
  readonly #logins = new Map<string, Login>();
  readonly #ttlUs: number;
  /**
   * Called after each auth entry is applied. Returns whether to accept a token from that entry. The result is false
   * during log replay, because a replayed token may already have expired.
   */
  onUsersChanged: () => boolean = () => true;

  constructor(ttlSeconds = DEFAULT_TOKEN_TTL_SECONDS) {
    this.#ttlUs = ttlSeconds * 1_000_000;
  }

  get size(): number {
    return this.#logins.size;
  }

  onApplied(nowUs: number, result: KvResult): void {
    if (result.type === 'error' || result.response.type !== 'auth') return;
    const { answer } = result.response;
    if (!this.onUsersChanged() || answer.type !== 'letIn') return;
    this.#renew(nowUs, toMapKey(answer.token), answer.caller);
    for (const [tokenHash, { expiresAtUs }] of this.#logins) {
      if (expiresAtUs > nowUs && this.#logins.size <= MAX_TOKENS) break;
      this.#logins.delete(tokenHash);
    }
  }

  /** Invalidates all tokens. */
  clear(): void {
    this.#logins.clear();
  }

  /** Returns null if the token is unknown or expired. */
  findCaller(nowUs: number, token: string): Caller | null {
    const tokenHash = toMapKey(hashToken(token));
    const login = this.#logins.get(tokenHash);
    if (login === undefined || login.expiresAtUs <= nowUs) return null;
    this.#renew(nowUs, tokenHash, login.caller);
    return login.caller;
  }

  #renew(nowUs: number, tokenHash: string, caller: Caller): void {
    this.#logins.delete(tokenHash);
    this.#logins.set(tokenHash, { caller, expiresAtUs: nowUs + this.#ttlUs });
  }
}

/** Hashes a token before it is written to the log, so that the log contains no usable tokens. */
export function hashToken(token: string): Uint8Array {
  return createHash('sha256').update(token).digest();
}

function toMapKey(hash: Uint8Array): string {
  return Buffer.from(hash).toString('latin1');
}

/** Adds token tracking to the lease manager (`Lessor`), because both need the time at which entries are applied. */
export class LessorWithTokens extends Lessor {
  readonly tokens: Tokens;

  constructor(tokenTtlSeconds?: number) {
    super();
    this.tokens = new Tokens(tokenTtlSeconds);
  }

  override onApplied(nowUs: number, result: KvResult): void {
    super.onApplied(nowUs, result);
    this.tokens.onApplied(nowUs, result);
  }
}
