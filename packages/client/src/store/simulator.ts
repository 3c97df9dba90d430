/** What the client knows of the simulator in `@polder/testing`, which gives each program the global `polder`. */
import type { Step } from './operations.ts';
import type { BasicStore, Entry } from './types.ts';

interface ActionDetails {
  readonly attemptOf?: string;
  readonly job?: { readonly id: string; readonly data?: unknown };
  readonly startsStep?: boolean;
  readonly isLoss?: boolean;
}

/** Implemented by `TransactionReporter` in `@polder/testing`. */
export interface TransactionReporter {
  onRead(key: unknown, entries: readonly Entry[]): void;
  onAborted(error: unknown): void;
  onCommit(writes: readonly Step[], committing: Promise<{ readonly succeeded: boolean } | null> | null): void;
}

/** Implemented by `ClientObserver` in `@polder/testing`, which documents each method. */
interface ClientObserver {
  wrapStore(store: BasicStore, caller: 'program' | 'recipe'): BasicStore;
  observeEmbeddedStore(member: object, store: object): void;
  report(phrase: string, details?: ActionDetails): void;
  observeStep(
    job: string,
    name: string,
    idempotencyKey: string | null,
  ): { onStored(value: unknown): void; onFailed(message: string): void };
  observeTransaction(): TransactionReporter | null;
  passCrashPoint(point: string, phrase: string, subject?: string): void;
  trackWork(): () => void;
  trackLease(): { readonly isRenewalPaused: boolean };
  deliver<T>(result: T): T | Promise<T>;
}

/** Returns undefined outside the simulator. */
export function findObserver(): ClientObserver | undefined {
  return (globalThis as { polder?: { clientObserver?: ClientObserver } }).polder?.clientObserver;
}
