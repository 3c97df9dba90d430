/** Without a retention, keeps the history from filling the quota. */
import type { Clock } from '../../base/clock.ts';
import type { Store } from '../../store/store.ts';
import { measureCurrentKeys } from './current-size.ts';

/** The leader compacts while the store is above the first share of its quota, and history takes the second. */
const FULL_SHARE = 0.7;
const HISTORY_SHARE = 0.1;
/** A scan that finds little history is followed by a pause of this many times its duration. */
const PAUSE_FACTOR = 20;
const MIN_PAUSE_MS = 1_000;

export interface QuotaCompactorOptions {
  readonly store: Pick<Store, 'status' | 'versions'>;
  readonly clock: Pick<Clock, 'nowMs'>;
  /** Resolves when the compaction has freed its space. */
  readonly compact: (revision: number) => Promise<void>;
  /** Ends a scan in progress. */
  readonly signal: AbortSignal;
}

export class QuotaCompactor {
  readonly #options: QuotaCompactorOptions;
  #isBusy = false;
  /** The store at the last scan that found too little history. */
  #lastScan: { readonly revision: number; readonly sizeBytes: number; readonly pauseEndsAtMs: number } | null = null;

  constructor(options: QuotaCompactorOptions) {
    this.#options = options;
  }

  /** Compacts the older half of the history, as often as that is due. Rejects if the store cannot be read or written. */
  async check(): Promise<void> {
    if (this.#isBusy) return;
    this.#isBusy = true;
    try {
      while (await this.#isDue()) {
        const { compactRevision, revision } = this.#options.store.status();
        await this.#options.compact(Math.ceil((compactRevision + revision) / 2));
      }
    } finally {
      this.#isBusy = false;
    }
  }

  async #isDue(): Promise<boolean> {
    const { store, clock, signal } = this.#options;
    const { role, sizeBytes, quotaBytes, revision, compactRevision } = store.status();
    if (role !== 'leader' || sizeBytes <= FULL_SHARE * quotaBytes || revision <= compactRevision) return false;
    const minHistoryBytes = HISTORY_SHARE * quotaBytes;
    const last = this.#lastScan;
    const startMs = clock.nowMs();
    // Deletions turn keys into history without growing the store, so even a store that does not grow is scanned again.
    const isPausing = last !== null && startMs < last.pauseEndsAtMs && sizeBytes < last.sizeBytes + minHistoryBytes / 2;
    if (isPausing || revision === last?.revision) return false;
    const maxCurrentBytes = sizeBytes - minHistoryBytes;
    if ((await measureCurrentKeys(store, maxCurrentBytes, signal)) < maxCurrentBytes) return true;
    const pauseMs = Math.max(MIN_PAUSE_MS, PAUSE_FACTOR * (clock.nowMs() - startMs));
    this.#lastScan = { revision, sizeBytes, pauseEndsAtMs: clock.nowMs() + pauseMs };
    return false;
  }
}
