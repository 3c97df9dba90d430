import type { Digraph } from '../graph/digraph.ts';
import type { Access, CausalHistory } from './history.ts';

const NO_EDGES: ReadonlyMap<number, readonly number[]> = new Map();

/**
 * Vector clocks. An *access* is a read or write, and a *chain* is a session's accesses in program order. Each access
 * has a clock with one entry per chain: the number of that chain's accesses that causally precede or equal it.
 */
export class Clocks {
  readonly #chainCount: number;
  readonly #cells: Int32Array;

  private constructor(chainCount: number, cells: Int32Array) {
    this.#chainCount = chainCount;
    this.#cells = cells;
  }

  /**
   * Computes the clocks from the edges whose label matches `mask`, plus those in `extraEdges`. Returns null if these
   * edges form a cycle.
   */
  static compute(
    graph: Digraph,
    mask: number,
    { accesses, chains }: CausalHistory,
    extraEdges: ReadonlyMap<number, readonly number[]> = NO_EDGES,
  ): Clocks | null {
    const chainCount = chains.length;
    const cells = new Int32Array(accesses.length * chainCount);
    const inDegrees = new Int32Array(accesses.length);
    for (let edge = 0; edge < graph.edgeCount; edge++) {
      if ((graph.label(edge) & mask) !== 0) inDegrees[graph.target(edge)] = (inDegrees[graph.target(edge)] ?? 0) + 1;
    }
    for (const targets of extraEdges.values())
      for (const target of targets) inDegrees[target] = (inDegrees[target] ?? 0) + 1;
    const ready: number[] = [];
    for (const { id } of accesses) if (inDegrees[id] === 0) ready.push(id);
    const propagate = (id: number, target: number): void => {
      for (let chainIndex = 0; chainIndex < chainCount; chainIndex++) {
        const count = cells[id * chainCount + chainIndex] ?? 0;
        if (count > (cells[target * chainCount + chainIndex] ?? 0)) cells[target * chainCount + chainIndex] = count;
      }
      const remainingInDegree = (inDegrees[target] ?? 0) - 1;
      inDegrees[target] = remainingInDegree;
      if (remainingInDegree === 0) ready.push(target);
    };
    let visitedCount = 0;
    for (let id = ready.pop(); id !== undefined; id = ready.pop()) {
      visitedCount++;
      const { chain, position } = accesses[id] as Access;
      cells[id * chainCount + chain] = position + 1;
      for (let edge = graph.firstEdge(id); edge < graph.firstEdge(id + 1); edge++) {
        if ((graph.label(edge) & mask) !== 0) propagate(id, graph.target(edge));
      }
      for (const target of extraEdges.get(id) ?? []) propagate(id, target);
    }
    return visitedCount === accesses.length ? new Clocks(chainCount, cells) : null;
  }

  /** Returns the number of the chain's accesses that causally precede or equal this access. */
  countInPast(access: Access, chain: number): number {
    return this.#cells[access.id * this.#chainCount + chain] ?? 0;
  }

  /** Whether `earlier` causally precedes or equals `later`. */
  hasInPast(later: Access, earlier: Access): boolean {
    return this.countInPast(later, earlier.chain) > earlier.position;
  }

  /** Returns the latest write that causally precedes `access`, or null. All `writes` must belong to one chain. */
  findLatestWrite(access: Access, writes: readonly Access[]): Access | null {
    const first = writes[0];
    if (first === undefined) return null;
    const limit = this.countInPast(access, first.chain);
    let [from, to] = [0, writes.length];
    while (from < to) {
      const middle = (from + to) >> 1;
      const write = writes[middle];
      if (write !== undefined && write.position < limit) from = middle + 1;
      else to = middle;
    }
    return writes[from - 1] ?? null;
  }
}
