import { addTo } from '../add-to.ts';
import type { Digraph } from '../graph/digraph.ts';
import { Clocks } from './clocks.ts';
import type { Access, CausalHistory } from './history.ts';
import { CAUSAL_EDGES, type CausalViolation, ORDER } from './model.ts';
import { createViolation, describeStaleInitialRead, findCycleViolation } from './patterns.ts';

export type CausalMemoryResult =
  { readonly type: 'done'; readonly violations: readonly CausalViolation[] } | { readonly type: 'limitExceeded' };

/** An edge between two writes. The result of `read` implies that `from` precedes `to`. */
interface ImpliedEdge {
  readonly from: number;
  readonly to: number;
  readonly read: number;
}

const ALL_EDGES = CAUSAL_EDGES | ORDER.happenedBefore;

/**
 * Checks causal memory for each process: a single serialization must explain all of the process's reads.
 * Suppose that read r returns the value of write w. Any other write to the same key that precedes r must then also
 * precede w, so an edge is added. New edges can imply further edges, so this repeats until a fixed point is reached.
 * The result is HB_o, the happened-before relation as seen by operation o, from section 5.3 of Bouajjani et al. (POPL
 * 2017). Computing HB_o for the last operation of each process is enough. `maxClockEntries` limits the number of vector
 * clock entries computed.
 */
export function checkCausalMemory(history: CausalHistory, maxClockEntries: number): CausalMemoryResult {
  const readsByChain = new Map<number, Access[]>();
  for (const read of history.reads()) addTo(readsByChain, read.chain, read);
  const causalGraph = history.causalGraph().build();
  let clockEntryCount = 0;
  const violations: CausalViolation[] = [];
  for (const reads of readsByChain.values()) {
    const edges = new Map<string, ImpliedEdge>();
    const successors = new Map<number, number[]>();
    for (let hasNewEdges = true; hasNewEdges;) {
      clockEntryCount += history.accesses.length * history.chains.length;
      if (clockEntryCount > maxClockEntries)
        return violations.length > 0 ? { type: 'done', violations } : { type: 'limitExceeded' };
      const clocks = Clocks.compute(causalGraph, CAUSAL_EDGES, history, successors);
      if (clocks === null) {
        const graph = buildGraphWith(history, edges.values());
        violations.push(findCycleViolation('CyclicHB', history, graph, ORDER.happenedBefore, ALL_EDGES));
        break;
      }
      const initialReadViolation = findStaleInitialRead(history, reads, clocks, edges);
      if (initialReadViolation !== null) {
        violations.push(initialReadViolation);
        break;
      }
      hasNewEdges = addImpliedEdges(history, reads, clocks, edges, successors);
    }
  }
  return { type: 'done', violations };
}

function buildGraphWith(history: CausalHistory, edges: Iterable<ImpliedEdge>): Digraph {
  const builder = history.causalGraph();
  for (const { from, to, read } of edges) builder.addEdge(from, to, ORDER.happenedBefore, read);
  return builder.build();
}

function findStaleInitialRead(
  history: CausalHistory,
  reads: readonly Access[],
  clocks: Clocks,
  edges: ReadonlyMap<string, ImpliedEdge>,
): CausalViolation | null {
  for (const read of reads) {
    if (history.sourceWrite(read) !== null) continue;
    for (const writes of history.getWritesByChain(read.key).values()) {
      const write = clocks.findLatestWrite(read, writes);
      if (write === null) continue;
      const graph = buildGraphWith(history, edges.values());
      return createViolation('WriteHBInitRead', [write, read], describeStaleInitialRead(history, graph, write, read));
    }
  }
  return null;
}

/** Adds the edges that the reads imply and that are still missing. Returns whether it added any. */
function addImpliedEdges(
  history: CausalHistory,
  reads: readonly Access[],
  clocks: Clocks,
  edges: Map<string, ImpliedEdge>,
  successors: Map<number, number[]>,
): boolean {
  const previousEdgeCount = edges.size;
  for (const read of reads) {
    const source = history.sourceWrite(read);
    if (!source) continue;
    for (const writes of history.getWritesByChain(read.key).values()) {
      const write = clocks.findLatestWrite(read, writes);
      if (write === null || write === source || clocks.hasInPast(source, write)) continue;
      const edgeKey = `${write.id} ${source.id}`;
      if (edges.has(edgeKey)) continue;
      edges.set(edgeKey, { from: write.id, to: source.id, read: read.id });
      addTo(successors, write.id, source.id);
    }
  }
  return edges.size > previousEdgeCount;
}
