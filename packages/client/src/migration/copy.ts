/**
 * Copies a store to another cluster while programs still write to the source. A copy job compares both stores in key
 * order and writes only the differences, so it can resume after an interruption. The job then follows the source's
 * changes, and finishes when a final comparison finds no differences.
 */

import type { BasicStore } from '../store/types.ts';
import { type Clock, systemClock } from '../support/clock.ts';
import { ClientError } from '../support/error.ts';
import { LinkedController } from '../support/linked-controller.ts';
import { checkOptions, checkStore, requireSignal, requireType } from '../support/options.ts';
import { Comparison } from './comparison.ts';
import { PendingChanges } from './pending-changes.ts';
import { type CallContext, retryTransient } from './retry.ts';
import { FENCE_KEY, Target } from './target.ts';
import { BatchWriter } from './writer.ts';

export interface CopyOptions {
  /**
   * Triggers the cutover: new writes are replicated until this signal is aborted. By default, copying ends as soon as
   * both stores are equal.
   */
  readonly until?: AbortSignal | undefined;
  /** Interrupts the copy. A later call continues it. */
  readonly signal?: AbortSignal | undefined;
  /** Whether the target may be non-empty. Keys that exist only in the target are deleted. Default: false. */
  readonly replace?: boolean | undefined;
  /** Whether to raise the target's revision above the source's, so that fencing tokens keep growing. Default: true. */
  readonly raiseRevision?: boolean | undefined;
  readonly onProgress?: ((progress: CopyProgress) => void) | undefined;
}

export interface CopyProgress {
  /**
   * The current phase. In `following`, the target has all changes up to `revision`. In `raising`, the target's revision
   * is being raised to the source's.
   */
  readonly phase: 'copying' | 'raising' | 'following';
  /** The number of keys compared in this phase. */
  readonly keys: number;
  /** The total number of changes written to the target so far. */
  readonly written: number;
  /** The source's revision, or the target's in the phase `raising`. */
  readonly revision: number;
}

/** The result of a completed copy. */
export interface CopyResult {
  /** The number of keys that were copied. */
  readonly keys: number;
  /** The number of keys that were skipped because they have a lease. Their owners recreate them. The ids of jobs are copied. */
  readonly leased: number;
  /** SHA-256 of all copied keys and values, which is the same in both stores. */
  readonly digest: string;
  readonly sourceRevision: number;
  readonly targetRevision: number;
  /**
   * Whether the source stayed unchanged during the final comparison. If false, a program is still writing to the
   * source, or a lease has expired.
   */
  readonly isQuiet: boolean;
}

/** After the cutover, copying fails if this many comparisons in a row find differences. */
const MAX_COMPARISONS = 10;

export async function copy(
  source: BasicStore,
  target: BasicStore,
  options: CopyOptions = {},
  clock: Clock = systemClock,
): Promise<CopyResult> {
  checkStore(source, 'The source', 'copy(source, target)');
  checkStore(target, 'The target', 'copy(source, target)');
  checkOptions('copy', options, ['signal'], {
    until: requireSignal,
    replace: requireType('boolean'),
    raiseRevision: requireType('boolean'),
    onProgress: requireType('function'),
  });
  const stopController = new LinkedController(options.signal);
  try {
    return await new CopyJob(source, target, options, { clock, signal: stopController.signal }).run();
  } finally {
    stopController.abort();
    stopController.release();
  }
}

class CopyJob {
  readonly #source: BasicStore;
  readonly #target: Target;
  readonly #options: CopyOptions;
  readonly #context: CallContext;
  readonly #writer: BatchWriter;

  constructor(source: BasicStore, target: BasicStore, options: CopyOptions, context: CallContext) {
    this.#source = source;
    this.#target = new Target(context, target);
    this.#options = options;
    this.#context = context;
    this.#writer = new BatchWriter(this.#target);
  }

  async run(): Promise<CopyResult> {
    const { until, replace = false, raiseRevision = true } = this.#options;
    if (raiseRevision) await this.#target.checkRevisionGap(await this.#readSourceRevision());
    await this.#target.claim(this.#source, replace);
    await this.#copyJobIds();
    for (let comparisons = 0; comparisons < MAX_COMPARISONS;) {
      const revision = await this.#readSourceRevision();
      const comparison = await this.#compare();
      if (until?.aborted === false) {
        await this.#raiseTargetRevision(revision);
        await this.#follow(revision, until);
        continue;
      }
      if (comparison.differenceCount === 0) return this.#finish(comparison, revision);
      comparisons++;
    }
    const text = `The source changed during each of ${MAX_COMPARISONS} comparisons.`;
    throw new ClientError('Conflict', 'notApplied', `${text} Stop all programs that write to it, and copy again.`);
  }

  async #copyJobIds(): Promise<void> {
    await this.#target.fenceEarlierWrites();
    const comparison = new Comparison(this.#context, this.#source, this.#target.store);
    const report = (): void => this.#report('copying', comparison.keyCount, comparison.revision);
    for await (const change of comparison.changes(report)) if (change.putsJobId) await this.#writer.add(change);
    await this.#writer.flush();
  }

  /**
   * Compares the stores and writes the differences. If there are none, the stores are equal, and fencing ensures that
   * no delayed write can change that.
   */
  async #compare(): Promise<Comparison> {
    await this.#target.fenceEarlierWrites();
    const comparison = new Comparison(this.#context, this.#source, this.#target.store);
    const report = (): void => this.#report('copying', comparison.keyCount, comparison.revision);
    for await (const change of comparison.changes(report)) await this.#writer.add(change);
    await this.#writer.flush();
    report();
    return comparison;
  }

  /**
   * Replicates the source's changes until `cutover` is aborted. Returns early if the watch may have missed
   * changes; the caller must then compare the stores again.
   */
  async #follow(revision: number, cutover: AbortSignal): Promise<void> {
    const watchController = new LinkedController(cutover, this.#context.signal);
    const changes = new PendingChanges();
    const watchOutcome = changes.consume(
      this.#source.watch({ prefix: '' }, { from: revision + 1, signal: watchController.signal }),
    );
    this.#report('following', 0, revision);
    try {
      for (let next = await changes.takeBatch(); next !== null; next = await changes.takeBatch()) {
        for (const areIds of [true, false]) {
          for (const change of next.changes) if (change.putsJobId === areIds) await this.#writer.add(change);
          await this.#writer.flush();
        }
        await this.#raiseTargetRevision(next.revision);
        this.#report('following', 0, next.revision);
      }
    } finally {
      watchController.abort();
      watchController.release();
      changes.end();
    }
    this.#context.signal.throwIfAborted();
    const error = await watchOutcome;
    const isGap = error instanceof ClientError && (error.code === 'Compacted' || error.code === 'Reset');
    if (error !== null && !isGap) throw error;
  }

  async #finish(comparison: Comparison, revisionBeforeComparison: number): Promise<CopyResult> {
    const { keyCount, leasedKeyCount } = comparison;
    const { source: digest, target: targetDigest } = comparison.digests();
    if (digest !== targetDigest) throw new Error('The digests differ, although all keys match.');
    const sourceRevision = await this.#readSourceRevision();
    await this.#raiseTargetRevision(sourceRevision);
    const targetRevision = await this.#target.release();
    return {
      keys: keyCount,
      leased: leasedKeyCount,
      digest,
      sourceRevision,
      targetRevision,
      isQuiet: sourceRevision === revisionBeforeComparison,
    };
  }

  /** Raises the target's revision to match the source's. The job's final write then puts the target ahead. */
  async #raiseTargetRevision(revision: number): Promise<void> {
    if (this.#options.raiseRevision === false) return;
    await this.#target.raiseRevision(revision, (currentRevision) => this.#report('raising', 0, currentRevision));
  }

  async #readSourceRevision(): Promise<number> {
    return (await retryTransient(this.#context, () => this.#source.get(FENCE_KEY, { signal: this.#context.signal })))
      .revision;
  }

  #report(phase: CopyProgress['phase'], keys: number, revision: number): void {
    this.#options.onProgress?.({ phase, keys, written: this.#writer.writtenCount, revision });
  }
}
