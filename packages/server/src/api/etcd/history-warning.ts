/** Warns early when history (old versions), rather than current keys, is filling the quota. */
import type { Store } from '../../store/store.ts';
import { measureCurrentKeys } from './current-size.ts';

/** Quota usage thresholds, as fractions. The member measures its history once each time usage crosses a threshold. */
const THRESHOLDS = [0.5, 0.7, 0.9];
/**
 * A threshold is re-armed only after usage falls this far below it. Otherwise regular compactions would trigger
 * repeated scans.
 */
const HYSTERESIS = 0.1;
export const HISTORY_CHECK_INTERVAL_MS = 1_000;

export interface HistoryWarningOptions {
  /** False if the retention is 0, which keeps everything. */
  readonly hasRetention: boolean;
  readonly warn: (fields: object, message: string) => void;
  /** Ends a scan in progress. */
  readonly signal: AbortSignal;
}

export class HistoryWarning {
  readonly #store: Pick<Store, 'status' | 'versions'>;
  readonly #options: HistoryWarningOptions;
  #thresholdsHandled = 0;
  #isScanning = false;

  constructor(store: Pick<Store, 'status' | 'versions'>, options: HistoryWarningOptions) {
    this.#store = store;
    this.#options = options;
  }

  /**
   * Warns if usage has passed another threshold and more than half of the data is history. Rejects if the store cannot
   * be read.
   */
  async check(): Promise<void> {
    if (this.#isScanning) return;
    const { sizeBytes, quotaBytes, revision, measureUsedBytes } = this.#store.status();
    const usedBytes = measureUsedBytes();
    const countThresholdsReached = (fraction: number): number =>
      THRESHOLDS.filter((threshold) => fraction >= threshold).length;
    // The store can fill only what the registers leave of the quota.
    const fraction = sizeBytes / Math.max(1, quotaBytes - (usedBytes - sizeBytes));
    this.#thresholdsHandled = Math.min(this.#thresholdsHandled, countThresholdsReached(fraction + HYSTERESIS));
    if (countThresholdsReached(fraction) <= this.#thresholdsHandled) return;
    this.#thresholdsHandled = countThresholdsReached(fraction);
    this.#isScanning = true;
    const currentBytes = await measureCurrentKeys(this.#store, sizeBytes / 2, this.#options.signal).finally(() => {
      this.#isScanning = false;
    });
    if (currentBytes >= sizeBytes / 2) return;
    const historyBytes = sizeBytes - currentBytes;
    const retentionAdvice = this.#options.hasRetention
      ? 'shorten --auto-compaction-retention or raise --quota-bytes'
      : 'omit --auto-compaction-retention, or set it to a period such as 1h';
    this.#options.warn(
      { sizeBytes, historyBytes, quotaBytes },
      `the data takes ${formatPercent(usedBytes / quotaBytes)} of the quota, and ${formatPercent(historyBytes / usedBytes)} of it is history; ` +
        `writes fail once the quota is full: run "polder compact ${revision}" now, and ${retentionAdvice}`,
    );
  }
}

function formatPercent(fraction: number): string {
  return `${Math.floor(100 * fraction)} %`;
}
