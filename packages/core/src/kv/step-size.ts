/** How much work one step of a long read does. Each step takes one to three milliseconds. */
export interface StepSize {
  /** Maximum number of versions read per step. */
  readonly maxVersions: number;
  /** Maximum total size of the versions read per step. */
  readonly maxBytes: number;
  /** Maximum number of past (superseded) versions read per step. */
  readonly maxPastVersions: number;
  /**
   * Minimum number of past versions read from each generation. Past versions are stored in groups called generations,
   * each of which covers a range of revisions (see past-key.ts).
   */
  readonly minPastPerGeneration: number;
  /** Maximum number of keys counted per step, without reading them. */
  readonly maxCountedKeys: number;
  /** Maximum key-value pairs sorted per step. */
  readonly maxSortedPairs: number;
}

export const DEFAULT_STEP_SIZE: StepSize = {
  maxVersions: 1_000,
  maxBytes: 256 * 1024,
  maxPastVersions: 2_000,
  minPastPerGeneration: 16,
  maxCountedKeys: 25_000,
  maxSortedPairs: 4_000,
};
