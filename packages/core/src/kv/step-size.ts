/** How much work one step of a long read does. Each step takes one to three milliseconds. */
export interface StepSize {
  /** Number and size of the versions that are read. */
  readonly versions: number;
  readonly bytes: number;
  /** Number of past versions that are read in total, and the minimum per generation. */
  readonly past: number;
  readonly pastEach: number;
  /** Number of keys that are counted without being read. */
  readonly counted: number;
  /** Maximum key-value pairs sorted per step. */
  readonly sorted: number;
}

export const STEP: StepSize = {
  versions: 1_000,
  bytes: 256 * 1024,
  past: 2_000,
  pastEach: 16,
  counted: 25_000,
  sorted: 4_000,
};
