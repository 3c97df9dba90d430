/** Without a retention, keeps the history from filling the quota. */
import type { Clock } from '../../base/clock.ts';
import type { Store } from '../../store/store.ts';
import { measureCurrentKeys } from './current-size.ts';

/** The leader compacts only while the store and the registers together use more than this share of the quota. */
const FULL_SHARE = 0.7;
/** History must also take this share of what the registers leave of the quota. */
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
  /** The last scan that found too little history. The pause after it ends at a time or at a usage of the quota. */
  #lastScan: {
    readonly revision: number;
    readonly pauseEndsAtBytes: number;
    readonly pauseEndsAtMs: number;
  } | null = null;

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
    const { role, sizeBytes, quotaBytes, revision, compactRevision, measureUsedBytes } = store.status();
    const usedBytes = measureUsedBytes();
    if (role !== 'leader' || usedBytes <= FULL_SHARE * quotaBytes || revision <= compactRevision) return false;
    const minHistoryBytes = HISTORY_SHARE * Math.max(0, quotaBytes - (usedBytes - sizeBytes));
    const last = this.#lastScan;
    const startMs = clock.nowMs();
    // Deletions turn keys into history without growing the store, so even a store that does not grow is scanned again.
    const isPausing = last !== null && startMs < last.pauseEndsAtMs && usedBytes < last.pauseEndsAtBytes;
    if (isPausing || revision === last?.revision) return false;
    const maxCurrentBytes = sizeBytes - minHistoryBytes;
    if ((await measureCurrentKeys(store, maxCurrentBytes, signal)) < maxCurrentBytes) return true;
    const pauseMs = Math.max(MIN_PAUSE_MS, PAUSE_FACTOR * (clock.nowMs() - startMs));
    // The next scan must come before the store is full. One that is full already grows only by its deletions.
    const roomBytes = usedBytes < quotaBytes ? quotaBytes - usedBytes : Infinity;
    const pauseEndsAtBytes = usedBytes + Math.min(minHistoryBytes, roomBytes) / 2;
    this.#lastScan = { revision, pauseEndsAtBytes, pauseEndsAtMs: clock.nowMs() + pauseMs };
    return false;
  }
}
