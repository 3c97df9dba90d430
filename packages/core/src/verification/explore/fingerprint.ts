import type { Encoding } from './model.ts';

/**
 * Computes a 64-bit fingerprint of an encoded state. Its two 32-bit halves are computed independently and mixed at the
 * end. The hash is not cryptographic. Each mixing step is a bijection, so two encodings of equal length never collide
 * if they differ in only one element.
 */
export class Fingerprint {
  low = 0;
  high = 0;

  compute(encoding: Encoding): void {
    let a = 0x243f6a88 ^ encoding.length;
    let b = 0x13198a2e;
    for (let i = 0; i < encoding.length; i++) {
      const unit = typeof encoding === 'string' ? encoding.charCodeAt(i) : (encoding[i] as number);
      a = Math.imul(a ^ unit, 0x9e3779b1);
      a ^= a >>> 15;
      b = Math.imul(b + unit + 1, 0x85ebca6b);
      b ^= b >>> 13;
    }
    this.low = finalize(a ^ Math.imul(b, 0xc2b2ae35)) >>> 0;
    this.high = finalize(b ^ Math.imul(a, 0x27d4eb2f)) >>> 0;
  }
}

/** The finalizer of MurmurHash3. */
function finalize(lane: number): number {
  let h = lane ^ (lane >>> 16);
  h = Math.imul(h, 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return h ^ (h >>> 16);
}
