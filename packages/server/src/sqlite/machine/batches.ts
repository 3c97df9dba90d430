/**
 * Applies batches of page changes to the replica (this member's database file), at most one per sequence number. A
 * large batch arrives in parts, which are kept in a spool file until the last one. SPEC.md lists the invariants.
 */

import { join } from 'node:path';
import { assert, ByteReader, isShortage, type SessionTable } from '@polder/core/internal';
import { classifyError } from '../../base/system-errors.ts';
import { applyPatch } from '../pages/patch.ts';
import type { Replica } from '../pages/replica.ts';
import { type BatchEnd, type BatchPart, decodeOutcomes, decodePart, type Outcome } from './commands.ts';
import { appendToSpool, recoverSpool, spoolName } from './spool.ts';
import type { StoredState } from './state-file.ts';

export interface AppliedBatch extends BatchEnd {
  readonly batchId: number;
  readonly pageNumbers: readonly number[];
  readonly outcomes: readonly Outcome[];
}

interface UnfinishedBatch {
  readonly batchId: number;
  readonly pageNumbers: number[];
  /** Fragments of the encoded outcomes, one per part. */
  readonly outcomeFragments: Uint8Array[];
  spoolBytes: number;
}

export class BatchApplier {
  readonly #directory: string;
  readonly #replica: Replica;
  /**
   * Sequence number of the last batch in the file at startup. Replay skips the pages of this batch and all earlier
   * batches.
   */
  readonly #fileSequence: number;
  #unfinishedBatch: UnfinishedBatch | null = null;
  #deferredWrite: (() => void) | null = null;
  #sequence: number;
  #checksum: number;
  /** Records which calls already have an outcome. */
  readonly dedupTable: SessionTable;

  /** Throws `CorruptStore` if the replica's checksum differs from the stored one. */
  constructor(
    directory: string,
    replica: Replica,
    fileSequence: number,
    stored: Pick<StoredState, 'sequence' | 'checksum' | 'calls'>,
  ) {
    this.#directory = directory;
    this.#replica = replica;
    this.#fileSequence = fileSequence;
    this.#sequence = stored.sequence;
    this.#checksum = stored.checksum;
    this.dedupTable = stored.calls;
    this.#verifyChecksum();
  }

  /** The sequence number of the last applied batch. */
  get sequence(): number {
    return this.#sequence;
  }

  /** Whether log replay is still going through batches that are already in the database file. */
  get isReplaying(): boolean {
    return this.#sequence < this.#fileSequence;
  }

  get state(): Omit<StoredState, 'record' | 'usesPages'> {
    const batch = this.#unfinishedBatch;
    const spool = batch === null ? null : { batchId: batch.batchId, bytes: batch.spoolBytes };
    return { sequence: this.#sequence, checksum: this.#checksum, calls: this.dedupTable, spool };
  }

  /** Stages the parts of the batch that was unfinished when the member last stopped. */
  async recover({ batchId, bytes }: NonNullable<StoredState['spool']>): Promise<void> {
    const batch = { batchId, pageNumbers: [], outcomeFragments: [], spoolBytes: bytes };
    for await (const command of recoverSpool(join(this.#directory, spoolName(batchId)), bytes)) {
      this.#stage(batch, decodePart(command));
      this.#replica.spill();
    }
    this.#unfinishedBatch = batch;
  }

  /**
   * Applies one part of a batch. If the part completes the batch, returns the batch. Otherwise returns whether the part
   * was accepted. Throws `CorruptStore`.
   */
  apply(command: Uint8Array): AppliedBatch | boolean {
    const part = decodePart(command);
    const batch = this.#findOrStartBatch(part);
    if (batch === null) return false;
    // B1: Patches are valid only against exactly the pages that the writer had. A diverged database could even have a
    // different page size.
    if (part.checksumBefore !== this.#checksum) this.#replica.failAsCorrupt("its checksum differs from the cluster's");
    this.#stage(batch, part);
    if (part.end !== null) return this.#finish(batch, part.end);
    const offset = batch.spoolBytes;
    this.#writeOrDefer(() => {
      batch.spoolBytes = appendToSpool(join(this.#directory, spoolName(batch.batchId)), offset, command);
      this.#replica.spill();
    });
    return true;
  }

  #writeOrDefer(write: () => void, retry = write): void {
    try {
      write();
    } catch (error) {
      if (!isShortage(classifyError(error))) throw error;
      this.#deferredWrite = retry;
    }
  }

  /** Whether the last part lacked space or resources. Until `flush` succeeds, `apply` must wait and `state` is incomplete. */
  get hasDeferredWrite(): boolean {
    return this.#deferredWrite !== null;
  }

  flush(): void {
    this.#deferredWrite?.();
    this.#deferredWrite = null;
  }

  #findOrStartBatch({ sequence, batchId, index }: BatchPart): UnfinishedBatch | null {
    if (sequence <= this.#sequence) return null;
    if (sequence > this.#sequence + 1)
      this.#replica.failAsCorrupt(`it lacks the batches from ${this.#sequence + 1} to ${sequence - 1}`);
    if (index === 0) {
      this.#replica.rollback();
      this.#unfinishedBatch = { batchId, pageNumbers: [], outcomeFragments: [], spoolBytes: 0 };
    }
    const batch = this.#unfinishedBatch;
    return batch?.batchId === batchId && batch.outcomeFragments.length === index ? batch : null;
  }

  #stage(batch: UnfinishedBatch, { sequence, batchId, index, patches, outcomes }: BatchPart): void {
    assert(sequence === this.#sequence + 1, 'B1: a batch directly follows its predecessor');
    assert(
      batchId === batch.batchId && index === batch.outcomeFragments.length,
      'B4: only the parts of one batch are staged, in order',
    );
    batch.outcomeFragments.push(outcomes);
    if (this.isReplaying) return;
    for (const reader = new ByteReader(patches, 'shared'); reader.remaining > 0;) {
      const pageNumber = reader.varint();
      const page = new Uint8Array(this.#replica.readPage(pageNumber));
      applyPatch(reader, page);
      this.#replica.stage(pageNumber, page);
      batch.pageNumbers.push(pageNumber);
    }
  }

  #finish({ batchId, pageNumbers, outcomeFragments }: UnfinishedBatch, end: BatchEnd): AppliedBatch {
    if (!this.isReplaying)
      this.#writeOrDefer(
        () => this.#replica.commit(end.pageCount, end.checksumAfter),
        () => this.#replica.publish(),
      );
    this.#unfinishedBatch = null;
    this.#sequence++;
    this.#checksum = end.checksumAfter;
    this.#verifyChecksum();
    const outcomes = decodeOutcomes(
      outcomeFragments.length === 1 ? (outcomeFragments[0] as Uint8Array) : Buffer.concat(outcomeFragments),
    );
    for (const { id } of outcomes) this.dedupTable.admit(id);
    return { ...end, batchId, pageNumbers, outcomes };
  }

  /** Checks B2 after a batch, and B3 at startup. A disk can violate them, so a mismatch counts as damage. */
  #verifyChecksum(): void {
    if (this.isReplaying || this.#replica.checksums.total === this.#checksum) return;
    this.#replica.failAsCorrupt(
      'its checksum differs from the recorded one, so a disk or another program has changed it',
    );
  }
}
