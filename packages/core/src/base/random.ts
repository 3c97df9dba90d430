/**
 * A counter-based PRNG: the result depends only on (seed, streamId, key, n). Taking an extra value from one stream
 * therefore does not shift any other stream (zoo rule D1). The mixing function is the finalizer of MurmurHash3.
 */
export function randomAt(seed: number, streamId: number, key: number, n: number): number {
  let hash = mix(seed >>> 0, 0x9e3779b9);
  hash = mix(hash, streamId);
  hash = mix(hash, key);
  // `mix` uses only the low 32 bits of a value, so the high bits of `n` are mixed in separately.
  hash = mix(hash, n);
  return mix(hash, Math.floor(n / 0x100000000));
}

export function mix(hash: number, value: number): number {
  let h = (hash ^ Math.imul(value >>> 0, 0xcc9e2d51)) >>> 0;
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return (h ^ (h >>> 16)) >>> 0;
}

/** Scales a random 32-bit value to an integer in [0, bound). Exact for bounds up to 2^21. */
export function scaleRandom(value: number, bound: number): number {
  return Math.floor((value / 0x100000000) * bound);
}

/** A source of random numbers. The server seeds it from the system. */
export interface Random {
  /** Returns an integer in [0, bound) from the given random stream. */
  below(streamId: number, bound: number): number;
}
