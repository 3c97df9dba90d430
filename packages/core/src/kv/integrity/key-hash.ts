/**
 * A keyed 63-bit hash that uses the rounds of HalfSipHash-1-3 (Aumasson and Bernstein). Its secret seed prevents
 * clients from crafting collisions. Hashes are never stored on disk.
 */

/** Two signed 32-bit integers. `high` is never 0. */
export interface KeyHash {
  readonly high: number;
  readonly low: number;
}

export type HashSeed = readonly [number, number];

const FINAL_ROUNDS = 3;

export function hashKey(key: Uint8Array, seed: HashSeed): KeyHash {
  let v0 = seed[0] | 0;
  let v1 = seed[1] | 0;
  let v2 = v0 ^ 0x6c796765;
  let v3 = v1 ^ 0x74656462;
  const wordCount = (key.length >>> 2) + 1;
  for (let round = 0; round < wordCount + FINAL_ROUNDS; round++) {
    const word = round < wordCount ? wordAt(key, 4 * round) : 0;
    if (round === wordCount) v2 ^= 0xff;
    v3 ^= word;
    v0 = (v0 + v1) | 0;
    v1 = rotate(v1, 5) ^ v0;
    v2 = (v2 + v3) | 0;
    v3 = rotate(v3, 8) ^ v2;
    v0 = (rotate(v0, 16) + v3) | 0;
    v3 = rotate(v3, 7) ^ v0;
    v2 = (v2 + v1) | 0;
    v1 = rotate(v1, 13) ^ v2;
    v2 = rotate(v2, 16);
    v0 ^= word;
  }
  return { high: (v0 ^ v2) | 1, low: v1 ^ v3 };
}

/** Reads a little-endian word. The last word contains the remaining bytes and the key's length. */
function wordAt(key: Uint8Array, offset: number): number {
  if (offset + 4 <= key.length) {
    const low = (key[offset] as number) | ((key[offset + 1] as number) << 8);
    return low | ((key[offset + 2] as number) << 16) | ((key[offset + 3] as number) << 24);
  }
  let word = key.length << 24;
  for (let i = offset; i < key.length; i++) word |= (key[i] as number) << (8 * (i - offset));
  return word;
}

function rotate(word: number, bits: number): number {
  return (word << bits) | (word >>> (32 - bits));
}
