/**
 * Raises a store's revision. Fencing tokens are revisions, so a migration's target must not be behind its source.
 * Both Polder and etcd advance the revision by one per transaction, so closing a gap of a million takes a million small
 * writes.
 */
import { misuseError } from '../support/error.ts';

const MAX_IN_FLIGHT = 256;
/** Raising the revision by this much takes a few minutes. */
const MAX_REVISION_GAP = 1_000_000;

/** Throws if the target's revision is too far below the source's. */
export function checkRevisionGap(targetRevision: number, sourceRevision: number): void {
  const gap = sourceRevision - targetRevision;
  if (gap <= MAX_REVISION_GAP) return;
  const text = `The target is at revision ${targetRevision}, and the source at ${sourceRevision}. Each revision costs one write, and ${gap} would take too long.`;
  // Only a restore can skip revisions, so the user must back up the empty target and then restore that backup.
  const advice = `Restore a backup of the empty target with --bump-revision ${gap}, and copy into that.`;
  throw misuseError(
    `${text} ${advice} If no other system compares fencing tokens, copy without raising the revision (--no-raise).`,
  );
}

/**
 * Calls `write` until the revision reaches `minRevision`. `write` commits one transaction and resolves with its
 * revision.
 */
export async function raiseRevision(
  currentRevision: number,
  minRevision: number,
  write: () => Promise<number>,
  onProgress: (revision: number) => void = () => undefined,
): Promise<void> {
  checkRevisionGap(currentRevision, minRevision);
  let latestRevision = currentRevision;
  const writeLoop = async (): Promise<void> => {
    while (latestRevision < minRevision) {
      const revision = await write();
      latestRevision = Math.max(latestRevision, revision);
      onProgress(latestRevision);
    }
  };
  // Concurrent writes may overshoot `minRevision`, which is harmless.
  await Promise.all(Array.from({ length: Math.min(minRevision - currentRevision, MAX_IN_FLIGHT) }, writeLoop));
}
