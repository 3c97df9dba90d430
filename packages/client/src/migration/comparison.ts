/** Compares two stores in key order. */
import { createHash } from 'node:crypto';
import type { BasicStore, Entry } from '../store/types.ts';
import { Cursor } from './cursor.ts';
import { isJobId, isMovable } from './job-ids.ts';
import type { CallContext } from './retry.ts';
import { FENCE_KEY } from './target.ts';

/** The write that brings one key of the target in line with the source. A null `value` is a deletion. */
export interface KeyChange {
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
  /** Whether the write stores a job's id, which needs a lease. */
  readonly putsJobId: boolean;
}

/** Without a `sourceEntry`, the key is deleted. */
export function toKeyChange(key: Uint8Array, sourceEntry: Entry | undefined): KeyChange {
  return { key, value: sourceEntry?.bytes ?? null, putsJobId: sourceEntry !== undefined && isJobId(sourceEntry) };
}

export class Comparison {
  /** The number of source keys that are copied. */
  keyCount = 0;
  /** The number of source keys that are not copied, because of their lease. */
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
      if (change !== null) yield change;
    }
  }

  /** Returns the SHA-256 digests of the compared keys and values, in hexadecimal. */
  digests(): { readonly source: string; readonly target: string } {
    return { source: this.#digests.source.copy().digest('hex'), target: this.#digests.target.copy().digest('hex') };
  }

  #compare(rawSource: Entry | undefined, rawTarget: Entry | undefined): KeyChange | null {
    if (rawSource !== undefined && !isMovable(rawSource)) this.leasedKeyCount++;
    const sourceEntry = isCopied(rawSource) ? rawSource : undefined;
    // Ignore leased keys in the target too: they belong to programs that have already switched to the target.
    const targetEntry = isCopied(rawTarget) ? rawTarget : undefined;
    // Ids expire in a source that no program writes to. That is no difference, or a long comparison would never be the last.
    if (sourceEntry === undefined && targetEntry !== undefined && isJobId(targetEntry))
      return toKeyChange(targetEntry.keyBytes, undefined);
    if (sourceEntry !== undefined) {
      this.keyCount++;
      this.#updateDigest('source', sourceEntry);
    }
    if (targetEntry !== undefined) this.#updateDigest('target', targetEntry);
    const entry = sourceEntry ?? targetEntry;
    if (entry === undefined) return null;
    if (sourceEntry && targetEntry && isSame(sourceEntry, targetEntry)) return null;
    this.differenceCount++;
    return toKeyChange(entry.keyBytes, sourceEntry);
  }

  #updateDigest(side: 'source' | 'target', { keyBytes, bytes }: Entry): void {
    // The length prefixes make the encoding unambiguous.
    const lengths = Buffer.alloc(8);
    lengths.writeUInt32BE(keyBytes.length);
    lengths.writeUInt32BE(bytes.length, 4);
    this.#digests[side].update(lengths).update(keyBytes).update(bytes);
  }
}

function isSame(source: Entry, target: Entry): boolean {
  return Buffer.compare(source.bytes, target.bytes) === 0 && isJobId(source) === isJobId(target);
}

function isCopied(entry: Entry | undefined): boolean {
  return entry !== undefined && isMovable(entry) && entry.key !== FENCE_KEY;
}
