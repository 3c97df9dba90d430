import { ByteReader, type ByteWriter } from '../../../base/bytes.ts';

/** Hashes a sequence of integers to 64 bits. The hash identifies a run; it does not protect against attackers. */
export class RollingHash {
  /** The two 32-bit halves of the hash. They are signed integers, so that V8 can store them without heap allocation. */
  #a = 0x811c9dc5 | 0;
  #b = 0x9e3779b9 | 0;

  /** Adds a non-negative safe integer. */
  add(value: number): void {
    this.#mix(value | 0);
    if (value > 0xffffffff) this.#mix((value / 0x100000000) | 0);
  }

  addBytes(bytes: Uint8Array): void {
    this.add(bytes.length);
    let a = this.#a;
    let b = this.#b;
    for (let i = 0; i < bytes.length; i++) {
      const byte = bytes[i] as number;
      a = mixA(a, byte);
      b = mixB(b, byte);
    }
    this.#a = a;
    this.#b = b;
  }

  /** Returns the hash as sixteen hexadecimal digits. */
  digest(): string {
    return [this.#a, this.#b].map((word) => (word >>> 0).toString(16).padStart(8, '0')).join('');
  }

  /** Returns 53 bits of the hash as a number, which is cheap to keep and compare. */
  number(): number {
    return (this.#a >>> 0) * 0x200000 + (this.#b >>> 11);
  }

  save(writer: ByteWriter): void {
    writer.u32(this.#a >>> 0);
    writer.u32(this.#b >>> 0);
  }

  /** Whether `save` would write these bytes. */
  isSavedIn(bytes: Uint8Array): boolean {
    const reader = new ByteReader(bytes);
    return (reader.u32() | 0) === this.#a && (reader.u32() | 0) === this.#b;
  }

  load(reader: ByteReader): void {
    this.#a = reader.u32() | 0;
    this.#b = reader.u32() | 0;
  }

  #mix(word: number): void {
    this.#a = mixA(this.#a, word);
    this.#b = mixB(this.#b, word);
  }
}

function mixA(hash: number, word: number): number {
  const mixed = Math.imul(hash ^ word, 0x01000193);
  return mixed ^ (mixed >>> 15);
}

function mixB(hash: number, word: number): number {
  const mixed = Math.imul(hash ^ word, 0x85ebca6b);
  return (((mixed << 13) | (mixed >>> 19)) + 0xe6546b64) | 0;
}

/** Returns the hash of some bytes. */
export function hashOf(bytes: Uint8Array): string {
  const hash = new RollingHash();
  hash.addBytes(bytes);
  return hash.digest();
}
