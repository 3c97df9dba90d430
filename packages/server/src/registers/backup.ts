/** Produces the registers' section of a backup. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Bucket } from '@polder/core/registers';
import { majoritySize } from '@polder/core/registers/internal';
import type { SectionSource } from '../storage/backup/backup.ts';
import { encodeRegistersSection } from '../storage/backup/registers-section.ts';
import type { RegistersEngine } from './engine.ts';

/** Half the time for which `polder snapshot save` waits for data. */
const SYNC_TIMEOUT_MS = 30_000;
const POLL_INTERVAL_MS = 20;

/** Fetches the writes of all reachable members, and opens the section. */
export async function openRegistersSection(
  engine: RegistersEngine,
  buckets: readonly Bucket[],
  signal: AbortSignal,
): Promise<SectionSource> {
  engine.sync();
  const unsynced = (): number[] =>
    engine.view.peerProgress().flatMap(({ member, isSynced }) => (isSynced ? [] : member));
  const deadlineMs = performance.now() + SYNC_TIMEOUT_MS;
  while (
    unsynced().some((id) => !engine.status().away.includes(id)) &&
    performance.now() < deadlineMs &&
    !signal.aborted
  )
    await sleep(POLL_INTERVAL_MS);
  const { voting, membership } = engine.status();
  const missingMembers = unsynced();
  const sources = voting.filter((id) => !missingMembers.includes(id));
  const backup = engine.view.openBackup();
  const hasMajority = sources.length >= majoritySize(membership.voters);
  return encodeRegistersSection({ keys: backup.keyCount, buckets, missingMembers, hasMajority }, backup);
}
