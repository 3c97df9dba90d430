/** The workloads `broadcast` and `g-set`: every element that was added must reach every node. */

import { canonicalJson } from '../protocol.ts';
import {
  computePercentiles,
  type Findings,
  formatExamples,
  isArray,
  type Operation,
  readField,
  toFindings,
  type Workload,
  type WorkloadOptions,
} from './workload.ts';

export function broadcastWorkload({ random, topology: topologyName }: WorkloadOptions): Workload {
  let nextMessage = 0;
  return {
    setup: async (calls) => {
      const request = { type: 'topology', topology: buildTopology(topologyName, [...calls.keys()]) };
      await Promise.all([...calls.values()].map((call) => call(request)));
    },
    createSession: (call) => ({
      perform: async ({ f, value }) => {
        if (f === 'read') return readField(await call({ type: 'read' }), 'messages', isArray, 'an array');
        await call({ type: 'broadcast', message: value });
        return null;
      },
    }),
    nextInvocation: () =>
      random.nextInt(2) === 0 ? { f: 'read', value: null } : { f: 'broadcast', value: nextMessage++ },
    finalRead: { f: 'read', value: null },
    check: (history) => checkGrowOnlySet(history, 'broadcast'),
  };
}

export function growOnlySetWorkload({ random }: WorkloadOptions): Workload {
  let nextElement = 0;
  return {
    createSession: (call) => ({
      perform: async ({ f, value }) => {
        if (f === 'read') return readField(await call({ type: 'read' }), 'value', isArray, 'an array');
        await call({ type: 'add', element: value });
        return null;
      },
    }),
    nextInvocation: () => (random.nextInt(2) === 0 ? { f: 'read', value: null } : { f: 'add', value: nextElement++ }),
    finalRead: { f: 'read', value: null },
    check: (history) => checkGrowOnlySet(history, 'add'),
  };
}

// ── the checker ──────────────────────────────────────────────────────────────────────────────────────────────────

interface Element {
  readonly value: unknown;
  wasAttempted: boolean;
  wasAcknowledged: boolean;
  /** When the element was first known to be in the set: at its acknowledgement, or at the first read that returned it. */
  knownAtMs: number;
  wasObserved: boolean;
  /** The start time of the last read that missed the element. Only reads that started after `knownAtMs` count. */
  lastMissedAtMs: number;
  /** The nodes whose final read missed the element. */
  missingOnNodes: string[];
  isDuplicated: boolean;
}

/**
 * Checks a grow-only set. An element is known once it has been acknowledged or returned by a read. A known element that
 * is missing from a final read is lost. If it is missing only from earlier reads, it counts as stale, which is allowed
 * because the set only has to converge.
 */
export function checkGrowOnlySet(history: readonly Operation[], addOperation: string): Findings {
  const elements = new Map<unknown, Element>();
  const reads = history
    .filter(({ f, outcome, result }) => f === 'read' && outcome === 'ok' && Array.isArray(result))
    .sort((a, b) => a.completedMs - b.completedMs);
  for (const operation of history) if (operation.f === addOperation) recordAdd(elements, operation);
  for (const read of reads) recordObserved(elements, read);
  for (const read of reads) recordMissed(elements, read);
  return summarize([...elements.values()], reads);
}

function getOrAddElement(elements: Map<unknown, Element>, value: unknown): Element {
  const key = typeof value === 'number' ? value : canonicalJson(value);
  let element = elements.get(key);
  if (element === undefined) {
    element = {
      value,
      wasAttempted: false,
      wasAcknowledged: false,
      knownAtMs: Number.POSITIVE_INFINITY,
      wasObserved: false,
      lastMissedAtMs: Number.NEGATIVE_INFINITY,
      missingOnNodes: [],
      isDuplicated: false,
    };
    elements.set(key, element);
  }
  return element;
}

function recordAdd(elements: Map<unknown, Element>, { value, outcome, completedMs }: Operation): void {
  const element = getOrAddElement(elements, value);
  element.wasAttempted = true;
  if (outcome !== 'ok') return;
  element.wasAcknowledged = true;
  element.knownAtMs = Math.min(element.knownAtMs, completedMs);
}

function recordObserved(elements: Map<unknown, Element>, read: Operation): void {
  const inThisRead = new Set<Element>();
  for (const value of read.result as unknown[]) {
    const element = getOrAddElement(elements, value);
    if (inThisRead.has(element)) element.isDuplicated = true;
    inThisRead.add(element);
    element.wasObserved = true;
    element.knownAtMs = Math.min(element.knownAtMs, read.completedMs);
  }
}

function recordMissed(elements: Map<unknown, Element>, read: Operation): void {
  const returnedElements = new Set((read.result as unknown[]).map((value) => getOrAddElement(elements, value)));
  for (const element of elements.values()) {
    if (returnedElements.has(element) || element.knownAtMs > read.invokedMs) continue;
    element.lastMissedAtMs = Math.max(element.lastMissedAtMs, read.invokedMs);
    if (read.final) element.missingOnNodes.push(read.node);
  }
}

function summarize(elements: readonly Element[], reads: readonly Operation[]): Findings {
  const knownElements = elements.filter((element) => element.wasAcknowledged || element.wasObserved);
  const lostElements = knownElements.filter((element) => element.missingOnNodes.length > 0);
  const phantomElements = elements.filter((element) => !element.wasAttempted);
  const duplicatedElements = elements.filter((element) => element.isDuplicated);
  const finalReads = reads.filter((read) => read.final);
  const stableElements = knownElements.filter(
    (element) => element.missingOnNodes.length === 0 && finalReads.length > 0,
  );
  const latencies = stableElements.map((element) => Math.max(0, element.lastMissedAtMs - element.knownAtMs));
  const violations: string[] = [];
  if (lostElements.length > 0) violations.push(describeLostElements(lostElements));
  if (phantomElements.length > 0) {
    violations.push(`nobody added ${formatExamples(phantomElements.map(({ value }) => value))}, but reads show it`);
  }
  if (duplicatedElements.length > 0) {
    violations.push(
      `one read shows the same element twice: ${formatExamples(duplicatedElements.map(({ value }) => value))}`,
    );
  }
  const undecidedReasons: string[] = [];
  if (finalReads.length === 0) undecidedReasons.push('no final read succeeded, so lost elements cannot be detected');
  else if (knownElements.length === 0) undecidedReasons.push('no element was ever added');
  return toFindings(violations, undecidedReasons, {
    attempted: elements.length - phantomElements.length,
    acknowledged: elements.filter((element) => element.wasAcknowledged).length,
    stable: stableElements.length,
    stale: latencies.filter((latency) => latency > 0).length,
    lost: lostElements.length,
    stableLatencyMs: computePercentiles(latencies),
  });
}

function describeLostElements(lostElements: readonly Element[]): string {
  const nodes = [...new Set(lostElements.flatMap((element) => element.missingOnNodes))].sort();
  const examples = formatExamples(lostElements.map(({ value }) => value));
  return `${lostElements.length} known elements are lost, missing from the final reads of ${nodes.join(', ')}: ${examples}`;
}

// ── topologies ───────────────────────────────────────────────────────────────────────────────────────────────────

export const TOPOLOGIES = ['line', 'grid', 'tree2', 'tree3', 'tree4', 'total'] as const;
export type TopologyName = (typeof TOPOLOGIES)[number];

/**
 * Builds the topology that the broadcast workload suggests to the nodes: a list of neighbours per node. The graph is
 * connected and symmetric.
 */
export function buildTopology(name: TopologyName, nodes: readonly string[]): Record<string, string[]> {
  const areNeighbours = createAdjacencyTest(name, nodes.length);
  return Object.fromEntries(
    nodes.map((id, i) => [id, nodes.filter((_, j) => i !== j && areNeighbours(Math.min(i, j), Math.max(i, j)))]),
  );
}

/** Returns a function that says whether the nodes at indexes `i` and `j` are neighbours. It requires `i < j`. */
function createAdjacencyTest(name: TopologyName, count: number): (i: number, j: number) => boolean {
  switch (name) {
    case 'line':
      return (i, j) => j === i + 1;
    case 'grid': {
      const gridWidth = Math.ceil(Math.sqrt(count));
      return (i, j) => j === i + gridWidth || (j === i + 1 && j % gridWidth !== 0);
    }
    case 'tree2':
      return treeAdjacency(2);
    case 'tree3':
      return treeAdjacency(3);
    case 'tree4':
      return treeAdjacency(4);
    case 'total':
      return () => true;
  }
}

function treeAdjacency(branchingFactor: number): (i: number, j: number) => boolean {
  return (i, j) => i === Math.floor((j - 1) / branchingFactor);
}
