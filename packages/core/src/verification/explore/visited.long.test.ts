import { describe, expect, it } from 'vitest';
import { ByteWriter } from '../../base/bytes.ts';
import { Fingerprint } from './fingerprint.ts';
import { NONE, VisitedEncodings, VisitedFingerprints } from './visited.ts';

/**
 * Returns encodings that differ only slightly from each other, as real model states do. Each is a few small numbers.
 */
function createEncodings(count: number): Uint8Array[] {
  return Array.from({ length: count }, (_, i) => {
    const writer = new ByteWriter(24);
    for (const base of [3, 7, 20]) writer.varint(i % base);
    writer.varint(Math.floor(i / 420));
    writer.varint(5);
    for (let digit = i; digit > 0; digit >>= 3) writer.varint(digit & 7);
    return writer.finish();
  });
}

describe('the set of visited states', () => {
  it('assigns sequential ids to states, looks them up, and records their parents (E2)', () => {
    const encodings = createEncodings(30_000);
    for (const visited of [new VisitedFingerprints(), new VisitedEncodings()]) {
      encodings.forEach((encoding, i) => {
        expect(visited.find(encoding)).toBe(NONE);
        visited.append(i === 0 ? NONE : i >> 1);
      });
      expect(visited.size).toBe(encodings.length);
      expect(encodings.every((encoding, i) => visited.find(encoding) === i)).toBe(true);
      expect(visited.getParent(0)).toBe(NONE);
      expect(visited.getParent(20_001)).toBe(10_000);
    }
  });

  it('uses 18 to 24 bytes per state when it holds many states (E10)', () => {
    const visited = new VisitedFingerprints();
    for (let i = 0; i < 400_000; i++) {
      visited.find(`${i}`);
      visited.append(NONE);
      if (i < 100_000 || i % 1_000 !== 0) continue;
      const bytes = visited.memoryBytes / visited.size;
      expect(bytes).toBeGreaterThan(17);
      // The upper bound has some slack, because `memoryBytes` includes the unused part of the newest page.
      expect(bytes).toBeLessThan(26);
    }
  });
});

describe('a fingerprint', () => {
  it('collides at the expected rate in each 32-bit half, and never in all 64 bits (E10)', () => {
    const fingerprint = new Fingerprint();
    const count = 300_000;
    const [low, high, both] = [new Set<number>(), new Set<number>(), new Set<string>()];
    for (const encoding of createEncodings(count)) {
      fingerprint.compute(encoding);
      low.add(fingerprint.low);
      high.add(fingerprint.high);
      both.add(`${fingerprint.low} ${fingerprint.high}`);
    }
    const expectedCollisions = count ** 2 / 2 ** 33;
    for (const half of [low, high]) {
      expect(count - half.size).toBeLessThan(expectedCollisions * 3);
      expect(count - half.size).toBeGreaterThan(expectedCollisions / 4);
    }
    expect(both.size).toBe(count);
  });

  it('does not collide for integers that differ only in their highest bits (E10)', () => {
    const fingerprint = new Fingerprint();
    const fingerprints = new Set<string>();
    for (let i = 0; i < 1 << 12; i++) {
      const digits = [i & 15, (i >> 4) & 15, i >> 8];
      fingerprint.compute(digits.map((digit) => (digit << 28) >>> 0));
      fingerprints.add(`${fingerprint.low}`).add(`h${fingerprint.high}`);
    }
    expect(fingerprints.size).toBe(2 << 12);
  });

  it('depends on every element, on the length, and on the order (E10)', () => {
    const fingerprints = [[], [0], [0, 0], [1, 2], [2, 1], [1, 3]].map((bytes) => {
      const fingerprint = new Fingerprint();
      fingerprint.compute(Uint8Array.from(bytes));
      return `${fingerprint.low} ${fingerprint.high}`;
    });
    expect(new Set(fingerprints).size).toBe(fingerprints.length);
  });
});
