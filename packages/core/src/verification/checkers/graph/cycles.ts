import { computeLevels } from './components.ts';
import type { Digraph, Edge } from './digraph.ts';

export interface CycleShape {
  /** At least one edge of the cycle has a label in this mask. The search starts from that edge. */
  readonly requiredLabels: number;
  /** All other edges have a label in this mask. */
  readonly otherLabels: number;
  /** No two edges with a label in this mask may be adjacent on the cycle. */
  readonly nonAdjacentLabels?: number;
}

/**
 * Finds shortest cycles of a given shape, by repeated breadth-first search with reused buffers. A path through
 * auxiliary junction nodes (see `Digraph`) counts as a single edge.
 * A path is pruned once it is as long as the best cycle so far. A node is pruned if its topological level shows that it
 * cannot reach the start.
 */
export class CycleSearch {
  readonly #graph: Digraph;
  readonly #visitedInSearch: Int32Array;
  readonly #parentStates: Int32Array;
  readonly #parentEdges: Int32Array;
  #searchId = 0;
  #remainingVisits: number;

  /** `maxVisits` limits how many nodes all searches together may visit. */
  constructor(graph: Digraph, maxVisits: number) {
    this.#graph = graph;
    this.#remainingVisits = maxVisits;
    // A search state is a node plus a flag for whether the last edge had a label in `nonAdjacentLabels`.
    this.#visitedInSearch = new Int32Array(2 * graph.nodeCount);
    this.#parentStates = new Int32Array(2 * graph.nodeCount);
    this.#parentEdges = new Int32Array(2 * graph.nodeCount);
  }

  /**
   * Whether the search stayed within `maxVisits`. If not, it may have missed a cycle, or returned a cycle that is not
   * the shortest.
   */
  get isExhaustive(): boolean {
    return this.#remainingVisits > 0;
  }

  /**
   * Returns topological levels (see `computeLevels`) for pruning the search, or null if they would not help. Levels
   * help only if the `otherLabels` edges form a mostly acyclic graph. That is expected when `otherLabels` and
   * `requiredLabels` are disjoint.
   */
  pruningLevels(shape: CycleShape): Int32Array | null {
    return (shape.otherLabels & shape.requiredLabels) === 0 ? computeLevels(this.#graph, shape.otherLabels) : null;
  }

  /**
   * Returns the shortest cycle of the given shape among the non-junction nodes of one strongly connected component.
   * Returns null if there is no such cycle, or if the visit budget runs out before one is found.
   */
  findShortest(
    componentNodes: readonly number[],
    componentOf: Int32Array,
    shape: CycleShape,
    levels: Int32Array | null,
  ): Edge[] | null {
    const graph = this.#graph;
    let best: Edge[] | null = null;
    const isCycleGuaranteed =
      (shape.requiredLabels & ~shape.otherLabels) === 0 && shape.nonAdjacentLabels === undefined;
    for (const node of componentNodes) {
      for (let edge = graph.firstEdge(node); edge < graph.firstEdge(node + 1); edge++) {
        if ((graph.label(edge) & shape.requiredLabels) === 0 || componentOf[graph.target(edge)] !== componentOf[node])
          continue;
        if (best?.length === 2) return best;
        if (this.#remainingVisits <= 0 && (best !== null || !isCycleGuaranteed)) return best;
        const maxLength: number = best === null ? graph.nodeCount + 1 : best.length - 1;
        best = this.#searchFrom(node, edge, componentOf, shape, levels, maxLength) ?? best;
      }
    }
    return best;
  }

  /** Returns a cycle of at most `maxLength` edges that leaves `origin` through `edge`, or null. */
  #searchFrom(
    origin: number,
    edge: number,
    componentOf: Int32Array,
    { otherLabels, nonAdjacentLabels = 0 }: CycleShape,
    levels: Int32Array | null,
    maxLength: number,
  ): Edge[] | null {
    const graph = this.#graph;
    const originLevel = levels?.[origin] ?? -1;
    const cannotReachOrigin = (node: number): boolean => {
      const level = levels?.[node] ?? -1;
      return originLevel >= 0 && (level < 0 || level >= originLevel);
    };
    const searchId = ++this.#searchId;
    const visit = (node: number, flag: number, from: number, viaEdge: number): number => {
      const state = 2 * node + flag;
      if (
        this.#visitedInSearch[state] === searchId ||
        componentOf[node] !== componentOf[origin] ||
        cannotReachOrigin(node)
      )
        return -1;
      this.#visitedInSearch[state] = searchId;
      this.#parentStates[state] = from;
      this.#parentEdges[state] = viaEdge;
      return state;
    };
    const startFlag = (graph.label(edge) & nonAdjacentLabels) === 0 ? 0 : 1;
    const firstState = visit(graph.target(edge), startFlag, -1, edge);
    /** Adds the successor states to `successors`. Returns the edge that closes the cycle at `origin`, or -1. */
    const expand = (state: number, successors: number[]): number => {
      const [node, flag] = [state >> 1, state & 1];
      const isJunction = graph.isJunction(node);
      this.#remainingVisits--;
      for (let outgoingEdge = graph.firstEdge(node); outgoingEdge < graph.firstEdge(node + 1); outgoingEdge++) {
        const label = graph.label(outgoingEdge);
        const nonAdjacentFlag = (label & nonAdjacentLabels) === 0 ? 0 : 1;
        // If the cycle starts by entering a junction, the edge out of that junction is part of the cycle's first edge.
        if ((label & otherLabels) === 0 && !(isJunction && state === firstState && label === graph.label(edge)))
          continue;
        if (nonAdjacentFlag === 1 && flag === 1 && !isJunction) continue;
        const target = graph.target(outgoingEdge);
        if (target === origin && (nonAdjacentFlag === 0 || startFlag === 0)) return outgoingEdge;
        const nextState = visit(target, isJunction ? flag : nonAdjacentFlag, state, outgoingEdge);
        if (nextState >= 0) successors.push(nextState);
      }
      return -1;
    };
    let layer = firstState < 0 ? [] : [firstState];
    for (let length = 1; length <= maxLength && layer.length > 0; length++) {
      // Junctions are handled first and within the same layer, because they do not add to the length.
      for (let cursor = 0; cursor < layer.length; cursor++) {
        const state = layer[cursor] ?? 0;
        const closingEdge = graph.isJunction(state >> 1) ? expand(state, layer) : -1;
        if (closingEdge >= 0) return this.#buildCycle(origin, edge, state, closingEdge);
      }
      if (length === maxLength) break;
      const nextLayer: number[] = [];
      for (const state of layer) {
        const closingEdge = graph.isJunction(state >> 1) ? -1 : expand(state, nextLayer);
        if (closingEdge >= 0) return this.#buildCycle(origin, edge, state, closingEdge);
      }
      layer = nextLayer;
    }
    return null;
  }

  /**
   * Rebuilds the cycle from `origin` via `edge` to `state`, and back via `closingEdge`. Edges through a junction are
   * merged.
   */
  #buildCycle(origin: number, edge: number, state: number, closingEdge: number): Edge[] {
    const graph = this.#graph;
    const edges: number[] = [closingEdge];
    for (let cursor = state; cursor >= 0; cursor = this.#parentStates[cursor] ?? -1)
      edges.push(this.#parentEdges[cursor] ?? edge);
    edges.reverse();
    const path: Edge[] = [];
    let [from, junctionEntryEdge] = [origin, -1];
    for (const each of edges) {
      const to = graph.target(each);
      if (graph.isJunction(to)) {
        if (junctionEntryEdge < 0) junctionEntryEdge = each;
        continue;
      }
      const [first, second] = graph.evidence(each);
      const evidence: readonly [number, number] =
        junctionEntryEdge < 0 ? [first, second] : [graph.evidence(junctionEntryEdge)[0], second];
      path.push({ from, to, label: graph.label(each), evidence });
      [from, junctionEntryEdge] = [to, -1];
    }
    return path;
  }
}
