/** Returns a copy of `bytes` with one flipped bit, which the random `word` chooses. */
export function flipBit(bytes: Uint8Array, word: number): Uint8Array {
  const flipped = bytes.slice();
  const bit = word % (flipped.length * 8);
  flipped[bit >> 3] = (flipped[bit >> 3] as number) ^ (1 << (bit & 7));
  return flipped;
}
