import { assert } from '../../../base/assert.ts';
import { findComponents } from '../graph/components.ts';
import { CycleSearch } from '../graph/cycles.ts';
import type { Digraph } from '../graph/digraph.ts';
import { clientOf } from '../history.ts';
import { getWrittenValue, type RecordedOperation, toMapKey } from '../recorded.ts';
import { Clocks } from './clocks.ts';
import { describeAccess, describePath, findShortestPath } from './explain.ts';
import type { Access, CausalHistory } from './history.ts';
import { CAUSAL_EDGES, type CausalPattern, type CausalViolation, ORDER } from './model.ts';

const MAX_VISITS = 5_000_000;
/** Maximum number of violations reported per pattern. */
const MAX_PER_PATTERN = 8;

/** Finds reads that return a value which was never written, or whose write failed. */
export function findThinAirReads(
  history: CausalHistory,
  operations: readonly RecordedOperation[],
): readonly CausalViolation[] {
  const thinAirReads = history.reads().filter((read) => history.sourceWrite(read) === undefined);
  return thinAirReads.slice(0, MAX_PER_PATTERN).map((read): CausalViolation => {
    const failedWrite = operations.find((operation) => {
      const { f, key, outcome } = operation;
      const hasSameKeyAndValue = key === read.key && toMapKey(getWrittenValue(operation)) === toMapKey(read.value);
      return outcome === 'fail' && f !== 'read' && hasSameKeyAndValue;
    });
    const reason = failedWrite === undefined ? 'nobody wrote that' : 'the only write of that value had failed';
    return createViolation('ThinAirRead', [read], `${describeAccess(read)} came out of thin air: ${reason}.`);
  });
}

/**
 * Finds the bad patterns `CyclicCO`, `WriteCOInitRead` and `WriteCORead` of Bouajjani et al. (POPL 2017), where CO
 * stands for causal order. `clocks` holds the vector clocks of the causal order, or is null if that order has a cycle.
 */
export function findCausalPatterns(history: CausalHistory, graph: Digraph, clocks: Clocks | null): CausalViolation[] {
  if (clocks === null) return [findCycleViolation('CyclicCO', history, graph, ORDER.readsFrom, CAUSAL_EDGES)];
  const violations: CausalViolation[] = [];
  const counts = { WriteCOInitRead: 0, WriteCORead: 0 };
  for (const read of history.reads()) {
    const source = history.sourceWrite(read);
    if (source === undefined) continue;
    for (const writes of history.getWritesByChain(read.key).values()) {
      const write: Access | null =
        source === null ? findFirstPrecedingWrite(clocks, read, writes) : clocks.findLatestWrite(read, writes);
      if (write === null || write === source || (source !== null && !clocks.hasInPast(write, source))) continue;
      const pattern = source === null ? 'WriteCOInitRead' : 'WriteCORead';
      if (counts[pattern]++ < MAX_PER_PATTERN)
        violations.push(createStaleReadViolation(pattern, history, graph, source, write, read));
      break;
    }
  }
  return violations;
}

function findFirstPrecedingWrite(clocks: Clocks, read: Access, writes: readonly Access[]): Access | null {
  const write = clocks.findLatestWrite(read, writes);
  return write === null ? null : (writes[0] ?? null);
}

function createStaleReadViolation(
  pattern: CausalPattern,
  history: CausalHistory,
  graph: Digraph,
  source: Access | null,
  write: Access,
  read: Access,
): CausalViolation {
  const path = describePath(history, findShortestPath(graph, write.id, read.id, CAUSAL_EDGES));
  const readAfterWrite = `the read comes causally after ${describeAccess(write)}: ${path}`;
  if (source === null) {
    return createViolation(
      pattern,
      [write, read],
      `${describeAccess(read)} saw the initial value, yet ${readAfterWrite}.`,
    );
  }
  const overwritePath = describePath(history, findShortestPath(graph, source.id, write.id, CAUSAL_EDGES));
  const writeAfterSource = `that write itself comes causally after ${describeAccess(source)}: ${overwritePath}`;
  return createViolation(
    pattern,
    [source, write, read],
    `${describeAccess(read)} is stale: ${readAfterWrite}. And ${writeAfterSource}.`,
  );
}

/**
 * Checks causal convergence. Reads imply an order between concurrent writes, and this conflict order must be acyclic.
 */
export function findCyclicConflict(history: CausalHistory, clocks: Clocks): CausalViolation[] {
  const builder = history.causalGraph();
  for (const read of history.reads()) {
    const source = history.sourceWrite(read);
    if (!source) continue;
    for (const writes of history.getWritesByChain(read.key).values()) {
      const write = clocks.findLatestWrite(read, writes);
      if (write !== null && write !== source) builder.addEdge(write.id, source.id, ORDER.conflict, read.id);
    }
  }
  const graph = builder.build();
  const mask = CAUSAL_EDGES | ORDER.conflict;
  if (Clocks.compute(graph, mask, history) !== null) return [];
  return [findCycleViolation('CyclicCF', history, graph, ORDER.conflict, mask)];
}

export function findCycleViolation(
  pattern: CausalPattern,
  history: CausalHistory,
  graph: Digraph,
  firstEdgeMask: number,
  mask: number,
): CausalViolation {
  const { componentOf, cyclicComponents } = findComponents(graph, mask);
  const search = new CycleSearch(graph, MAX_VISITS);
  const cycles = cyclicComponents.map((members) =>
    search.findShortest(members, componentOf, { requiredLabels: firstEdgeMask, otherLabels: mask }, null),
  );
  const cycle = cycles.filter((each) => each !== null).sort((a, b) => a.length - b.length)[0];
  assert(cycle !== undefined, 'a graph with no topological order has a cycle through the added edge type');
  const accesses = cycle.map(({ from }) => history.access(from));
  const firstAccess = accesses[0];
  assert(firstAccess !== undefined, 'a cycle has edges');
  const meaning = describePattern(pattern, history, cycle[0]?.evidence[0] ?? -1);
  const sentence = `${meaning}: begin with ${describeAccess(firstAccess)}; ${describePath(history, cycle)}.`;
  return createViolation(pattern, accesses, sentence);
}

function describePattern(pattern: CausalPattern, history: CausalHistory, readId: number): string {
  if (pattern === 'CyclicCO') return 'the causal order has a cycle';
  if (pattern === 'CyclicCF') return 'no single order of concurrent writes explains what was read';
  return `no order explains everything that process ${clientOf(history.access(readId).operation)} read`;
}

export function createViolation(
  pattern: CausalPattern,
  accesses: readonly Access[],
  sentence: string,
): CausalViolation {
  const text = `${sentence.slice(0, 1).toUpperCase()}${sentence.slice(1)}`;
  return { pattern, operations: accesses.map(({ operation }) => operation), sentence: text };
}

export function describeStaleInitialRead(history: CausalHistory, graph: Digraph, write: Access, read: Access): string {
  const path = describePath(history, findShortestPath(graph, write.id, read.id, CAUSAL_EDGES | ORDER.happenedBefore));
  const reader = `process ${clientOf(read.operation)}`;
  return `${describeAccess(read)} saw the initial value, yet according to what ${reader} read, ${describeAccess(write)} came before it: ${path}.`;
}
