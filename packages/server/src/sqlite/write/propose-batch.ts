/**
 * Proposes a batch: the page changes that transactions made in the shadow, this member's private copy of the database.
 * A large batch is split into parts, each of which is one log command.
 */
import { randomInt } from 'node:crypto';
import { ByteWriter } from '@polder/core/internal';
import { encodeOutcomes, encodePart, type Outcome } from '../machine/commands.ts';
import type { SqliteMachine } from '../machine/machine.ts';
import { checksumPage } from '../pages/page-checksums.ts';
import { writePatch } from '../pages/patch.ts';
import type { PageChanges } from '../pages/shadow.ts';
import { sqliteVersion } from '../sql/database.ts';
import type { WritingMember } from './writing-member.ts';

/** Target size of a part on fast links. A part may exceed it by one page's patch and still fit the maximum command size. */
const PART_BYTES = 768 * 1024;
/** Maximum total size of the pages changed by one part. It bounds the time to apply a part with many small patches. */
const MAX_PART_PAGE_BYTES = 4 * 1024 * 1024;
const MAX_BYTES_IN_FLIGHT = 4 * PART_BYTES;

export interface Batch {
  readonly machine: SqliteMachine;
  /** Sequence number of the state on which the changes were made. */
  readonly baseSequence: number;
  readonly changes: PageChanges;
  readonly outcomes: readonly Outcome[];
}

export interface ProposeOptions {
  /** Cancels the batch. It has no effect once the last part is proposed. */
  readonly signal: AbortSignal;
  /** Returns whether nobody waits for the batch any more. Its remaining parts are then not proposed. */
  readonly isAbandoned?: () => boolean;
  /** Called before each part, with the total size of the pages encoded so far. */
  readonly onPart?: (pageBytes: number) => void;
  /** Called when the batch can no longer be cancelled. */
  readonly onLastPart?: () => void;
}

/**
 * Proposes a batch, and resolves with false if another batch was applied first. If proposing the last part throws, the
 * batch may still be applied.
 */
export async function proposeBatch(
  member: WritingMember,
  batch: Batch,
  { signal, isAbandoned, onPart, onLastPart }: ProposeOptions,
): Promise<boolean> {
  const { machine, baseSequence } = batch;
  const batchId = randomInt(1, 2 ** 47);
  const isOutdated = (): boolean => !machine.isUsable || machine.batches.sequence !== baseSequence;
  const getPartBytes = (): number => Math.min(PART_BYTES, member.proposalWindow?.messageBytes ?? Infinity);
  const inFlight: { readonly proposal: Promise<boolean>; readonly bytes: number; readonly pageBytes: number }[] = [];
  const isWindowFull = (pageBytes: number): boolean =>
    inFlight.reduce((sum, { bytes }) => sum + bytes, 0) >=
      Math.min(MAX_BYTES_IN_FLIGHT, member.proposalWindow?.bytes ?? Infinity) ||
    pageBytes - (inFlight[0]?.pageBytes ?? pageBytes) >= 3 * MAX_PART_PAGE_BYTES;
  machine.ownBatchId = batchId;
  try {
    if (isOutdated()) return false;
    for (const { command, pageBytes, isLast } of encodeParts(batch, batchId, getPartBytes)) {
      onPart?.(pageBytes);
      signal.throwIfAborted();
      const proposal = member.propose(command).then(({ result }) => result);
      if (isLast) {
        onLastPart?.();
        return await proposal;
      }
      proposal.catch(() => undefined);
      inFlight.push({ proposal, bytes: command.length, pageBytes });
      while (isWindowFull(pageBytes)) if ((await inFlight.shift()?.proposal) === false) return false;
      if (isOutdated() || isAbandoned?.() === true) break;
    }
    return false;
  } finally {
    machine.ownBatchId = 0;
  }
}

interface EncodedPart {
  readonly command: Uint8Array;
  readonly pageBytes: number;
  readonly isLast: boolean;
}

export function* encodeParts(
  { machine: { replica }, baseSequence, changes, outcomes }: Batch,
  batchId: number,
  getPartBytes = (): number => PART_BYTES,
): Generator<EncodedPart> {
  const { pageNumbers, pageCount } = changes;
  const head = { sequence: baseSequence + 1, batchId, checksumBefore: replica.checksums.total };
  const checksums = new Map<number, number>();
  let unsentOutcomes = encodeOutcomes(outcomes);
  for (let index = 0, isLast = false; !isLast; index++) {
    const partBytes = getPartBytes();
    const patches = new ByteWriter(replica.pageSize);
    for (const pageNumber of pageNumbers.slice(
      checksums.size,
      checksums.size + MAX_PART_PAGE_BYTES / replica.pageSize,
    )) {
      if (patches.length >= partBytes) break;
      const page = changes.read(pageNumber);
      checksums.set(pageNumber, checksumPage(pageNumber, page));
      patches.varint(pageNumber);
      writePatch(patches, replica.readPage(pageNumber), page);
    }
    const fragment = unsentOutcomes.subarray(0, Math.max(0, partBytes - patches.length));
    unsentOutcomes = unsentOutcomes.subarray(fragment.length);
    isLast = checksums.size === pageNumbers.length && unsentOutcomes.length === 0;
    const end = isLast
      ? { pageCount, checksumAfter: replica.checksums.totalAfter(checksums, pageCount), sqliteVersion: sqliteVersion() }
      : null;
    const command = encodePart({ ...head, index, patches: patches.finish(), outcomes: fragment, end });
    yield { command, pageBytes: checksums.size * replica.pageSize, isLast };
  }
}
