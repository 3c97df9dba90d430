/** Maps keys to partitions (clusters). Stored data depends on this mapping, so it must never change. */
import { type KeySpan, prefixRangeEnd } from '../store/operations.ts';

const SLASH = 0x2f;

/** Returns the part of the key before the first slash, or the whole key. */
export function firstSegment(key: Uint8Array): Uint8Array {
  const slash = key.indexOf(SLASH);
  return slash < 0 ? key : key.subarray(0, slash);
}

/**
 * Returns the index of a key's cluster by rendezvous hashing: the cluster with the highest
 * `hash(firstSegment, clusterIndex)` wins. Adding a cluster therefore moves only the keys that the new cluster wins.
 * (Thaler and Ravishankar, Using Name-Based Mappings to Increase Hit Rates, 1998.)
 */
export function partitionOf(key: Uint8Array, clusterCount: number): number {
  const hash = fnv1a(firstSegment(key));
  let partition = 0;
  let bestScore = -1;
  for (let cluster = 0; cluster < clusterCount; cluster++) {
    const score = mix(hash ^ Math.imul(cluster + 1, 0x9e3779b9));
    if (score <= bestScore) continue;
    partition = cluster;
    bestScore = score;
  }
  return partition;
}

/**
 * Returns the index of the cluster that holds a key span. Returns null if keys in the span can differ in their first
 * segment, because such keys may belong to different clusters.
 */
export function partitionOfSpan({ from, to }: KeySpan, clusterCount: number): number | null {
  if (clusterCount === 1 || to === null || isSingleKeySpan(from, to)) return partitionOf(from, clusterCount);
  const slash = from.indexOf(SLASH);
  if (slash < 0 || to.length === 0) return null;
  const end = prefixRangeEnd(from.subarray(0, slash + 1));
  return Buffer.compare(to, end) <= 0 ? partitionOf(from, clusterCount) : null;
}

/** Whether the span [from, to) contains only the key `from`. */
function isSingleKeySpan(from: Uint8Array, to: Uint8Array): boolean {
  return to.length === from.length + 1 && to.at(-1) === 0 && Buffer.compare(to.subarray(0, -1), from) === 0;
}

/** The 32-bit FNV-1a hash. */
function fnv1a(bytes: Uint8Array): number {
  let hash = 0x811c9dc5;
  for (const byte of bytes) hash = Math.imul(hash ^ byte, 0x01000193);
  return hash;
}

/** MurmurHash3's finalizer, which spreads small differences over all bits. */
function mix(value: number): number {
  let mixed = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}
