/** How much work one step of a long read does. Each step takes one to three milliseconds. */
export interface StepSize {
  /** Maximum number of versions read per step. */
  readonly versions: number;
  /** Maximum total size of the versions read per step. */
  readonly bytes: number;
  /** Maximum number of past (superseded) versions read per step, across all generations. */
  readonly past: number;
  /** Minimum number of past versions read from each generation, which is a block of revisions (past-key.ts). */
  readonly pastEach: number;
  /** Maximum number of keys counted per step, without reading them. */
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
