/**
 * Renews leases and reports their remaining TTL. Only the leader tracks expiry, so other members forward the requests.
 */
import { randomBytes, randomInt } from 'node:crypto';
import { type Network, PolderError } from '@polder/core/internal';
import type { KvRequest, KvResult, LeaseGrantRequest, LeaseId, Lessor } from '@polder/core/kv/internal';
import { CHANNELS } from '../../base/channels.ts';
import { abortError, noQuorumError, OperationError, timeoutError } from '../../base/errors.ts';
import { getElectionTimeoutMs } from '../../base/timing.ts';
import { sleep } from '../../base/waiting.ts';
import type { CallOptions } from '../../host/calls.ts';
import type { Host } from '../../host/host.ts';
import { decodeLeaseFrame, encodeLeaseFrame, type LeaseFrame, type LeaseRequestType } from './frames.ts';

const RETRY_DELAY_MS = 25;
/** Time after which a request is retransmitted, because it or its response may be lost. */
const RETRANSMIT_MS = 1_000;
/** Default timeout, which is how long etcd waits for a leader. */
const TIMEOUT_MS = 7_000;

type StoreHost = Host<KvResult, KvRequest, KvResult, never>;

export interface LeaseHost extends Pick<StoreHost, 'options' | 'status' | 'nowUs' | 'onClose' | 'isQuorumUnreachable'> {
  readonly requests: Pick<StoreHost['requests'], 'read'>;
  readonly links: Pick<StoreHost['links'], 'openChannel'>;
}

/** One call. All its transmissions carry the same request id, so that a late response to any of them counts. */
interface PendingRequest {
  readonly frame: Extract<LeaseFrame, { type: 'request' }>;
  /** The result, or null until a leader has served the request. */
  seconds: number | null;
  /** Ends the wait for a response to the latest transmission. */
  wake: () => void;
}

export class LeaseKeeper {
  readonly #host: LeaseHost;
  readonly #lessor: Lessor;
  readonly #network: Network;
  readonly #closeController = new AbortController();
  readonly #pendingRequests = new Map<number, PendingRequest>();
  /**
   * The next request id. It starts at a random value, so that responses from before a restart are not mistaken for new
   * ones.
   */
  #nextRequestId = randomInt(2 ** 47);

  constructor(host: LeaseHost, lessor: Lessor) {
    this.#host = host;
    this.#lessor = lessor;
    this.#network = host.links.openChannel(CHANNELS.leases, (from, _, frame) => this.#onFrame(from, frame));
    host.onClose(async () => this.#close());
  }

  /** Aborted when the member closes. The abort reason is a `LeaseLost` error. */
  get closeSignal(): AbortSignal {
    return this.#closeController.signal;
  }

  /**
   * Builds a grant request, with a new id if `id` is 0. As in etcd, the TTL is at least one and a half election
   * timeouts, because a shorter lease could expire during an election.
   */
  buildGrantRequest(id: LeaseId, ttlSeconds: number): LeaseGrantRequest {
    const minSeconds = Math.ceil((1.5 * getElectionTimeoutMs(this.#host.options.timing)) / 1_000);
    return { type: 'leaseGrant', id: id === 0n ? newLeaseId() : id, ttlSeconds: Math.max(minSeconds, ttlSeconds) };
  }

  /**
   * Renews a lease and resolves with its TTL in seconds, or 0 if there is no such lease. Throws `Timeout` (no leader
   * responded), `NoLeader` (this member is partitioned from the majority), `Aborted` or `Stopped`. After an error, the
   * lease may or may not have been renewed.
   */
  keepAlive(id: LeaseId, options: CallOptions = {}): Promise<number> {
    return this.#request('keepAlive', id, options);
  }

  /**
   * Resolves with the remaining whole seconds, or 0 if the lease has expired. Throws the same errors as `keepAlive`.
   */
  remainingSeconds(id: LeaseId, options: CallOptions = {}): Promise<number> {
    return this.#request('remaining', id, options);
  }

  #request(requestType: LeaseRequestType, id: LeaseId, options: CallOptions): Promise<number> {
    const requestId = this.#nextRequestId++;
    const frame = { type: 'request', requestId, requestType, id } as const;
    const request = { frame, seconds: null, wake: () => {} };
    this.#pendingRequests.set(requestId, request);
    return this.#retryUntilServed(request, options).finally(() => this.#pendingRequests.delete(requestId));
  }

  async #retryUntilServed(request: PendingRequest, { signal, timeoutMs = TIMEOUT_MS }: CallOptions): Promise<number> {
    const { clock } = this.#host.options;
    const deadlineMs = clock.nowMs() + timeoutMs;
    for (let remainingMs = timeoutMs; request.seconds === null; remainingMs = deadlineMs - clock.nowMs()) {
      if (this.#closeController.signal.aborted)
        throw new OperationError('Stopped', 'unknown', 'This member has stopped.');
      if (signal?.aborted === true) throw abortError(signal, true);
      if (remainingMs <= 0) throw timeoutError(timeoutMs);
      if (this.#host.isQuorumUnreachable) throw noQuorumError();
      await this.#attempt(request, remainingMs);
      if (request.seconds === null) await sleep(clock, Math.min(RETRY_DELAY_MS, remainingMs));
    }
    return request.seconds;
  }

  /** Makes one attempt, locally or through the leader. */
  async #attempt(request: PendingRequest, timeoutMs: number): Promise<void> {
    const { role, leader } = this.#host.status();
    const { requestId, requestType, id } = request.frame;
    if (role === 'leader') this.#onResponse(requestId, await this.#serve(requestType, id, timeoutMs));
    else if (leader !== 0) await this.#forward(leader, request, Math.min(timeoutMs, RETRANSMIT_MS));
  }

  // ── at the leader ───────────────────────────────────────────────────────────────────────────────────────────

  async #serve(requestType: LeaseRequestType, id: LeaseId, timeoutMs: number): Promise<number | null> {
    // A linearizable read succeeds only at the current leader, after it has applied all earlier grants.
    const lookup = await this.#host.requests
      .read({ type: 'leaseGet', id }, { timeoutMs, isUrgent: true })
      .catch(ignoreReadError);
    if (lookup === null || !this.#lessor.isLeader) return null;
    if (lookup.value.type === 'error') return 0;
    if (requestType === 'remaining') return Math.floor(this.#lessor.remainingUs(this.#host.nowUs(), id) / 1_000_000);
    const { response } = lookup.value;
    // `renew` fails if the lease has expired but is not revoked yet. Returning null makes the caller retry until the
    // revocation is applied, so the lease's keys are gone by the time a client learns of the expiry.
    if (response.type !== 'leaseGet' || !this.#lessor.renew(this.#host.nowUs(), id)) return null;
    return response.lease.ttlSeconds;
  }

  // ── between members ─────────────────────────────────────────────────────────────────────────────────────────

  #forward(leader: number, request: PendingRequest, timeoutMs: number): Promise<void> {
    const response = Promise.withResolvers<void>();
    request.wake = response.resolve;
    this.#network.send(leader, encodeLeaseFrame(request.frame));
    // `raceDeadline` would create an error for each of the thousands that may be late together.
    return response.promise.then(this.#host.options.clock.after(timeoutMs, response.resolve));
  }

  #onFrame(from: number, bytes: Uint8Array): void {
    const frame = readFrame(bytes);
    if (frame === null) return;
    const { requestId } = frame;
    if (frame.type === 'response') return this.#onResponse(requestId, frame.seconds);
    void this.#serve(frame.requestType, frame.id, TIMEOUT_MS).then((seconds) => {
      if (!this.#closeController.signal.aborted)
        this.#network.send(from, encodeLeaseFrame({ type: 'response', requestId, seconds }));
    });
  }

  #onResponse(requestId: number, seconds: number | null): void {
    const request = this.#pendingRequests.get(requestId);
    if (request === undefined) return;
    request.seconds ??= seconds;
    request.wake();
  }

  #close(): void {
    const message = 'The lease is lost: its member has stopped. Grant another lease, and write its keys again.';
    this.#closeController.abort(new PolderError('LeaseLost', message));
    for (const { wake } of this.#pendingRequests.values()) wake();
  }
}

/** Decodes a frame, or returns null if it is malformed or unknown. */
function readFrame(bytes: Uint8Array): LeaseFrame | null {
  try {
    return decodeLeaseFrame(bytes);
  } catch (error) {
    if (error instanceof PolderError) return null;
    throw error;
  }
}

/** Turns a failed read into null, which causes a retry. That is safe because a read has no side effects. */
function ignoreReadError(error: unknown): null {
  if (error instanceof OperationError) return null;
  throw error;
}

/** Returns 63 random bits, as etcd does, so that ids do not collide. */
function newLeaseId(): LeaseId {
  return BigInt.asUintN(63, randomBytes(8).readBigUInt64BE()) || 1n;
}
