import { DurableKvStateMachine, isCorruptStore, type OpenStore } from '@polder/core/kv/internal';
import { OperationError } from '../../base/errors.ts';
import { withDeadline } from '../../base/waiting.ts';
import { yieldToEventLoop } from '../../base/yield-to-event-loop.ts';
import { LmdbEngine } from '../../storage/lmdb-engine.ts';
import type { KvHost } from '../member-store.ts';

const VERIFY_STEP_BYTES = 256 * 1024;
/** After this timeout, the file is rewritten even if a compaction is not on disk yet. */
const COMPACTION_TIMEOUT_MS = 60_000;

/**
 * Verifies and rewrites the member's store file, if it has one. Throws `UnsupportedSystem` on Windows, and the errors of
 * `LmdbEngine.defragment`.
 */
export async function defragmentStore(host: KvHost, signal: AbortSignal): Promise<void> {
  const { machine, options } = host;
  const store = machine instanceof DurableKvStateMachine ? machine.openStore : null;
  if (store === null || !(store.engine instanceof LmdbEngine)) return;
  if (process.platform === 'win32') {
    const message =
      'Cannot defragment the store, because Windows cannot replace a file that is open. Nothing was changed. ' +
      'Later writes reuse the free pages. To get a smaller file, replace this member with a new one.';
    throw new OperationError('UnsupportedSystem', 'notApplied', message);
  }
  const { engine } = store;
  await withDeadline(options.clock, { signal, timeoutMs: COMPACTION_TIMEOUT_MS }, (deadline) =>
    waitForDurableCompaction(host, store, deadline),
  );
  try {
    if (store.damage !== null) throw store.damage;
    for (const _ of store.checksummedEngine.verifyAll(VERIFY_STEP_BYTES)) {
      // No need to throw here: `engine.defragment` below reports the abort.
      if (signal.aborted) break;
      await yieldToEventLoop();
    }
    const { beforeBytes, afterBytes } = await engine.defragment(signal);
    options.logger.info({ store: store.name, beforeBytes, afterBytes }, 'defragmented the store');
  } catch (error) {
    if (isCorruptStore(error)) store.reportDamage(error);
    throw error;
  }
}

/**
 * Waits until the current compaction is durable. Operators tend to defragment right after compacting, while the removed
 * versions are still in the file.
 */
async function waitForDurableCompaction({ requests }: KvHost, store: OpenStore, signal: AbortSignal): Promise<void> {
  const waitUntil = (condition: () => boolean): Promise<void> =>
    requests.waitUntil(() => condition() || store.damage !== null, { signal }).catch(() => undefined);
  await waitUntil(() => !store.machine.versions.isCompacting);
  store.checkpointWaiters++;
  // Wait for two checkpoints, because the one in progress may have started before the compaction ended.
  for (let checkpoints = 0; checkpoints < 2; checkpoints++) {
    const { durablePosition } = store;
    await waitUntil(() => store.overlayBytes === 0 || store.durablePosition !== durablePosition);
  }
  store.checkpointWaiters--;
}
