/** How an operation was linearized (see `TraceNode`). */
export type Placement = 'placed' | 'unchanged' | 'overwritten';

interface TraceNode {
  readonly parent: number;
  readonly operation: number;
  /**
   * `placed`: the operation is linearized at this point.
   * `unchanged`: it could be linearized here without changing the state.
   * `overwritten`: it could be linearized just before the last placed operation, which overwrites it.
   */
  readonly placement: Placement;
}

export const NO_TRACE = -1;

/**
 * Records how the search reached each configuration (a model state plus the operations linearized so far). A trace
 * grows throughout the search, so tracing is enabled only to explain a violation.
 */
export class Trace {
  readonly #nodes: TraceNode[] = [];
  readonly #maxNodes: number;

  constructor(maxNodes: number) {
    this.#maxNodes = maxNodes;
  }

  get isFull(): boolean {
    return this.#nodes.length > this.#maxNodes;
  }

  add(parent: number, operation: number, placement: Placement): number {
    this.#nodes.push({ parent, operation, placement });
    return this.#nodes.length - 1;
  }

  /** Returns the operations on the way to a node, in a legal order. */
  linearizationAt(lastNode: number): number[] {
    const path: TraceNode[] = [];
    for (let node = this.#nodes[lastNode]; node !== undefined; node = this.#nodes[node.parent]) path.push(node);
    path.reverse();
    const placed = new Set(path.filter((node) => node.placement === 'placed').map((node) => node.operation));
    const order: number[] = [];
    for (const { operation, placement } of path) {
      if (placement === 'placed') {
        order.push(operation);
      } else if (!placed.has(operation)) {
        // This operation has no `placed` node on the path. Any of its `unchanged` or `overwritten` nodes is a legal
        // position for it, so use the first.
        placed.add(operation);
        if (placement === 'unchanged') order.push(operation);
        else order.splice(-1, 0, operation);
      }
    }
    return order;
  }
}
