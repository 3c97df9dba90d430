/** Compares two stores in key order. */
import { createHash } from 'node:crypto';
import { NO_LEASE } from '../store/operations.ts';
import type { BasicStore, Entry } from '../store/types.ts';
import { Cursor } from './cursor.ts';
import type { CallContext } from './retry.ts';
import { FENCE_KEY } from './target.ts';

/** The write that brings one key of the target in line with the source. A null `value` is a deletion. */
export interface KeyChange {
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
}

export class Comparison {
  /** The number of source keys without a lease. */
  keyCount = 0;
  /** The number of source keys with a lease, which are not copied. */
  leasedKeyCount = 0;
  differenceCount = 0;
  readonly #source: Cursor;
  readonly #target: Cursor;
  readonly #digests = { source: createHash('sha256'), target: createHash('sha256') };

  constructor(context: CallContext, source: BasicStore, target: BasicStore) {
    this.#source = new Cursor(context, source);
    this.#target = new Cursor(context, target);
  }

  /** The revision of the source at the last read. */
  get revision(): number {
    return this.#source.revision;
  }

  /**
   * Yields the changes that make the target equal to the source, in a single pass. `onPage` is called before each page
   * is read.
   */
  async *changes(onPage: () => void): AsyncGenerator<KeyChange, void, void> {
    const [source, target] = [this.#source, this.#target];
    for (;;) {
      if (source.needsNextPage || target.needsNextPage) {
        onPage();
        await Promise.all([source.loadPage(), target.loadPage()]);
      }
      const [sourceEntry, targetEntry] = [source.entry, target.entry];
      if (sourceEntry === undefined && targetEntry === undefined) return;
      const order =
        sourceEntry === undefined
          ? 1
          : targetEntry === undefined
            ? -1
            : Buffer.compare(sourceEntry.keyBytes, targetEntry.keyBytes);
      if (order <= 0) source.advance();
      if (order >= 0) target.advance();
      const change = this.#compare(order <= 0 ? sourceEntry : undefined, order >= 0 ? targetEntry : undefined);
      if (change === null) continue;
      this.differenceCount++;
      yield change;
    }
  }

  /** Returns the SHA-256 digests of the compared keys and values, in hexadecimal. */
  digests(): { readonly source: string; readonly target: string } {
    return { source: this.#digests.source.copy().digest('hex'), target: this.#digests.target.copy().digest('hex') };
  }

  #compare(rawSource: Entry | undefined, rawTarget: Entry | undefined): KeyChange | null {
    if (rawSource !== undefined && rawSource.lease !== NO_LEASE) this.leasedKeyCount++;
    const sourceEntry = rawSource?.lease === NO_LEASE && rawSource.key !== FENCE_KEY ? rawSource : undefined;
    // Ignore leased keys in the target too: they belong to programs that have already switched to the target.
    const targetEntry = rawTarget?.lease === NO_LEASE && rawTarget.key !== FENCE_KEY ? rawTarget : undefined;
    if (sourceEntry !== undefined) {
      this.keyCount++;
      this.#updateDigest('source', sourceEntry);
    }
    if (targetEntry !== undefined) this.#updateDigest('target', targetEntry);
    if (sourceEntry === undefined) return targetEntry === undefined ? null : { key: targetEntry.keyBytes, value: null };
    if (targetEntry !== undefined && Buffer.compare(sourceEntry.bytes, targetEntry.bytes) === 0) return null;
    return { key: sourceEntry.keyBytes, value: sourceEntry.bytes };
  }

  #updateDigest(side: 'source' | 'target', { keyBytes, bytes }: Entry): void {
    // The length prefixes make the encoding unambiguous.
    const lengths = Buffer.alloc(8);
    lengths.writeUInt32BE(keyBytes.length);
    lengths.writeUInt32BE(bytes.length, 4);
    this.#digests[side].update(lengths).update(keyBytes).update(bytes);
  }
}
