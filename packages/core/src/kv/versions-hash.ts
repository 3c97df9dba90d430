/**
 * Computes a checksum of all versions up to a revision. Members that are compacted to the same revision get the same
 * checksum, even if some have applied more entries. A version moves from `current` to `past` when it is superseded, so
 * such members scan the versions in different orders. The checksum is therefore a sum of per-version hashes, which does
 * not depend on the order.
 */
import { ByteWriter, EMPTY_BYTES } from '../base/bytes.ts';
import { crc32c } from '../base/crc32c.ts';
import { mix } from '../base/random.ts';
import { successor } from './bounds.ts';
import { corruptStoreError } from './integrity/damage.ts';
import { writeLeaseId } from './lease/lease.ts';
import { isCompacted, type Version } from './version.ts';
import type { VersionsView } from './versioned-store.ts';

const SECTIONS = ['current', 'past'] as const;
/** A fixed cost added to each version's size, so that one `read` call cannot scan too many small versions. */
const VERSION_OVERHEAD_BYTES = 64;
/** Reused for every version. */
const writer = new ByteWriter(4 * 1024);

/** Whether a member has every version that the requested hash covers. Hashes are comparable only if it does. */
export function canHashAt(
  available: Pick<VersionsView, 'revision' | 'compacted'>,
  requested: Pick<VersionsView, 'revision' | 'compacted'>,
): boolean {
  return available.revision >= requested.revision && available.compacted <= requested.compacted;
}

export class VersionsHash {
  readonly #view: VersionsView;
  readonly #revision: number;
  #sectionIndex = 0;
  #lastKey: Uint8Array = EMPTY_BYTES;
  /** The number of versions read so far in the current section. */
  #versionCount = 0;
  /** The 32-bit checksum of the versions read so far. */
  value = 0;

  constructor(view: VersionsView, revision: number) {
    this.#view = view;
    this.#revision = revision;
  }

  /** Hashes about `maxBytes` more bytes. Returns false at the end. Throws `CorruptStore`. */
  read(maxBytes: number): boolean {
    const section = SECTIONS[this.#sectionIndex];
    if (section === undefined) return false;
    let remainingBytes = maxBytes;
    this.#view[section].scan(
      this.#lastKey.length === 0 ? EMPTY_BYTES : successor(this.#lastKey),
      null,
      (key, version) => {
        const isIncluded = version.modRevision <= this.#revision && !isCompacted(version, this.#view.compacted);
        if (isIncluded) this.value = (this.value + hashVersion(version)) >>> 0;
        this.#lastKey = key;
        this.#versionCount++;
        remainingBytes -= VERSION_OVERHEAD_BYTES + key.length + (version.value?.length ?? 0);
        return remainingBytes > 0;
      },
    );
    if (remainingBytes > 0) {
      // Detect lost keys locally. Otherwise they would show up as a hash mismatch, which stops the whole cluster.
      const { size } = this.#view[section];
      if (this.#versionCount !== size)
        throw corruptStoreError('The store', `the tree "${section}" has ${this.#versionCount} keys instead of ${size}`);
      this.#versionCount = 0;
      this.#sectionIndex++;
      this.#lastKey = EMPTY_BYTES;
    }
    return true;
  }
}

/** Hashes a version, except for its `endRevision`, which may be later than the hashed revision. */
function hashVersion({ key, createRevision, modRevision, sub, version, value, lease }: Version): number {
  writer.clear();
  writer.bytes(key);
  for (const field of [createRevision, modRevision, sub, version]) writer.varint(field);
  writeLeaseId(writer, lease);
  writer.bool(value !== null);
  const crc = crc32c(writer.finish());
  // CRCs are linear. Without `mix`, the sum could stay the same if two keys exchange their values.
  return mix(crc32c(value ?? EMPTY_BYTES, 0, value?.length ?? 0, crc), 0);
}
