/** Hashes and checks passwords, one at a time, so that a brute-force attack does not slow down the member's other work. */
import { createHmac, randomBytes, scrypt, timingSafeEqual } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';
import { FairQueue } from './fair-queue.ts';

/**
 * The scrypt parameters, which need 16 MiB and about as much time as etcd’s bcrypt. They are stored in each hash, so
 * they can be raised later.
 */
const COST_LOG2 = 14;
const BLOCK_SIZE = 8;
const SALT_BYTES = 16;
const KEY_BYTES = 32;
const HASH_BYTES = 2 + SALT_BYTES + KEY_BYTES;
const MAX_PASSWORD_BYTES = 1024;
const MAX_VERIFIED_HMACS = 10_000;
/** Delay before the response to a wrong password. Other clients are not delayed. */
const FAILURE_DELAY_MS = 250;
/** A dummy hash for unknown users and those without a password, so that timing does not reveal who exists. */
const DUMMY_HASH = new Uint8Array(HASH_BYTES).fill(0).fill(COST_LOG2, 0, 1).fill(BLOCK_SIZE, 1, 2);

export class PasswordHasher {
  /** A random key, so that the password HMACs below are useless outside this process. */
  readonly #hmacKey = randomBytes(KEY_BYTES);
  /** HMACs of passwords that were verified before, so that their clients skip scrypt. */
  readonly #verifiedHmacs = new Set<string>();
  /** In-flight checks, keyed by HMAC, so that concurrent clients with the same password share one check. */
  readonly #checksInFlight = new Map<string, Promise<boolean>>();
  /** The queue of checks and hash computations. */
  readonly queue = new FairQueue();
  readonly #failureDelayMs: number;

  constructor(failureDelayMs = FAILURE_DELAY_MS) {
    this.#failureDelayMs = failureDelayMs;
  }

  async hash(password: string, signal: AbortSignal): Promise<Uint8Array> {
    if (Buffer.byteLength(password) > MAX_PASSWORD_BYTES) {
      const text = `etcdserver: a password has at most ${MAX_PASSWORD_BYTES} bytes`;
      throw new GrpcError(GrpcCode.invalidArgument, text);
    }
    const header = new Uint8Array([COST_LOG2, BLOCK_SIZE, ...randomBytes(SALT_BYTES)]);
    const pendingHash = this.queue.run('', async () => Buffer.concat([header, await deriveKey(header, password)]));
    return raceWithAbort(pendingHash, signal);
  }

  /**
   * Returns whether the password is correct. If `hash` is null, the user has no password and the check always fails.
   * `queueKey` identifies the client in the fair queue. Throws a GrpcError if the password could not be checked.
   */
  async matches(hash: Uint8Array | null, password: string, signal: AbortSignal, queueKey = ''): Promise<boolean> {
    if (Buffer.byteLength(password) > MAX_PASSWORD_BYTES) return false;
    const hmac = createHmac('sha256', this.#hmacKey)
      .update(hash ?? DUMMY_HASH)
      .update(password)
      .digest('base64');
    if (this.#verifiedHmacs.has(hmac)) return true;
    const isValid = await raceWithAbort(
      this.#checksInFlight.get(hmac) ?? this.#startCheck(hmac, hash, password, queueKey),
      signal,
    );
    if (!isValid) await sleep(this.#failureDelayMs);
    return isValid;
  }

  #startCheck(hmac: string, hash: Uint8Array | null, password: string, queueKey: string): Promise<boolean> {
    const check = this.queue.run(queueKey, async () => {
      const key = await deriveKey(hash ?? DUMMY_HASH, password);
      const isValid = hash !== null && timingSafeEqual(key, hash.subarray(-KEY_BYTES));
      if (this.#verifiedHmacs.size >= MAX_VERIFIED_HMACS) this.#verifiedHmacs.clear();
      if (isValid) this.#verifiedHmacs.add(hmac);
      return isValid;
    });
    this.#checksInFlight.set(hmac, check);
    const forget = (): void => void this.#checksInFlight.delete(hmac);
    check.then(forget, forget);
    return check;
  }
}

/** Stops waiting when the signal fires. The hashing continues, because other requests may be waiting for it. */
function raceWithAbort<Result>(result: Promise<Result>, signal: AbortSignal): Promise<Result> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(new GrpcError(GrpcCode.deadlineExceeded, 'context deadline exceeded'));
    if (signal.aborted) abort();
    signal.addEventListener('abort', abort, { once: true });
    result.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort));
  });
}

/** Runs scrypt with the parameters and the salt in `header`. A stored hash begins with such a header. */
function deriveKey(header: Uint8Array, password: string): Promise<Buffer> {
  const [costLog2 = 0, blockSize = 0] = header;
  const salt = header.subarray(2, 2 + SALT_BYTES);
  const cost = { N: 2 ** costLog2, r: blockSize, p: 1 };
  // Node needs a little more than the 128 · N · r bytes of scrypt.
  const options = { ...cost, maxmem: 256 * cost.N * cost.r };
  return new Promise((resolve, reject) => {
    scrypt(password, salt, KEY_BYTES, options, (error, key) => (error === null ? resolve(key) : reject(error)));
  });
}
