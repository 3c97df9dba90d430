import type { Digraph, Edge } from '../graph/digraph.ts';
import { clientOf } from '../history.ts';
import { describeOperation, formatValue } from '../recorded.ts';
import type { Access, CausalHistory } from './history.ts';
import { ORDER } from './model.ts';

/** For example: process 1's read of 2 at "x" (event 4). */
export function describeAccess({ operation }: Access): string {
  return describeOperation(operation);
}

/** Returns the shortest path from one access to another along edges in the mask. Empty if there is none. */
export function pathBetween(graph: Digraph, from: number, to: number, mask: number): Edge[] {
  const cameBy = new Map<number, Edge>();
  let layer = [from];
  while (layer.length > 0 && !cameBy.has(to)) {
    const next: number[] = [];
    for (const node of layer) {
      for (let edge = graph.firstEdge(node); edge < graph.firstEdge(node + 1); edge++) {
        const target = graph.target(edge);
        if ((graph.label(edge) & mask) === 0 || cameBy.has(target) || target === from) continue;
        cameBy.set(target, { from: node, to: target, label: graph.label(edge), evidence: graph.evidence(edge) });
        next.push(target);
      }
    }
    layer = next;
  }
  const path: Edge[] = [];
  for (let edge = cameBy.get(to); edge !== undefined; edge = cameBy.get(edge.from)) path.push(edge);
  return path.reverse();
}

/**
 * Explains step by step why the first access of the path comes before the last. Steps within a process count as one.
 */
export function describePath(history: CausalHistory, path: readonly Edge[]): string {
  const words: string[] = [];
  let previous = 0;
  for (const edge of path) {
    const [before, after] = [history.access(edge.from), history.access(edge.to)];
    if (edge.label === ORDER.program) {
      if (previous === ORDER.program) words.pop();
      words.push(`then process ${clientOf(after.operation)} did its ${describeStep(after)}`);
    } else if (edge.label === ORDER.readsFrom) {
      words.push(`process ${clientOf(after.operation)} read that (event ${after.operation.invokedAt})`);
    } else {
      const reader = history.access(edge.evidence[0]);
      const saw = `${describeAccess(reader)} saw ${describeStep(after)} and not ${formatValue(before.value)}, which came before that read`;
      words.push(`${describeStep(before)} must be ordered before ${describeStep(after)}, because ${saw}`);
    }
    previous = edge.label;
  }
  return words.join('; ');
}

function describeStep({ type, value, operation }: Access): string {
  return `${type} of ${formatValue(value)} at ${JSON.stringify(operation.key)} (event ${operation.invokedAt})`;
}
