/**
 * A keyed 63-bit hash with the rounds of HalfSipHash-1-3 (Aumasson and Bernstein), so that clients cannot choose keys that collide.
 * It is never stored on disk.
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
  const words = (key.length >>> 2) + 1;
  for (let round = 0; round < words + FINAL_ROUNDS; round++) {
    const word = round < words ? wordAt(key, 4 * round) : 0;
    if (round === words) v2 ^= 0xff;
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
function wordAt(key: Uint8Array, at: number): number {
  if (at + 4 <= key.length) {
    const low = (key[at] as number) | ((key[at + 1] as number) << 8);
    return low | ((key[at + 2] as number) << 16) | ((key[at + 3] as number) << 24);
  }
  let word = key.length << 24;
  for (let i = at; i < key.length; i++) word |= (key[i] as number) << (8 * (i - at));
  return word;
}

function rotate(word: number, bits: number): number {
  return (word << bits) | (word >>> (32 - bits));
}
