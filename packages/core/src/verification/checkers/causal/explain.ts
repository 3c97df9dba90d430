import type { Digraph, Edge } from '../graph/digraph.ts';
import { clientOf } from '../history.ts';
import { describeOperation, formatValue } from '../recorded.ts';
import type { Access, CausalHistory } from './history.ts';
import { ORDER } from './model.ts';

/** Formats an access (a read or a write), for example: process 1's read of 2 at "x" (event 4). */
export function describeAccess({ operation }: Access): string {
  return describeOperation(operation);
}

/**
 * Returns the shortest path between two accesses, using only edges whose label matches `mask`.
 * Returns an empty array if there is no path.
 */
export function findShortestPath(graph: Digraph, from: number, to: number, mask: number): Edge[] {
  const incomingEdges = new Map<number, Edge>();
  let layer = [from];
  while (layer.length > 0 && !incomingEdges.has(to)) {
    const nextLayer: number[] = [];
    for (const node of layer) {
      for (let edge = graph.firstEdge(node); edge < graph.firstEdge(node + 1); edge++) {
        const target = graph.target(edge);
        if ((graph.label(edge) & mask) === 0 || incomingEdges.has(target) || target === from) continue;
        incomingEdges.set(target, { from: node, to: target, label: graph.label(edge), evidence: graph.evidence(edge) });
        nextLayer.push(target);
      }
    }
    layer = nextLayer;
  }
  const path: Edge[] = [];
  for (let edge = incomingEdges.get(to); edge !== undefined; edge = incomingEdges.get(edge.from)) path.push(edge);
  return path.reverse();
}

/**
 * Explains step by step why the first access of the path precedes the last. Consecutive program-order edges are merged.
 */
export function describePath(history: CausalHistory, path: readonly Edge[]): string {
  const clauses: string[] = [];
  let previousLabel = 0;
  for (const edge of path) {
    const [earlier, later] = [history.access(edge.from), history.access(edge.to)];
    if (edge.label === ORDER.program) {
      if (previousLabel === ORDER.program) clauses.pop();
      clauses.push(`then process ${clientOf(later.operation)} performed its ${describeWithoutProcess(later)}`);
    } else if (edge.label === ORDER.readsFrom) {
      clauses.push(`process ${clientOf(later.operation)} read that (event ${later.operation.invokedAt})`);
    } else {
      const reader = history.access(edge.evidence[0]);
      const observation = `${describeAccess(reader)} saw ${describeWithoutProcess(later)} and not ${formatValue(earlier.value)}, which came before that read`;
      clauses.push(
        `${describeWithoutProcess(earlier)} must be ordered before ${describeWithoutProcess(later)}, because ${observation}`,
      );
    }
    previousLabel = edge.label;
  }
  return clauses.join('; ');
}

function describeWithoutProcess({ type, value, operation }: Access): string {
  return `${type} of ${formatValue(value)} at ${JSON.stringify(operation.key)} (event ${operation.invokedAt})`;
}
