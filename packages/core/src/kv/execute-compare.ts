/** Evaluates the conditions of transactions. */
import { compareBytes, EMPTY_BYTES } from '../base/bytes.ts';
import { upperBound } from './bounds.ts';
import { type LeaseId, NO_LEASE } from './lease/lease.ts';
import type { Compare } from './request.ts';
import type { Version } from './version.ts';
import type { VersionedStore } from './versioned-store.ts';

/** Whether the comparison holds for every existing key in its range. */
export function evaluateCompare(store: VersionedStore, compare: Compare): boolean {
  const to = upperBound(compare.key, compare.rangeEnd);
  const { versions } = store.range(compare.key, to, store.revision, 0);
  return versions.length === 0
    ? holdsForMissingKey(compare)
    : versions.every((version) => holdsForVersion(compare, version));
}

/** Whether the comparison holds for a missing key, which has version 0 and revision 0, but no value. */
export function holdsForMissingKey(compare: Compare): boolean {
  return compare.target !== 'value' && holdsForVersion(compare, null);
}

export function holdsForVersion(compare: Compare, version: Version | null): boolean {
  const difference = compareTarget(compare, version);
  switch (compare.result) {
    case 'equal':
      return difference === 0;
    case 'notEqual':
      return difference !== 0;
    case 'greater':
      return difference > 0;
    case 'less':
      return difference < 0;
  }
}

function compareTarget(compare: Compare, version: Version | null): number {
  switch (compare.target) {
    case 'version':
      return (version?.version ?? 0) - compare.version;
    case 'create':
      return (version?.createRevision ?? 0) - compare.createRevision;
    case 'mod':
      return (version?.modRevision ?? 0) - compare.modRevision;
    case 'lease':
      return compareLeases(version?.lease ?? NO_LEASE, compare.lease);
    case 'value':
      return compareBytes(version?.value ?? EMPTY_BYTES, compare.value);
  }
}

function compareLeases(a: LeaseId, b: LeaseId): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}
