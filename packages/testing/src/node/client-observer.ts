/**
 * The simulator's side of `store/simulator.ts` in `@polder/client`. It lets stories tell what locks, queues
 * and other recipes do, and lets a test body's `pause` hit the holder of a lease.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { ProgramAction } from '@polder/core/simulation/internal';
import type { Host } from '../runtime/host.ts';
import { ProcessClusters } from './process-clusters.ts';
import { TransactionReporter } from './transaction-reporter.ts';

const STORE_METHODS = ['get', 'range', 'put', 'delete', 'txn', 'watch', 'lease', 'close'] as const;
type StoreMethod = (typeof STORE_METHODS)[number];
type Store = Readonly<Record<StoreMethod, (...args: unknown[]) => unknown>>;
type Details = Omit<Extract<ProgramAction, { type: 'recipe' }>, 'type' | 'data'>;

/** Observes the Polder clients of one incarnation of a member. */
export class ClientObserver {
  readonly clusters: ProcessClusters;
  readonly #host: Host;
  readonly #onResult: (() => number) | null;
  /** The store method that is running, if stories omit its requests. Set only while a story is recorded. */
  #hiddenCalls: AsyncLocalStorage<StoreMethod | null> | null = null;
  #leaseCount = 0;
  #runningWorkCount = 0;
  #pause = { leaseCount: 0, untilUs: 0 };

  /** `onResult` is called before the program gets a result, and returns for how many microseconds to withhold it. */
  constructor(host: Host, onResult: (() => number) | null) {
    this.clusters = new ProcessClusters(host);
    this.#host = host;
    this.#onResult = onResult;
  }

  // ── Called by the client ────────────────────────────────────────────────────────────────────────────────────────

  /** Returns a store for the program's keys, or for the recipes' own keys, whose requests stories omit. */
  wrapStore(store: Store, caller: 'program' | 'recipe'): Store {
    const call = (method: StoreMethod, args: unknown[]): unknown => {
      const hiddenCall = caller === 'recipe' ? method : null;
      const result = this.#run(hiddenCall, () => store[method](...args));
      if (method === 'watch') return this.#bindWatch(hiddenCall, result as AsyncIterableIterator<unknown>);
      if (caller === 'recipe' || method === 'close' || this.#onResult === null) return result;
      return (result as Promise<unknown>).then((value) => this.deliver(value));
    };
    return Object.fromEntries(STORE_METHODS.map((name) => [name, (...args) => call(name, args)])) as Store;
  }

  /** Has the calls of a store of `inProcess` reported, because they are no gRPC calls. */
  observeEmbeddedStore(member: { readonly name: string }, store: object): void {
    this.clusters.findByMember(member)?.observeClient(member.name, store);
  }

  /** Adds a step to the story. The member is the subject of `phrase`, such as `acquires "tickets"`. */
  report(phrase: string, details: Details = {}): void {
    this.#host.createCallSiteReporter()?.({ type: 'recipe', data: phrase, ...details });
  }

  /** Reports the start of a job's step, which has no idempotency key if it is a transaction. */
  observeStep(
    job: string,
    name: string,
    idempotencyKey: string | null,
  ): { onStored(value: unknown): void; onFailed(message: string): void } {
    const topic = `step "${name}" of job ${job}`;
    const keyPhrase =
      idempotencyKey === null ? ' as one transaction' : ` with the idempotency key \`${idempotencyKey}\``;
    this.report(`starts ${topic}${keyPhrase}`, { topic, startsStep: true });
    return {
      onStored: (value) => {
        const result = value === undefined ? '' : ` with ${JSON.stringify(value)}`;
        this.report(`stores ${topic}${result}`, { topic, brief: `stores the step${result}` });
      },
      onFailed: (message) => this.report(`fails ${topic}: ${message}`, { topic, brief: `fails: ${message}` }),
    };
  }

  /** Returns null unless a story is being recorded. */
  observeTransaction(): TransactionReporter | null {
    const report = this.#host.createCallSiteReporter();
    return report === null ? null : new TransactionReporter(report);
  }

  /** Called when work is done but not yet recorded. If `crash()` has aimed at this point, the story gets `phrase`. */
  passCrashPoint(point: string, phrase: string, subject = ''): void {
    this.#host.passCrashPoint(point, subject, () => this.report(phrase));
  }

  /** Called when an attempt of a job or a scheduled run starts. Returns the function to call when it ends. */
  trackWork(): () => void {
    this.#runningWorkCount++;
    return () => void this.#runningWorkCount--;
  }

  /** Called for each new lease. The client sends no keep-alive for it while `isRenewalPaused` is true. */
  trackLease(): { readonly isRenewalPaused: boolean } {
    const number = ++this.#leaseCount;
    const isPaused = (): boolean => number <= this.#pause.leaseCount && this.#host.nowUs() < this.#pause.untilUs;
    return {
      get isRenewalPaused() {
        return isPaused();
      },
    };
  }

  /**
   * Returns a result for the program, late if a pause hits it. A stalled connection would not pause the caller for
   * long, because the client retries on another one.
   */
  deliver<T>(result: T): T | Promise<T> {
    const pauseUs = this.#onResult?.() ?? 0;
    return pauseUs === 0 ? result : new Promise((resolve) => void this.#host.setTimer(pauseUs, () => resolve(result)));
  }

  // ── Called by the simulator ─────────────────────────────────────────────────────────────────────────────────────

  get isBusy(): boolean {
    return this.#runningWorkCount > 0;
  }

  /**
   * Stops the renewal of all present leases, as a pause of their process would. Later leases are renewed, so that
   * another task of this process can take over from the paused one.
   */
  pauseRenewals(durationUs: number): void {
    this.#pause = { leaseCount: this.#leaseCount, untilUs: this.#host.nowUs() + durationUs };
  }

  /** Whether stories omit the gRPC call that is being made. */
  isHiddenCall(path: string): boolean {
    if (this.#hiddenCalls === null) return false;
    // Requests for leases name no key. The client reports when a lease is lost.
    if (path.startsWith('/etcdserverpb.Lease/')) return true;
    const method = this.#hiddenCalls.getStore() ?? null;
    // Any other method sends a `Txn` only as a batch, which may also carry requests of the program.
    return method !== null && (method === 'txn' || !path.endsWith('/Txn'));
  }

  #run<T>(hiddenCall: StoreMethod | null, call: () => T): T {
    if (this.#hiddenCalls === null) {
      if (this.#host.createCallSiteReporter() === null) return call();
      this.#hiddenCalls = new AsyncLocalStorage();
      this.#host.afterRun(async () => this.#hiddenCalls?.disable());
    }
    return this.#hiddenCalls.run(hiddenCall, call);
  }

  /** A watch is a generator, which sends its requests in the context of whoever asks for the next change. */
  #bindWatch(hiddenCall: StoreMethod | null, watch: Partial<AsyncIterator<unknown>>): unknown {
    const next = watch.next?.bind(watch);
    return next === undefined ? watch : Object.assign(watch, { next: () => this.#run(hiddenCall, next) });
  }
}
