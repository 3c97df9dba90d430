/** Warns early when history (old versions), rather than current keys, is filling the quota. */
import { runInSteps } from '../../store/long-reads.ts';
import type { Store } from '../../store/store.ts';

/** Quota usage thresholds, as fractions. The member measures its history once each time usage crosses a threshold. */
const THRESHOLDS = [0.5, 0.7, 0.9];
/**
 * A threshold is re-armed only after usage falls this far below it. Otherwise regular compactions would trigger
 * repeated scans.
 */
const HYSTERESIS = 0.1;
const MAX_KEYS_PER_STEP = 1_000;
const MAX_BYTES_PER_STEP = 256 * 1024;
export const HISTORY_CHECK_INTERVAL_MS = 1_000;

export interface HistoryWarningOptions {
  /** Whether auto-compaction is configured. */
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
    const { sizeBytes, quotaBytes, revision } = this.#store.status();
    const countThresholdsReached = (fraction: number): number =>
      THRESHOLDS.filter((threshold) => fraction >= threshold).length;
    const fraction = sizeBytes / quotaBytes;
    this.#thresholdsHandled = Math.min(this.#thresholdsHandled, countThresholdsReached(fraction + HYSTERESIS));
    if (countThresholdsReached(fraction) <= this.#thresholdsHandled) return;
    this.#thresholdsHandled = countThresholdsReached(fraction);
    this.#isScanning = true;
    const currentBytes = await this.#measureCurrentKeys(sizeBytes / 2).finally(() => {
      this.#isScanning = false;
    });
    if (currentBytes >= sizeBytes / 2) return;
    const historyBytes = sizeBytes - currentBytes;
    const retentionAdvice = this.#options.hasRetention
      ? 'shorten --auto-compaction-retention or raise --quota-bytes'
      : 'set --auto-compaction-retention, for example to 1h';
    this.#options.warn(
      { sizeBytes, historyBytes, quotaBytes },
      `the data takes ${formatPercent(fraction)} of the quota, and ${formatPercent(historyBytes / sizeBytes)} of it is history; ` +
        `writes fail once the quota is full: run "polder compact ${revision}" now, and ${retentionAdvice}`,
    );
  }

  /**
   * Sums the sizes of current keys and values, stopping early at `maxBytes`. The store itself tracks only the total of
   * all versions.
   */
  async #measureCurrentKeys(maxBytes: number): Promise<number> {
    const { current, past } = this.#store.versions();
    let from: Uint8Array | null = new Uint8Array(0);
    let totalBytes = 0;
    const scanBatch = (start: Uint8Array): Uint8Array | null => {
      const endBytes = totalBytes + MAX_BYTES_PER_STEP;
      let [keyCount, nextKey]: [number, Uint8Array | null] = [0, null];
      current.scan(start, null, (key, { value }) => {
        if (keyCount++ >= MAX_KEYS_PER_STEP || totalBytes >= endBytes) nextKey = Uint8Array.from(key);
        else totalBytes += key.length + (value?.length ?? 0);
        return nextKey === null;
      });
      return nextKey;
    };
    try {
      return await runInSteps(
        () => {
          if (from === null || totalBytes >= maxBytes) return totalBytes;
          from = scanBatch(from);
          return null;
        },
        { signal: this.#options.signal },
      );
    } finally {
      current.close();
      past.close();
    }
  }
}

function formatPercent(fraction: number): string {
  return `${Math.floor(100 * fraction)} %`;
}
