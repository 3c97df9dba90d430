/** Executes range requests: reads, filters, sorts and limits the keys. */
import { assert } from '../base/assert.ts';
import { compareBytes, EMPTY_BYTES } from '../base/bytes.ts';
import { upperBound } from './bounds.ts';
import type { KeyValue, RangeRequest, RangeResponse } from './request.ts';
import type { Version } from './version.ts';
import type { VersionedStore } from './versioned-store.ts';

/** Maximum number of keys that one read returns or sorts. Each takes about 500 bytes of memory. */
export const MAX_RESULT_KEYS = 2_000_000;

type Sortable = Pick<Version, 'key' | 'version' | 'createRevision' | 'modRevision' | 'value'>;

/** Whether a read would return or sort more than `MAX_RESULT_KEYS` keys. */
export function exceedsKeyLimit(store: VersionedStore, request: RangeRequest): boolean {
  if (request.countOnly === true || (request.rangeEnd?.length ?? 0) === 0) return false;
  if (!needsFullScan(request) && (request.limit ?? 0) <= MAX_RESULT_KEYS) return false;
  return store.count(request.key, upperBound(request.key, request.rangeEnd), store.revision) > MAX_RESULT_KEYS;
}

/** Whether all keys in the range must be read, because the request has no limit, or sorts or filters its results. */
function needsFullScan(request: RangeRequest): boolean {
  return (request.limit ?? 0) <= 0 || (request.sortOrder ?? 'none') !== 'none' || hasFilter(request);
}

export function executeRange(store: VersionedStore, request: RangeRequest): RangeResponse {
  const header = { revision: store.revision };
  const to = upperBound(request.key, request.rangeEnd);
  const requestedRevision = request.revision ?? 0;
  const revision = requestedRevision > 0 ? requestedRevision : store.revision;
  if (request.countOnly === true) {
    return { type: 'range', header, kvs: [], more: false, count: store.count(request.key, to, revision) };
  }
  const limit = Math.max(0, request.limit ?? 0);
  // Reads one key beyond the limit, to find out whether there are more.
  const result = store.range(request.key, to, revision, needsFullScan(request) ? 0 : limit + 1);
  let versions = hasFilter(request)
    ? result.versions.filter((version) => passesFilters(request, version))
    : result.versions;
  versions = sortVersions(request, versions);
  const more = limit > 0 && versions.length > limit;
  if (more) versions = versions.slice(0, limit);
  const kvs = versions.map((version) => toKeyValue(version, request.keysOnly === true));
  return { type: 'range', header, kvs, more, count: result.count };
}

export function hasFilter(request: RangeRequest): boolean {
  const { minModRevision = 0, maxModRevision = 0, minCreateRevision = 0, maxCreateRevision = 0 } = request;
  return minModRevision !== 0 || maxModRevision !== 0 || minCreateRevision !== 0 || maxCreateRevision !== 0;
}

/** Whether the version passes the revision filters. A bound of 0 is ignored. */
export function passesFilters(request: RangeRequest, version: Version): boolean {
  const { minModRevision = 0, maxModRevision = 0, minCreateRevision = 0, maxCreateRevision = 0 } = request;
  if (minModRevision !== 0 && version.modRevision < minModRevision) return false;
  if (maxModRevision !== 0 && version.modRevision > maxModRevision) return false;
  if (minCreateRevision !== 0 && version.createRevision < minCreateRevision) return false;
  return maxCreateRevision === 0 || version.createRevision <= maxCreateRevision;
}

function sortVersions(request: RangeRequest, versions: Version[]): Version[] {
  if ((request.sortTarget ?? 'key') !== 'key') return versions.sort(createComparator(request));
  return request.sortOrder === 'descend' ? versions.reverse() : versions;
}

/** Returns the comparator for the request's sort order. Ties stay in key order. */
export function createComparator({
  sortTarget = 'key',
  sortOrder,
}: RangeRequest): (a: Sortable, b: Sortable) => number {
  const compare = (a: Sortable, b: Sortable): number => {
    switch (sortTarget) {
      case 'key':
        return compareBytes(a.key, b.key);
      case 'version':
        return a.version - b.version;
      case 'create':
        return a.createRevision - b.createRevision;
      case 'mod':
        return a.modRevision - b.modRevision;
      case 'value':
        return compareBytes(a.value ?? EMPTY_BYTES, b.value ?? EMPTY_BYTES);
    }
  };
  return sortOrder === 'descend' ? (a, b) => compare(b, a) : compare;
}

export function toKeyValue(version: Version, keysOnly: boolean): KeyValue {
  const { key, createRevision, modRevision, version: versionNumber, value, lease } = version;
  assert(value !== null, 'a tombstone is never returned');
  return { key, createRevision, modRevision, version: versionNumber, value: keysOnly ? EMPTY_BYTES : value, lease };
}
