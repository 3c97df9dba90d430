/** Returns a copy of `bytes` with one bit flipped. `randomBits` selects the bit. */
export function flipBit(bytes: Uint8Array, randomBits: number): Uint8Array {
  const flipped = bytes.slice();
  const bit = randomBits % (flipped.length * 8);
  flipped[bit >> 3] = (flipped[bit >> 3] as number) ^ (1 << (bit & 7));
  return flipped;
}
