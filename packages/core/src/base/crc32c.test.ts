import { describe, expect, it } from 'vitest';
import { utf8 } from './bytes.ts';
import { crc32c } from './crc32c.ts';

describe('crc32c', () => {
  it('gives the values published in RFC 3720 §B.4', () => {
    expect(crc32c(utf8('123456789'))).toBe(0xe3069283);
    expect(crc32c(new Uint8Array(32))).toBe(0x8a9136aa);
    expect(crc32c(new Uint8Array(32).fill(0xff))).toBe(0x62a8ab43);
    expect(crc32c(Uint8Array.from({ length: 32 }, (_, i) => i))).toBe(0x46dd794e);
    expect(crc32c(Uint8Array.from({ length: 32 }, (_, i) => 31 - i))).toBe(0x113fdb5c);
  });

  it.each([45, 600])('gives the same checksum for %i bytes split in two at any offset', (length) => {
    const bytes = Uint8Array.from({ length }, (_, i) => (i * 131) & 0xff);
    const expectedCrc = crc32c(bytes);
    for (let splitOffset = 0; splitOffset <= bytes.length; splitOffset++) {
      expect(crc32c(bytes, splitOffset, bytes.length, crc32c(bytes, 0, splitOffset))).toBe(expectedCrc);
    }
  });

  it('gives the same checksum for a long array fed whole or byte by byte', () => {
    const bytes = Uint8Array.from({ length: 1_003 }, (_, i) => (i * i * 7) & 0xff);
    let crc = 0;
    for (let i = 0; i < bytes.length; i++) crc = crc32c(bytes, i, i + 1, crc);
    expect(crc32c(bytes)).toBe(crc);
  });

  it('gives the same checksum for a large array whole or in chunks, at any offset, length and initial value', () => {
    const bytes = Uint8Array.from({ length: 70_000 }, (_, i) => Math.imul(i * i, 0x9e3779b1) >>> 24).subarray(3);
    // Large inputs use a separate, block-wise folding algorithm. Test lengths near its size threshold and near its
    // block boundaries.
    for (const boundary of [8_192, 16_384 + 1_672, 2 * 16_384 + 1_672, 65_536]) {
      for (let length = boundary - 9; length <= boundary + 17; length++) {
        const [start, initialCrc] = [length % 11, length % 2 === 0 ? 0 : Math.imul(length, 0x85ebca6b) >>> 0];
        let crc = initialCrc;
        for (let offset = 0; offset < length; offset += 200)
          crc = crc32c(bytes, start + offset, start + Math.min(offset + 200, length), crc);
        expect(crc32c(bytes, start, start + length, initialCrc), `${length} bytes`).toBe(crc);
      }
    }
  });

  it('changes when any single bit is flipped', () => {
    const bytes = utf8('a batch of records');
    const originalCrc = crc32c(bytes);
    for (let bit = 0; bit < bytes.length * 8; bit++) {
      const flipped = bytes.slice();
      flipped[bit >> 3] = (flipped[bit >> 3] as number) ^ (1 << (bit & 7));
      expect(crc32c(flipped)).not.toBe(originalCrc);
    }
  });
});
