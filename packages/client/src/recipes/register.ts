import { key, put } from '../store/operations.ts';
import { findObserver } from '../store/simulator.ts';
import type { Entry, GetResult, Lease, Registration, Store } from '../store/types.ts';
import { abortError, unlessAborted, withDeadline } from '../support/deadline.ts';
import { toMilliseconds, withUnitToMs } from '../support/duration.ts';
import { ClientError, misuseError } from '../support/error.ts';
import { checkOptions, refuseOptions } from '../support/options.ts';
import { makePrintable } from '../support/printing.ts';
import { SERVICES_PREFIX } from './follow.ts';
import { checkName, toJson } from './shared/arguments.ts';
import { asLongRunning, type RecipeContext, retryUntilAnswered, trackPendingWork } from './shared/context.ts';
import { closeLease, DEFAULT_TTL, grantLease } from './shared/leases.ts';
import { listAndWatch, type RangeState, singleKeySpan, waitForDeletion } from './shared/list-and-watch.ts';
import { WakeUpSignal } from './shared/wake-up-signal.ts';

/** A restarted process waits for its old registration to expire. By default, it waits up to `ttl + EXPIRY_GRACE_MS`. */
const EXPIRY_GRACE_MS = 5_000;
const UPDATE_TIMEOUT_MS = 5_000;

/** Maintains the key `services/SERVICE/ID` until the registration is closed or this process dies. */
export async function register(
  context: RecipeContext,
  service: string,
  id: string,
  value: unknown,
  options: Parameters<Store['register']>[3] = {},
): Promise<Registration> {
  checkName(service, 'A service');
  checkName(id, `An instance of ${service}`);
  checkOptions('register', options, ['signal', 'timeout', 'ttl']);
  const ttlMs = withUnitToMs(options.ttl ?? DEFAULT_TTL, 'The option ttl of register');
  const timeoutMs = toMilliseconds(options.timeout ?? ttlMs + EXPIRY_GRACE_MS, 'The option timeout of register');
  const registration = new ServiceRegistration(context, `${SERVICES_PREFIX}${service}/${id}`, toJson(value), ttlMs);
  const limits = { signal: options.signal, timeoutMs, createTimeoutError: () => registration.timeoutError(timeoutMs) };
  try {
    await withDeadline(context, limits, (signal) => registration.start(signal));
    return registration;
  } catch (error) {
    void trackPendingWork(context, registration.close()).catch(() => undefined);
    throw error;
  }
}

class ServiceRegistration implements Registration {
  readonly lost: AbortSignal;
  #context: RecipeContext;
  readonly #key: string;
  readonly #ttlMs: number;
  readonly #lostController = new AbortController();
  readonly #stopController = new AbortController();
  readonly #wakeUp = new WakeUpSignal();
  /** All leases that this registration ever had. An entry attached to any other lease belongs to another process. */
  readonly #ownLeaseIds = new Set<bigint>();
  #lease: Lease | null = null;
  #json: string;
  /** The value that was last written or found, which `#json` may be ahead of. */
  #sentJson: string | null = null;
  #isIdTaken = false;
  readonly #pendingUpdates: { readonly resolve: () => void; readonly reject: (error: unknown) => void }[] = [];

  constructor(context: RecipeContext, key: string, json: string, ttlMs: number) {
    this.lost = this.#lostController.signal;
    this.#context = context;
    this.#key = key;
    this.#json = json;
    this.#ttlMs = ttlMs;
  }

  get key(): string {
    return this.#key;
  }

  /** A program may label the object with a `key` of its own, which changes nothing else. */
  set key(value: string) {
    Object.defineProperty(this, 'key', { value, writable: true, enumerable: true, configurable: true });
  }

  static {
    makePrintable(this.prototype, ['key']);
  }

  timeoutError(timeoutMs: number): ClientError {
    if (this.#isIdTaken) return idTakenError(this.#key);
    return new ClientError(
      'Timeout',
      'notApplied',
      `No member responded within ${timeoutMs} ms, so ${this.#key} was not registered.`,
    );
  }

  /**
   * Writes the entry. If an earlier process with the same id left an entry behind, first waits for that entry to
   * expire.
   */
  async start(signal: AbortSignal): Promise<void> {
    for (let conflict = await this.#write(signal); conflict !== null; conflict = await this.#write(signal)) {
      this.#isIdTaken = true;
      await waitForDeletion(this.#context, this.#key, conflict.revision, signal);
    }
    const { closeSignal } = this.#context;
    const onClose = (): void => {
      this.#lostController.abort(closeSignal.reason);
      void trackPendingWork(this.#context, this.close()).catch(() => undefined);
    };
    closeSignal.addEventListener('abort', onClose, { once: true, signal: this.#stopController.signal });
    this.#context = asLongRunning(this.#context);
    void this.#maintain();
  }

  async update(value: unknown, options?: unknown): Promise<void> {
    refuseOptions('update', options);
    this.#json = toJson(value);
    if (this.lost.aborted) throw abortError(this.lost);
    if (this.#stopController.signal.aborted)
      throw misuseError(`The registration ${this.#key} is closed. Register again.`);
    const writeCompleted = new Promise<void>((resolve, reject) => this.#pendingUpdates.push({ resolve, reject }));
    this.#wakeUp.notify();
    const createTimeoutError = (): ClientError => {
      const message = `No member responded within ${UPDATE_TIMEOUT_MS} ms. ${this.#key} gets the new value as soon as a member responds.`;
      return new ClientError('Timeout', 'unknown', message);
    };
    await withDeadline(this.#context, { timeoutMs: UPDATE_TIMEOUT_MS, createTimeoutError }, (signal) =>
      unlessAborted(writeCompleted, signal),
    );
  }

  /** Removes the entry. If no member responds within 2 s, the removal continues in the background. */
  async close(): Promise<void> {
    findObserver()?.report(`unregisters "${this.#key}"`);
    this.#stopController.abort();
    this.#wakeUp.notify();
    if (this.#lease !== null) await closeLease(this.#context, this.#lease);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** Rewrites the entry after each `update`, and whenever the entry is changed or deleted, or its lease is lost. */
  async #maintain(): Promise<void> {
    const { signal } = this.#stopController;
    // Ignoring this process's own writes saves the next `update` a round trip.
    const onState = (state: RangeState): void => {
      if (!this.#isOwnWrite(state.get(this.#key))) this.#wakeUp.notify();
    };
    void listAndWatch(this.#context, singleKeySpan(this.#key), { signal, isBackground: true }, onState).catch(
      () => undefined,
    );
    try {
      for (;;) {
        await this.#wakeUp.wait();
        const { length: updateCount } = this.#pendingUpdates;
        if ((await this.#write(signal)) !== null) throw idTakenError(this.#key);
        for (const { resolve } of this.#pendingUpdates.splice(0, updateCount)) resolve();
      }
    } catch (error) {
      const isClosed = signal.aborted;
      this.#stopController.abort();
      for (const { reject } of this.#pendingUpdates) reject(error);
      if (!isClosed) this.#lostController.abort(error);
    }
  }

  #isOwnWrite(entry: Entry | undefined): boolean {
    return entry !== undefined && entry.lease === this.#lease?.id && entry.text === this.#sentJson;
  }

  /** Resolves with null when the entry is written, or with the conflicting entry if it belongs to another process. */
  async #write(signal: AbortSignal): Promise<GetResult | null> {
    const { store } = this.#context;
    for (;;) {
      const lease = await this.#ensureLease(signal);
      const json = this.#json;
      const readResult = await retryUntilAnswered(this.#context, signal, () => store.get(this.#key, { signal }));
      const { entry } = readResult;
      if (entry !== null && !this.#ownLeaseIds.has(entry.lease)) return readResult;
      this.#sentJson = json;
      if (entry?.lease === lease.id && entry.text === json) return null;
      try {
        // If an earlier attempt was applied, the condition fails and the next read finds the entry.
        const { succeeded } = await retryUntilAnswered(this.#context, signal, (limits) =>
          store.txn([key(this.#key).unchangedSince(readResult)], [put(this.#key, json, { lease })], [], limits),
        );
        if (!succeeded) continue;
        findObserver()?.report(`registers "${this.#key}" as ${json}`);
        return null;
      } catch (error) {
        if (!(error instanceof ClientError && error.code === 'LeaseLost')) throw error;
        this.#lease = null;
      }
    }
  }

  async #ensureLease(signal: AbortSignal): Promise<Lease> {
    if (this.#lease !== null && !this.#lease.lost.aborted) return this.#lease;
    const lease = await grantLease(this.#context, { signal, ttlMs: this.#ttlMs });
    lease.lost.addEventListener('abort', this.#wakeUp.notify, { once: true });
    this.#ownLeaseIds.add(lease.id);
    this.#lease = lease;
    return lease;
  }
}

function idTakenError(key: string): ClientError {
  const message = `${key} belongs to another running process. Give each process its own id.`;
  return new ClientError('Taken', 'notApplied', message);
}
