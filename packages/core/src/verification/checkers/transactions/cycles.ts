import { findComponents } from '../graph/components.ts';
import { CycleSearch, type CycleShape } from '../graph/cycles.ts';
import type { Digraph, Edge } from '../graph/digraph.ts';
import { LABELS, TEMPORAL_RW, TEMPORAL_WW } from './dependencies.ts';
import { explainCycle } from './explain.ts';
import type { Findings } from './findings.ts';
import type { Anomaly, TimeOrder } from './model.ts';
import type { TransactionHistory } from './parse.ts';

const { ww, wr, rw } = LABELS;

/**
 * The shapes of cycles to search for, most serious first. Each gives the label of the first edge and the labels allowed
 * on the other edges. Secondary shapes are skipped for components that already have a more serious cycle.
 */
const SHAPES: readonly (CycleShape & { readonly isSecondary: boolean })[] = [
  { requiredLabels: ww, otherLabels: ww, isSecondary: false },
  { requiredLabels: wr, otherLabels: ww | wr, isSecondary: false },
  { requiredLabels: rw, otherLabels: ww | wr, isSecondary: false },
  { requiredLabels: rw, otherLabels: ww | wr | rw, nonAdjacentLabels: rw, isSecondary: true },
  { requiredLabels: rw, otherLabels: ww | wr | rw, isSecondary: true },
];

/**
 * Finds dependency cycles. For each strongly connected component, reports the shortest cycle of each kind. An acyclic
 * graph, the usual case, takes only linear time.
 * Returns whether the search was exhaustive. Even if it was not, every cyclic component gets a report, but a more
 * serious or shorter cycle may exist.
 */
export function findCycles(
  graph: Digraph,
  history: TransactionHistory,
  timeOrder: TimeOrder,
  findings: Findings,
  maxVisits: number,
): boolean {
  const timeLabel = timeOrder === 'none' ? 0 : LABELS[timeOrder];
  /**
   * Extends a label mask with the temporal variants of its rw and ww labels. These mark dependencies that are inferred
   * from process or real-time order.
   */
  const withTemporalLabels = (labels: number): number =>
    labels | (labels & rw ? TEMPORAL_RW : 0) | (labels & ww ? TEMPORAL_WW : 0);
  const allComponents = findComponents(
    graph,
    timeLabel === 0 ? ww | wr | rw : withTemporalLabels(ww | wr | rw) | timeLabel,
  );
  if (allComponents.cyclicComponents.length === 0) return true;
  const search = new CycleSearch(graph, maxVisits);
  const isReported = new Uint8Array(graph.nodeCount);
  const searchShape = (shape: CycleShape, isSecondary: boolean): void => {
    const { componentOf, cyclicComponents } = findComponents(
      graph,
      shape.requiredLabels | shape.otherLabels,
      allComponents.componentOf,
    );
    const levels = cyclicComponents.length === 0 ? null : search.pruningLevels(shape);
    for (const members of cyclicComponents) {
      if (isSecondary && members.some((node) => isReported[node] === 1)) continue;
      const cycle = search.findShortest(members, componentOf, shape, levels);
      if (cycle === null) continue;
      for (const { from } of cycle) isReported[from] = 1;
      const anomaly = classifyCycle(cycle, timeOrder);
      findings.add(anomaly, () => explainCycle(cycle, history, anomaly));
    }
  };
  for (const shape of SHAPES) searchShape(shape, shape.isSecondary);
  if (timeLabel !== 0) {
    for (const shape of SHAPES) {
      if (shape.nonAdjacentLabels === undefined)
        searchShape(
          {
            requiredLabels: withTemporalLabels(shape.requiredLabels),
            otherLabels: withTemporalLabels(shape.otherLabels) | timeLabel,
          },
          true,
        );
    }
  }
  return search.isExhaustive;
}

/**
 * Classifies a cycle by its actual edges rather than by the shape searched for, so the result is right even if the
 * search was cut short.
 */
function classifyCycle(cycle: readonly Edge[], timeOrder: TimeOrder): Anomaly {
  const count = (label: number): number => cycle.filter((edge) => edge.label === label).length;
  const hasAdjacentAntiDependencies = cycle.some(
    (edge, index) => edge.label === rw && cycle[(index + 1) % cycle.length]?.label === rw,
  );
  const hasTemporalEdge = cycle.some(({ label }) => (label & (ww | wr | rw)) === 0);
  const suffix = hasTemporalEdge && timeOrder !== 'none' ? (`-${timeOrder}` as const) : '';
  const antiDependencies = count(rw) + count(TEMPORAL_RW);
  if (antiDependencies > 1) return suffix === '' && !hasAdjacentAntiDependencies ? 'G-nonadjacent' : `G2-item${suffix}`;
  if (antiDependencies === 1) return `G-single${suffix}`;
  return `${count(wr) > 0 ? 'G1c' : 'G0'}${suffix}`;
}
