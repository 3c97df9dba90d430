/** Rows of numbers outside the heap. They grow and shrink in blocks, so no step copies them all. */

/** No row. */
export const NONE = -1;

const BLOCK_BITS = 8;
const BLOCK_ROWS = 1 << BLOCK_BITS;
/** A row has eight 32-bit columns. Columns 2n and 2n + 1 together can serve as the 64-bit column n. */
const INT_COLUMNS = 8;
const FLOAT_COLUMNS = INT_COLUMNS / 2;

const NO_INTS = new Int32Array(0);
const NO_FLOATS = new Float64Array(0);

interface Block {
  readonly firstRow: number;
  /** Both arrays view the same memory. An unused block has none. */
  ints: Int32Array;
  floats: Float64Array;
  usedCount: number;
  /** The free rows of a block are linked through their first column. */
  firstFree: number;
}

export class Rows {
  readonly #blocks: Block[] = [];
  /** The blocks that are not full. The last one is filled next. */
  readonly #blocksWithRoom: Block[] = [];

  /** The columns of the new row have arbitrary values. */
  allocate(): number {
    const block = this.#blocksWithRoom.at(-1) ?? this.#addBlock();
    if (block.ints === NO_INTS) this.#provideMemory(block);
    const row = block.firstFree;
    block.firstFree = this.getInt(row, 0);
    if (++block.usedCount === BLOCK_ROWS) this.#blocksWithRoom.pop();
    return row;
  }

  free(row: number): void {
    const block = this.#getBlock(row);
    this.setInt(row, 0, block.firstFree);
    block.firstFree = row;
    if (block.usedCount-- === BLOCK_ROWS) this.#blocksWithRoom.push(block);
    // The first block keeps its memory, or a table with one key would allocate it again and again.
    if (block.usedCount > 0 || block.firstRow === 0) return;
    block.ints = NO_INTS;
    block.floats = NO_FLOATS;
  }

  getInt(row: number, column: number): number {
    return this.#getBlock(row).ints[(row & (BLOCK_ROWS - 1)) * INT_COLUMNS + column] as number;
  }

  setInt(row: number, column: number, value: number): void {
    this.#getBlock(row).ints[(row & (BLOCK_ROWS - 1)) * INT_COLUMNS + column] = value;
  }

  getFloat(row: number, column: number): number {
    return this.#getBlock(row).floats[(row & (BLOCK_ROWS - 1)) * FLOAT_COLUMNS + column] as number;
  }

  setFloat(row: number, column: number, value: number): void {
    this.#getBlock(row).floats[(row & (BLOCK_ROWS - 1)) * FLOAT_COLUMNS + column] = value;
  }

  #getBlock(row: number): Block {
    return this.#blocks[row >> BLOCK_BITS] as Block;
  }

  #addBlock(): Block {
    const firstRow = this.#blocks.length * BLOCK_ROWS;
    const block = { firstRow, ints: NO_INTS, floats: NO_FLOATS, usedCount: 0, firstFree: NONE };
    this.#blocks.push(block);
    this.#blocksWithRoom.push(block);
    return block;
  }

  #provideMemory(block: Block): void {
    block.ints = new Int32Array(BLOCK_ROWS * INT_COLUMNS);
    block.floats = new Float64Array(block.ints.buffer);
    block.firstFree = block.firstRow;
    for (let row = block.firstRow; row < block.firstRow + BLOCK_ROWS; row++) this.setInt(row, 0, row + 1);
  }
}
