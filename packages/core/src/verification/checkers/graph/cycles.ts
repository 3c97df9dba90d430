import { computeLevels } from './components.ts';
import type { Digraph, Edge } from './digraph.ts';

export interface CycleShape {
  /** At least one edge of the cycle has a label in `start`. */
  readonly start: number;
  /** All other edges have a label in `rest`. */
  readonly rest: number;
  /** Edges with a label in this mask must not follow each other anywhere on the cycle. */
  readonly apart?: number;
}

/**
 * Finds shortest cycles of a given shape, with breadth-first searches that share their buffers. An edge of a cycle
 * leads from one plain node to another, through any junctions. Each search prunes paths as long as the best cycle so
 * far, and nodes whose level shows that they cannot reach the start.
 */
export class CycleSearch {
  readonly #graph: Digraph;
  readonly #seen: Int32Array;
  readonly #cameFrom: Int32Array;
  readonly #cameBy: Int32Array;
  #search = 0;
  #budget: number;

  /** `maxVisits` limits how many nodes all searches together may visit. */
  constructor(graph: Digraph, maxVisits: number) {
    this.#graph = graph;
    this.#budget = maxVisits;
    // A state consists of a node and whether the last edge was one that must stay apart from others.
    this.#seen = new Int32Array(2 * graph.nodes);
    this.#cameFrom = new Int32Array(2 * graph.nodes);
    this.#cameBy = new Int32Array(2 * graph.nodes);
  }

  /** Whether the visit budget sufficed. If false, the search may have missed a cycle or a shorter one. */
  get exhaustive(): boolean {
    return this.#budget > 0;
  }

  /**
   * Returns the levels that `shortest` uses for a shape, or null. They help if `rest` excludes the edges of `start`,
   * because the graph is then mostly acyclic.
   */
  levels(shape: CycleShape): Int32Array | null {
    return (shape.rest & shape.start) === 0 ? computeLevels(this.#graph, shape.rest) : null;
  }

  /**
   * Returns the shortest cycle of the shape among `members`, the plain nodes of one component along `start` and `rest`.
   * Returns null if there is none, or if none was found within the limit.
   */
  shortest(members: readonly number[], of: Int32Array, shape: CycleShape, levels: Int32Array | null): Edge[] | null {
    const graph = this.#graph;
    let best: Edge[] | null = null;
    const certain = (shape.start & ~shape.rest) === 0 && shape.apart === undefined;
    for (const node of members) {
      for (let edge = graph.firstEdge(node); edge < graph.firstEdge(node + 1); edge++) {
        if ((graph.label(edge) & shape.start) === 0 || of[graph.target(edge)] !== of[node]) continue;
        if (best?.length === 2) return best;
        if (this.#budget <= 0 && (best !== null || !certain)) return best;
        const limit: number = best === null ? graph.nodes + 1 : best.length - 1;
        best = this.#searchFrom(node, edge, of, shape, levels, limit) ?? best;
      }
    }
    return best;
  }

  /** Returns a cycle of at most `limit` edges that starts with `edge` from `home`, or null. */
  #searchFrom(
    home: number,
    edge: number,
    of: Int32Array,
    { rest, apart = 0 }: CycleShape,
    levels: Int32Array | null,
    limit: number,
  ): Edge[] | null {
    const graph = this.#graph;
    const homeLevel = levels?.[home] ?? -1;
    const beyond = (node: number): boolean => {
      const level = levels?.[node] ?? -1;
      return homeLevel >= 0 && (level < 0 || level >= homeLevel);
    };
    const search = ++this.#search;
    const enter = (node: number, flag: number, from: number, by: number): number => {
      const state = 2 * node + flag;
      if (this.#seen[state] === search || of[node] !== of[home] || beyond(node)) return -1;
      this.#seen[state] = search;
      this.#cameFrom[state] = from;
      this.#cameBy[state] = by;
      return state;
    };
    const startFlag = (graph.label(edge) & apart) === 0 ? 0 : 1;
    const first = enter(graph.target(edge), startFlag, -1, edge);
    /** Adds the successor states to `into`. Returns the edge that closes the cycle at `home`, or -1. */
    const leave = (state: number, into: number[]): number => {
      const [node, flag] = [state >> 1, state & 1];
      const junction = graph.isJunction(node);
      this.#budget--;
      for (let out = graph.firstEdge(node); out < graph.firstEdge(node + 1); out++) {
        const label = graph.label(out);
        const guarded = (label & apart) === 0 ? 0 : 1;
        // Edges that leave the junction at the start of the cycle still belong to its first edge.
        if ((label & rest) === 0 && !(junction && state === first && label === graph.label(edge))) continue;
        if (guarded === 1 && flag === 1 && !junction) continue;
        const target = graph.target(out);
        if (target === home && (guarded === 0 || startFlag === 0)) return out;
        const entered = enter(target, junction ? flag : guarded, state, out);
        if (entered >= 0) into.push(entered);
      }
      return -1;
    };
    let layer = first < 0 ? [] : [first];
    for (let length = 1; length <= limit && layer.length > 0; length++) {
      // Junctions are handled first and within the same layer, because they do not add to the length.
      for (let at = 0; at < layer.length; at++) {
        const state = layer[at] ?? 0;
        const last = graph.isJunction(state >> 1) ? leave(state, layer) : -1;
        if (last >= 0) return this.#path(home, edge, state, last);
      }
      if (length === limit) break;
      const next: number[] = [];
      for (const state of layer) {
        const last = graph.isJunction(state >> 1) ? -1 : leave(state, next);
        if (last >= 0) return this.#path(home, edge, state, last);
      }
      layer = next;
    }
    return null;
  }

  /** Rebuilds the cycle from `home` via `edge` to `state`, and back via `last`. Edges through a junction are merged. */
  #path(home: number, edge: number, state: number, last: number): Edge[] {
    const graph = this.#graph;
    const edges: number[] = [last];
    for (let at = state; at >= 0; at = this.#cameFrom[at] ?? -1) edges.push(this.#cameBy[at] ?? edge);
    edges.reverse();
    const path: Edge[] = [];
    let [from, through] = [home, -1];
    for (const each of edges) {
      const to = graph.target(each);
      if (graph.isJunction(to)) {
        if (through < 0) through = each;
        continue;
      }
      const [first, second] = graph.evidence(each);
      const evidence: readonly [number, number] = through < 0 ? [first, second] : [graph.evidence(through)[0], second];
      path.push({ from, to, label: graph.label(each), evidence });
      [from, through] = [to, -1];
    }
    return path;
  }
}
