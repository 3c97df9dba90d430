/**
 * The state at a checkpoint, split into parts. The snapshot's digest is the hash of the list of part digests, which
 * makes a one-level partition tree (Castro and Liskov, TOCS 2002, §5.3.1). A member can therefore verify each part on
 * arrival, and need not request unchanged parts.
 */

import { assert } from '../../base/assert.ts';
import { ByteReader, encodeToBytes } from '../../base/bytes.ts';
import { bytes, type FieldSerializer, list, map, SerializableState, string, varint } from '../codecs.ts';
import { digestCodec, MISSING_DIGESTS_MAX } from './codec.ts';
import type { Signer } from './contract.ts';

const partDigestsCodec = list(digestCodec);

export class Snapshot {
  readonly sequence: number;
  readonly digest: string;
  /** Maps each part's digest to that part, and the snapshot's digest to the encoded list of part digests. */
  readonly contents: ReadonlyMap<string, Uint8Array>;
  readonly state: Uint8Array;

  constructor(sequence: number, state: Uint8Array, partBytes: number, signer: Signer) {
    const contents = new Map<string, Uint8Array>();
    const add = (bytes: Uint8Array): string => {
      const digest = signer.digest(bytes);
      contents.set(digest, bytes);
      return digest;
    };
    const partDigests: string[] = [];
    for (let from = 0; from < state.length; from += partBytes)
      partDigests.push(add(state.subarray(from, from + partBytes)));
    this.sequence = sequence;
    this.state = state;
    this.digest = add(encodeToBytes((writer) => partDigestsCodec.encode(writer, partDigests)));
    this.contents = contents;
  }
}

/** An incoming state transfer. */
export class StateTransfer extends SerializableState {
  sequence: number;
  digest: string;
  #contents = new Map<string, Uint8Array>();

  /** `cachedParts` holds the parts of an earlier snapshot, which are reused if they are unchanged. */
  constructor(sequence: number, digest: string, cachedParts: ReadonlyMap<string, Uint8Array>) {
    super();
    this.sequence = sequence;
    this.digest = digest;
    this.#contents = new Map(cachedParts);
  }

  get contents(): ReadonlyMap<string, Uint8Array> {
    return this.#contents;
  }

  /** The digests to request next. Empty once the snapshot is complete. */
  missingDigests(): string[] {
    const parts = this.#partDigests();
    if (parts === null) return [this.digest];
    return [...new Set(parts)].filter((part) => !this.#contents.has(part)).slice(0, MISSING_DIGESTS_MAX);
  }

  /** Stores a received part. Returns false if it was not needed. */
  addContent(digest: string, bytes: Uint8Array): boolean {
    if (!this.missingDigests().includes(digest)) return false;
    this.#contents.set(digest, bytes);
    // Drops cached parts that do not belong to this snapshot.
    const neededDigests = new Set([this.digest, ...(this.#partDigests() ?? [])]);
    for (const cachedDigest of this.#contents.keys())
      if (!neededDigests.has(cachedDigest)) this.#contents.delete(cachedDigest);
    return true;
  }

  assembleState(): Uint8Array {
    const parts = this.#partDigests();
    assert(parts !== null && this.missingDigests().length === 0, 'the transfer is complete');
    return encodeToBytes((writer) => {
      for (const part of parts) writer.raw(this.#contents.get(part) as Uint8Array);
    });
  }

  #partDigests(): string[] | null {
    const encodedDigests = this.#contents.get(this.digest);
    // Safe to decode: a quorum has signed the digest, so a correct member wrote this content.
    return encodedDigests === undefined ? null : partDigestsCodec.decode(new ByteReader(encodedDigests));
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.sequence = field(varint, this.sequence);
    this.digest = field(string, this.digest);
    this.#contents = field(map(string, bytes), this.#contents);
  }
}
