import type { Digraph } from './digraph.ts';

export interface Components {
  /**
   * The component ID of each node, or -1 if its component has fewer than two nodes. Junctions do not count: they are
   * auxiliary nodes that only serve to reduce the number of edges (see `Digraph`).
   */
  readonly componentOf: Int32Array;
  /** The components with at least two non-junction nodes. Each is a list of those nodes, in ascending order. */
  readonly cyclicComponents: readonly (readonly number[])[];
}

/**
 * Finds the strongly connected components, using only edges whose label is in `mask` (Tarjan, 1972). The implementation
 * is iterative, so long paths cannot overflow the stack.
 * `enclosingComponents` is the `componentOf` result of an earlier call with a larger mask. If it is given, only those
 * components are searched.
 */
export function findComponents(graph: Digraph, mask: number, enclosingComponents?: Int32Array): Components {
  const componentOf = new Int32Array(graph.nodeCount).fill(-1);
  const discoveryOrder = new Int32Array(graph.nodeCount).fill(-1);
  const lowLink = new Int32Array(graph.nodeCount);
  const nextEdge = new Int32Array(graph.nodeCount);
  const stack: number[] = [];
  const path: number[] = [];
  const cyclicComponents: number[][] = [];
  const isCyclic: boolean[] = [];
  let visitCount = 0;
  const enter = (node: number): void => {
    discoveryOrder[node] = lowLink[node] = visitCount++;
    nextEdge[node] = graph.firstEdge(node);
    stack.push(node);
    path.push(node);
  };
  const popComponent = (root: number): void => {
    const members: number[] = [];
    for (let node = -1; node !== root;) {
      node = stack.pop() ?? root;
      componentOf[node] = isCyclic.length;
      if (!graph.isJunction(node)) members.push(node);
    }
    isCyclic.push(members.length > 1);
    if (members.length > 1) cyclicComponents.push(members.sort((a, b) => a - b));
  };
  for (let start = 0; start < graph.nodeCount; start++) {
    if (discoveryOrder[start] !== -1 || (enclosingComponents?.[start] ?? 0) < 0) continue;
    enter(start);
    for (let node = path.at(-1); node !== undefined; node = path.at(-1)) {
      const edge = nextEdge[node] ?? 0;
      if (edge < graph.firstEdge(node + 1)) {
        nextEdge[node] = edge + 1;
        const target = graph.target(edge);
        if (
          (graph.label(edge) & mask) === 0 ||
          (enclosingComponents !== undefined && enclosingComponents[target] !== enclosingComponents[node])
        )
          continue;
        if (discoveryOrder[target] === -1) enter(target);
        else if (componentOf[target] === -1) lowLink[node] = Math.min(lowLink[node] ?? 0, discoveryOrder[target] ?? 0);
        continue;
      }
      path.pop();
      const parent = path.at(-1);
      if (parent !== undefined) lowLink[parent] = Math.min(lowLink[parent] ?? 0, lowLink[node] ?? 0);
      if (lowLink[node] === discoveryOrder[node]) popComponent(node);
    }
  }
  for (let node = 0; node < graph.nodeCount; node++)
    if (isCyclic[componentOf[node] ?? -1] !== true) componentOf[node] = -1;
  return { componentOf, cyclicComponents };
}

/**
 * Returns each node's level: the length of the longest path to it, using only edges in `mask`. Nodes on a cycle, or
 * reachable from one, get -1. Paths always lead to higher levels, so a search can skip most of the graph.
 */
export function computeLevels(graph: Digraph, mask: number): Int32Array {
  const inDegrees = new Int32Array(graph.nodeCount);
  for (let edge = 0; edge < graph.edgeCount; edge++) {
    if ((graph.label(edge) & mask) !== 0) inDegrees[graph.target(edge)] = (inDegrees[graph.target(edge)] ?? 0) + 1;
  }
  const levels = new Int32Array(graph.nodeCount).fill(-1);
  const depth = new Int32Array(graph.nodeCount);
  const ready: number[] = [];
  for (let node = 0; node < graph.nodeCount; node++) if (inDegrees[node] === 0) ready.push(node);
  for (let node = ready.pop(); node !== undefined; node = ready.pop()) {
    const level = depth[node] ?? 0;
    levels[node] = level;
    for (let edge = graph.firstEdge(node); edge < graph.firstEdge(node + 1); edge++) {
      if ((graph.label(edge) & mask) === 0) continue;
      const target = graph.target(edge);
      depth[target] = Math.max(depth[target] ?? 0, level + 1);
      const remainingInDegree = (inDegrees[target] ?? 0) - 1;
      inDegrees[target] = remainingInDegree;
      if (remainingInDegree === 0) ready.push(target);
    }
  }
  return levels;
}
