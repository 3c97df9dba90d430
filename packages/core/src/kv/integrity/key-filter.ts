/**
 * A scalable Bloom filter of a tree's keys. It proves most absent keys absent, for which a read would otherwise have to verify
 * both neighbours on disk, at ten times the cost of the search.
 */
import type { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { crc32 } from '../../base/crc32c.ts';

/** With four probes, a full layer gives 0.7 % false positives. */
const BITS_PER_KEY = 12;
const PROBES = 4;
const MIN_KEYS = 64;
const GROWTH = 4;
/** At this size a layer just gets fuller. */
const MAX_LAYER_BYTES = 16 * 1024 * 1024;

export class KeyFilter {
  readonly #layers: Uint8Array[] = [];
  /** Number of keys that the last layer can still take. */
  #room = 0;

  constructor(expectedKeys: number) {
    this.#addLayer(Math.ceil((Math.max(MIN_KEYS, expectedKeys) * BITS_PER_KEY) / 8));
  }

  add(key: Uint8Array): void {
    if (this.#room === 0) this.#addLayer(GROWTH * this.#last.length);
    this.#room--;
    const bits = this.#last;
    const hash = crc32(key, 0, key.length, 0);
    for (let probe = 0; probe < PROBES; probe++) {
      const at = bitOf(hash, probe, bits);
      bits[at >>> 3] = (bits[at >>> 3] as number) | (1 << (at & 7));
    }
  }

  /** False only if the key was never added. */
  mayHave(key: Uint8Array): boolean {
    const hash = crc32(key, 0, key.length, 0);
    return this.#layers.some((bits) => {
      for (let probe = 0; probe < PROBES; probe++) {
        const at = bitOf(hash, probe, bits);
        if (((bits[at >>> 3] as number) & (1 << (at & 7))) === 0) return false;
      }
      return true;
    });
  }

  static save(writer: ByteWriter, filter: KeyFilter | null): void {
    writer.varint(filter === null ? 0 : filter.#layers.length);
    if (filter === null) return;
    for (const bits of filter.#layers) writer.bytes(bits);
    writer.varint(filter.#room);
  }

  static load(reader: ByteReader): KeyFilter | null {
    const layers = Array.from({ length: reader.varint() }, () => reader.bytes());
    if (layers.length === 0) return null;
    const filter = new KeyFilter(0);
    filter.#layers.splice(0, 1, ...layers);
    filter.#room = reader.varint();
    return filter;
  }

  get #last(): Uint8Array {
    return this.#layers.at(-1) as Uint8Array;
  }

  #addLayer(sizeBytes: number): void {
    this.#layers.push(new Uint8Array(Math.min(sizeBytes, MAX_LAYER_BYTES)));
    this.#room = sizeBytes >= MAX_LAYER_BYTES ? Number.MAX_SAFE_INTEGER : Math.floor((sizeBytes * 8) / BITS_PER_KEY);
  }
}

/** Double hashing (Kirsch and Mitzenmacher). */
function bitOf(hash: number, probe: number, bits: Uint8Array): number {
  const step = Math.imul(hash ^ (hash >>> 15), 0x9e3779b1) | 1;
  return ((hash + Math.imul(probe, step)) >>> 0) % (bits.length * 8);
}
