/**
 * Byte records outside the heap, in the order in which they were appended. Each record belongs to a row, and has a
 * position that is never renumbered. Neighbouring pages merge when their live records fit into one, so pages are more
 * than half full on average. Pages are reused, so a view of one is valid only until the next change.
 */
import { NONE, type Rows } from './rows.ts';

/** The columns of a row that say where its record is. */
const PAGE = 0;
const OFFSET = 1;

/** A record's header: its row (NONE once it is dead), the length of its bytes, and its position. */
const LENGTH_OFFSET = 4;
const POSITION_OFFSET = 8;
const HEADER_BYTES = 16;
const MAX_SPARE_PAGES = 4;

interface Page {
  readonly number: number;
  readonly bytes: Uint8Array;
  readonly view: DataView;
  usedBytes: number;
  liveBytes: number;
  /** No record of this page has a lower position, and every record of the earlier pages has. */
  firstPosition: number;
  previous: Page | null;
  next: Page | null;
}

export class Pages {
  /** The position of the next record. It may be raised. */
  end = 0;
  readonly #rows: Rows;
  readonly #pageBytes: number;
  readonly #pagesInOrder: Page[] = [];
  readonly #pagesByNumber: (Page | null)[] = [];
  readonly #freeNumbers: number[] = [];
  readonly #sparePages: Page[] = [];

  constructor(rows: Rows, pageBytes: number) {
    this.#rows = rows;
    this.#pageBytes = pageBytes;
  }

  get count(): number {
    return this.#pagesInOrder.length;
  }

  /** Gives a row without a record one at the end. It must fit into a page. */
  append(row: number, bytes: Uint8Array): void {
    let page = this.#pagesInOrder.at(-1);
    if (page === undefined || page.usedBytes + HEADER_BYTES + bytes.length > this.#pageBytes) page = this.#addPage();
    const offset = this.#claim(page, row, HEADER_BYTES + bytes.length);
    page.view.setInt32(offset, row, true);
    page.view.setInt32(offset + LENGTH_OFFSET, bytes.length, true);
    page.view.setFloat64(offset + POSITION_OFFSET, this.end++, true);
    page.bytes.set(bytes, offset + HEADER_BYTES);
  }

  remove(row: number): void {
    const page = this.#getPage(row);
    page.view.setInt32(this.#rows.getInt(row, OFFSET), NONE, true);
    page.liveBytes -= HEADER_BYTES + this.getLength(row);
    this.#mergeAround(page);
  }

  /** Returns the whole page of a record. With `getStart`, a caller can read it without creating a view. */
  getPageBytes(row: number): Uint8Array {
    return this.#getPage(row).bytes;
  }

  getStart(row: number): number {
    return this.#rows.getInt(row, OFFSET) + HEADER_BYTES;
  }

  getLength(row: number): number {
    return this.#getPage(row).view.getInt32(this.#rows.getInt(row, OFFSET) + LENGTH_OFFSET, true);
  }

  getPosition(row: number): number {
    return this.#getPage(row).view.getFloat64(this.#rows.getInt(row, OFFSET) + POSITION_OFFSET, true);
  }

  getView(row: number): Uint8Array {
    const start = this.getStart(row);
    return this.getPageBytes(row).subarray(start, start + this.getLength(row));
  }

  /**
   * Visits the rows from a position on, until `visit` returns false. Returns the position of that row, or null at the
   * end. `visit` must change no record.
   */
  scan(from: number, visit: (row: number, position: number) => boolean): number | null {
    if (from >= this.end) return null;
    for (let page = this.#pagesInOrder[this.#findPage(from)] ?? null; page !== null; page = page.next) {
      const { view, usedBytes } = page;
      for (let offset = 0; offset < usedBytes; offset += getRecordBytes(view, offset)) {
        const row = view.getInt32(offset, true);
        const position = view.getFloat64(offset + POSITION_OFFSET, true);
        if (row !== NONE && position >= from && !visit(row, position)) return position;
      }
    }
    return null;
  }

  #getPage(row: number): Page {
    return this.#pagesByNumber[this.#rows.getInt(row, PAGE)] as Page;
  }

  /** Assigns the next bytes of a page to a row, and returns their offset. */
  #claim(page: Page, row: number, sizeBytes: number): number {
    const offset = page.usedBytes;
    this.#rows.setInt(row, PAGE, page.number);
    this.#rows.setInt(row, OFFSET, offset);
    page.usedBytes += sizeBytes;
    page.liveBytes += sizeBytes;
    return offset;
  }

  /** The last page is still being filled, and is left alone. */
  #mergeAround(page: Page): void {
    const { previous, next } = page;
    if (next === null) return;
    if (page.liveBytes === 0) this.#dropPage(page);
    else if (previous !== null && previous.liveBytes + page.liveBytes <= this.#pageBytes) this.#merge(previous, page);
    else if (next.next !== null && page.liveBytes + next.liveBytes <= this.#pageBytes) this.#merge(page, next);
  }

  #merge(first: Page, second: Page): void {
    const { usedBytes, liveBytes } = first;
    if (liveBytes < usedBytes) {
      first.usedBytes = 0;
      first.liveBytes = 0;
      this.#moveLiveRecords(first, usedBytes, first);
    }
    this.#moveLiveRecords(second, second.usedBytes, first);
    this.#dropPage(second);
  }

  #moveLiveRecords({ view, bytes }: Page, endOffset: number, target: Page): void {
    for (let offset = 0; offset < endOffset;) {
      const row = view.getInt32(offset, true);
      const start = offset;
      offset += getRecordBytes(view, offset);
      if (row !== NONE) target.bytes.set(bytes.subarray(start, offset), this.#claim(target, row, offset - start));
    }
  }

  #addPage(): Page {
    const last = this.#pagesInOrder.at(-1) ?? null;
    const page = this.#sparePages.pop() ?? this.#allocatePage();
    Object.assign(page, { usedBytes: 0, liveBytes: 0, firstPosition: this.end, previous: last, next: null });
    this.#pagesByNumber[page.number] = page;
    this.#pagesInOrder.push(page);
    if (last === null) return page;
    last.next = page;
    this.#mergeAround(last);
    return page;
  }

  #allocatePage(): Page {
    const number = this.#freeNumbers.pop() ?? this.#pagesByNumber.length;
    const bytes = new Uint8Array(this.#pageBytes);
    const view = new DataView(bytes.buffer);
    return { number, bytes, view, usedBytes: 0, liveBytes: 0, firstPosition: 0, previous: null, next: null };
  }

  #dropPage(page: Page): void {
    this.#pagesInOrder.splice(this.#findPage(page.firstPosition), 1);
    if (page.previous !== null) page.previous.next = page.next;
    if (page.next !== null) page.next.previous = page.previous;
    page.previous = null;
    page.next = null;
    this.#pagesByNumber[page.number] = null;
    if (this.#sparePages.length < MAX_SPARE_PAGES) this.#sparePages.push(page);
    else this.#freeNumbers.push(page.number);
  }

  /** Returns the index of the last page that begins at or before `position`, or 0. */
  #findPage(position: number): number {
    let low = 1;
    let high = this.#pagesInOrder.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#pagesInOrder[middle] as Page).firstPosition <= position) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }
}

function getRecordBytes(view: DataView, offset: number): number {
  return HEADER_BYTES + view.getInt32(offset + LENGTH_OFFSET, true);
}
