import { assert } from '../../../base/assert.ts';

/** An edge of a graph. Its label is a bit flag (a power of two), so a set of labels is a bitmask. */
export interface Edge {
  readonly from: number;
  readonly to: number;
  readonly label: number;
  /** Why the edge exists: two numbers whose meaning is up to the caller. */
  readonly evidence: readonly [number, number];
}

/**
 * An immutable directed graph in compressed sparse row form. The first `plainNodeCount` nodes are *plain* nodes, which
 * stand for the items to be ordered. The rest are auxiliary nodes called *junctions*. A junction encodes "every node in
 * A precedes every node in B" with |A| + |B| edges instead of |A| × |B|. Junctions do not count towards the length of
 * a cycle.
 */
export class Digraph {
  readonly nodeCount: number;
  readonly plainNodeCount: number;
  readonly #offsets: Int32Array;
  readonly #targets: Int32Array;
  readonly #labels: Uint8Array;
  readonly #firstEvidence: Int32Array;
  readonly #secondEvidence: Int32Array;

  constructor(builder: DigraphBuilder) {
    const { sources, targets, labels, first, second } = builder.columns();
    const edgeCount = sources.length;
    this.nodeCount = builder.nodeCount;
    this.plainNodeCount = builder.plainNodeCount;
    this.#offsets = new Int32Array(this.nodeCount + 1);
    for (let edge = 0; edge < edgeCount; edge++) {
      const row = (sources[edge] ?? 0) + 1;
      this.#offsets[row] = (this.#offsets[row] ?? 0) + 1;
    }
    for (let node = 0; node < this.nodeCount; node++) {
      this.#offsets[node + 1] = (this.#offsets[node + 1] ?? 0) + (this.#offsets[node] ?? 0);
    }
    this.#targets = new Int32Array(edgeCount);
    this.#labels = new Uint8Array(edgeCount);
    this.#firstEvidence = new Int32Array(edgeCount);
    this.#secondEvidence = new Int32Array(edgeCount);
    const nextFreeSlots = this.#offsets.slice(0, this.nodeCount);
    for (let edge = 0; edge < edgeCount; edge++) {
      const source = sources[edge] ?? 0;
      const slot = nextFreeSlots[source] ?? 0;
      nextFreeSlots[source] = slot + 1;
      this.#targets[slot] = targets[edge] ?? 0;
      this.#labels[slot] = labels[edge] ?? 0;
      this.#firstEvidence[slot] = first[edge] ?? 0;
      this.#secondEvidence[slot] = second[edge] ?? 0;
    }
  }

  get edgeCount(): number {
    return this.#targets.length;
  }

  isJunction(node: number): boolean {
    return node >= this.plainNodeCount;
  }

  /**
   * Returns the index of a node's first outgoing edge. The node's edges have consecutive indexes, up to but excluding
   * `firstEdge(node + 1)`.
   */
  firstEdge(node: number): number {
    return this.#offsets[node] ?? 0;
  }

  target(edge: number): number {
    return this.#targets[edge] ?? 0;
  }

  label(edge: number): number {
    return this.#labels[edge] ?? 0;
  }

  evidence(edge: number): readonly [number, number] {
    return [this.#firstEvidence[edge] ?? 0, this.#secondEvidence[edge] ?? 0];
  }
}

export class DigraphBuilder {
  readonly plainNodeCount: number;
  #nodeCount: number;
  readonly #sources: number[] = [];
  readonly #targets: number[] = [];
  readonly #labels: number[] = [];
  readonly #firstEvidence: number[] = [];
  readonly #secondEvidence: number[] = [];

  constructor(plainNodeCount: number) {
    this.plainNodeCount = plainNodeCount;
    this.#nodeCount = plainNodeCount;
  }

  get nodeCount(): number {
    return this.#nodeCount;
  }

  addJunction(): number {
    return this.#nodeCount++;
  }

  /** Adds an edge. Self-loops are ignored. */
  addEdge(from: number, to: number, label: number, firstEvidence = -1, secondEvidence = -1): void {
    assert(label > 0 && (label & (label - 1)) === 0, 'a label is one bit');
    if (from === to) return;
    this.#sources.push(from);
    this.#targets.push(to);
    this.#labels.push(label);
    this.#firstEvidence.push(firstEvidence);
    this.#secondEvidence.push(secondEvidence);
  }

  columns(): Record<'sources' | 'targets' | 'labels' | 'first' | 'second', readonly number[]> {
    return {
      sources: this.#sources,
      targets: this.#targets,
      labels: this.#labels,
      first: this.#firstEvidence,
      second: this.#secondEvidence,
    };
  }

  build(): Digraph {
    return new Digraph(this);
  }
}
