/** Tracks the checksum of each page, and combines these checksums into one for the whole database. */
import { crc32 } from 'node:zlib';

const MODULUS = 2 ** 52;
const WEIGHT_COUNT = 2 ** 19;

export function checksumPage(pageNumber: number, page: Uint8Array): number {
  return crc32(page, pageNumber);
}

/**
 * Weights a checksum by its page number. CRCs are linear, so without the weight, swapping two pages would often leave
 * the sum unchanged.
 */
function applyWeight(pageNumber: number, checksum: number): number {
  return checksum * (2 * (pageNumber % WEIGHT_COUNT) + 1);
}

export class PageChecksums {
  #checksumByPage = new Uint32Array(1024);
  #pageCount = 0;
  #total = 0;

  get pageCount(): number {
    return this.#pageCount;
  }

  /** The database's checksum: the weighted sum over its pages. */
  get total(): number {
    return this.#total;
  }

  get(pageNumber: number): number {
    return pageNumber <= this.#pageCount ? (this.#checksumByPage[pageNumber] ?? 0) : 0;
  }

  /**
   * Returns what `total` would be after `update`. `newChecksums` must cover all added pages, and no page beyond
   * `pageCount`.
   */
  totalAfter(newChecksums: ReadonlyMap<number, number>, pageCount: number): number {
    let total = this.#total;
    const replace = (pageNumber: number, checksum: number): void => {
      total = (total + MODULUS - applyWeight(pageNumber, this.get(pageNumber))) % MODULUS;
      total = (total + applyWeight(pageNumber, checksum)) % MODULUS;
    };
    for (const [pageNumber, checksum] of newChecksums) replace(pageNumber, checksum);
    for (let pageNumber = pageCount + 1; pageNumber <= this.#pageCount; pageNumber++) replace(pageNumber, 0);
    return total;
  }

  update(newChecksums: ReadonlyMap<number, number>, pageCount: number): void {
    this.#total = this.totalAfter(newChecksums, pageCount);
    if (pageCount >= this.#checksumByPage.length) {
      const larger = new Uint32Array(2 * pageCount);
      larger.set(this.#checksumByPage);
      this.#checksumByPage = larger;
    }
    for (const [pageNumber, checksum] of newChecksums) this.#checksumByPage[pageNumber] = checksum;
    this.#pageCount = pageCount;
  }

  clone(): PageChecksums {
    const clone = new PageChecksums();
    clone.#checksumByPage = this.#checksumByPage.slice();
    clone.#pageCount = this.#pageCount;
    clone.#total = this.#total;
    return clone;
  }
}
