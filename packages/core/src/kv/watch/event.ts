import { toKeyValue } from '../execute-range.ts';
import { encodePastKey, pastKeyPrefix, revisionToGeneration } from '../past-key.ts';
import type { KeyValue } from '../request.ts';
import type { Version } from '../version.ts';
import type { VersionedStore } from '../versioned-store.ts';

interface Change {
  readonly key: Uint8Array;
  /** The store's revision after this change. The changes of one transaction share it. */
  readonly revision: number;
  /** The key-value pair before the change, or null if it did not exist, was not requested, or is compacted. */
  readonly previous: KeyValue | null;
}

export type WatchEvent =
  (Change & { readonly type: 'put'; readonly kv: KeyValue }) | (Change & { readonly type: 'delete' });

export function toEvent(store: VersionedStore, version: Version, withPrevious: boolean): WatchEvent {
  const { key, modRevision: revision, createRevision, value } = version;
  const previous = withPrevious && createRevision !== revision ? findPrevious(store, version) : null;
  if (value === null) return { type: 'delete', key, revision, previous };
  return { type: 'put', key, revision, kv: toKeyValue(version, false), previous };
}

/** Returns the size of an event's keys and values. */
export function sizeOfEvent(event: WatchEvent): number {
  const { key, previous } = event;
  const previousBytes = previous === null ? 0 : previous.key.length + previous.value.length;
  return key.length + (event.type === 'put' ? event.kv.value.length : 0) + previousBytes;
}

/**
 * Returns the key-value pair at the revision before the change. As in etcd, it is null if that revision is compacted.
 */
function findPrevious({ stores, compacted }: VersionedStore, { key, modRevision }: Version): KeyValue | null {
  if (modRevision - 1 < compacted) return null;
  // Past versions are keyed by the generation (block of revisions) in which they were superseded, so the previous
  // version is in this change's generation.
  const generation = revisionToGeneration(modRevision);
  let previous: Version | null = null;
  // The scan covers the key's versions before this change.
  const [from, to] = [pastKeyPrefix(generation, key), encodePastKey(generation, key, modRevision, 0)];
  stores.past.scanBackward(from, to, (_, version) => {
    previous = version;
    return false;
  });
  return (previous as Version | null)?.value == null ? null : toKeyValue(previous as unknown as Version, false);
}
