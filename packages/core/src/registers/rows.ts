/** Rows of numbers outside the heap. They grow and shrink in blocks, so no step copies them all. */

/** No row. */
export const NONE = -1;

const BLOCK_BITS = 10;
const BLOCK_ROWS = 1 << BLOCK_BITS;
/** A row has eight 32-bit columns. Columns 2n and 2n + 1 together can serve as the 64-bit column n. */
const INT_COLUMNS = 8;
const FLOAT_COLUMNS = INT_COLUMNS / 2;

const NO_INTS = new Int32Array(0);

interface Block {
  readonly number: number;
  usedCount: number;
  /** The free rows of a block are linked through their first column. */
  firstFree: number;
}

export class Rows {
  readonly #blocks: Block[] = [];
  /** Two views of each block's memory. An unused block has none. */
  readonly #ints: Int32Array[] = [];
  readonly #floats: Float64Array[] = [];
  /** The blocks that are not full. The last one is filled next. */
  readonly #blocksWithRoom: Block[] = [];
  /** This block keeps its memory, or adding and removing one row would allocate it again and again. */
  #lastEmptied: Block | null = null;

  get memoryBytes(): number {
    return this.#ints.reduce((sum, { byteLength }) => sum + byteLength, 0);
  }

  /** The columns of the new row have arbitrary values. */
  allocate(): number {
    const block = this.#blocksWithRoom.at(-1) ?? this.#addBlock();
    if (this.#ints[block.number] === NO_INTS) this.#provideMemory(block);
    const row = block.firstFree;
    block.firstFree = this.getInt(row, 0);
    if (++block.usedCount === BLOCK_ROWS) this.#blocksWithRoom.pop();
    return row;
  }

  free(row: number): void {
    const block = this.#blocks[row >> BLOCK_BITS] as Block;
    this.setInt(row, 0, block.firstFree);
    block.firstFree = row;
    if (block.usedCount-- === BLOCK_ROWS) this.#blocksWithRoom.push(block);
    if (block.usedCount > 0 || block === this.#lastEmptied) return;
    if (this.#lastEmptied?.usedCount === 0) this.#setMemory(this.#lastEmptied, NO_INTS);
    this.#lastEmptied = block;
  }

  getInt(row: number, column: number): number {
    return (this.#ints[row >> BLOCK_BITS] as Int32Array)[(row & (BLOCK_ROWS - 1)) * INT_COLUMNS + column] as number;
  }

  setInt(row: number, column: number, value: number): void {
    (this.#ints[row >> BLOCK_BITS] as Int32Array)[(row & (BLOCK_ROWS - 1)) * INT_COLUMNS + column] = value;
  }

  getFloat(row: number, column: number): number {
    const floats = this.#floats[row >> BLOCK_BITS] as Float64Array;
    return floats[(row & (BLOCK_ROWS - 1)) * FLOAT_COLUMNS + column] as number;
  }

  setFloat(row: number, column: number, value: number): void {
    (this.#floats[row >> BLOCK_BITS] as Float64Array)[(row & (BLOCK_ROWS - 1)) * FLOAT_COLUMNS + column] = value;
  }

  #addBlock(): Block {
    const block = { number: this.#blocks.length, usedCount: 0, firstFree: NONE };
    this.#blocks.push(block);
    this.#blocksWithRoom.push(block);
    this.#setMemory(block, NO_INTS);
    return block;
  }

  #provideMemory(block: Block): void {
    this.#setMemory(block, new Int32Array(BLOCK_ROWS * INT_COLUMNS));
    block.firstFree = block.number * BLOCK_ROWS;
    for (let row = block.firstFree; row < block.firstFree + BLOCK_ROWS; row++) this.setInt(row, 0, row + 1);
  }

  #setMemory({ number }: Block, ints: Int32Array): void {
    this.#ints[number] = ints;
    this.#floats[number] = new Float64Array(ints.buffer);
  }
}
