import { assert, defined } from '../../../base/assert.ts';
import type { Edge } from '../graph/digraph.ts';
import { canonicalJson, clientOf } from '../history.ts';
import { LABELS, TEMPORAL_RW, TEMPORAL_WW } from './dependencies.ts';
import { formatElement, formatKey } from './describe.ts';
import type { Anomaly, Dependency, DependencyType, Transaction, TransactionViolation } from './model.ts';
import { INITIAL_ELEMENT, type InternTable, type TransactionHistory } from './parse.ts';

const DEPENDENCY_TYPES: readonly DependencyType[] = ['ww', 'wr', 'rw', 'process', 'realtime'];

const ANOMALY_DESCRIPTIONS: Readonly<Partial<Record<Anomaly, string>>> = {
  G0: 'dirty write: writes of transactions are interleaved',
  G1c: 'circular information flow: each transaction builds on the other',
  'G-single': 'read skew: one transaction saw part of what another did',
  'G-nonadjacent': 'no snapshot explains these reads',
  'G2-item': 'write skew: each missed what another wrote',
};

/** Describes a cycle: its transactions, and the evidence for each edge. */
export function explainCycle(
  cycle: readonly Edge[],
  { transactions, internTable, type }: TransactionHistory,
  anomaly: Anomaly,
): Omit<TransactionViolation, 'anomaly'> {
  const cycleTransactions = cycle.map(({ from }) =>
    defined(transactions[from], 'every node of a cycle is a transaction'),
  );
  const dependencies = cycle.map((edge, index): Dependency => {
    const to = (index + 1) % cycle.length;
    const [before, after] = [cycleTransactions[index], cycleTransactions[to]];
    assert(before !== undefined && after !== undefined, 'both ends of an edge are members of its cycle');
    const format = createEdgeFormatter(
      getDependencyType(edge),
      edge,
      internTable,
      type === 'list-append' ? 'appended' : 'wrote',
    );
    const sentence = format(`T${index + 1}`, `T${to + 1}`, before, after);
    return { type: getDependencyType(edge), from: index, to, sentence };
  });
  const legend = cycleTransactions.map(({ operation }, index) => {
    return `T${index + 1} is process ${clientOf(operation)}'s ${canonicalJson(operation.value)} (event ${operation.invokedAt})`;
  });
  const meaning = ANOMALY_DESCRIPTIONS[anomaly.replace(/-(process|realtime)$/, '') as Anomaly] ?? '';
  const reasons = dependencies.map(
    ({ from, to, sentence }) => `T${from + 1} comes before T${to + 1}, because ${sentence}`,
  );
  const sentence = `${anomaly}, ${meaning}. ${reasons.join('. ')}. So each comes before itself. ${legend.join('; ')}.`;
  return { transactions: cycleTransactions.map(({ operation }) => operation), cycle: dependencies, sentence };
}

type EdgeFormatter = (firstLabel: string, secondLabel: string, first: Transaction, second: Transaction) => string;

function createEdgeFormatter(
  type: DependencyType,
  { evidence: [firstElement, secondElement] }: Edge,
  interned: InternTable,
  writeVerb: string,
): EdgeFormatter {
  const formatValue = (element: number): string => formatElement(interned, element);
  const key = formatKey(
    interned,
    interned.keyOf[secondElement === INITIAL_ELEMENT ? firstElement : secondElement] ?? INITIAL_ELEMENT,
  );
  switch (type) {
    case 'ww':
      return (before, after) =>
        `${before} ${writeVerb} ${formatValue(firstElement)} to ${key} and ${after} ${writeVerb} ${formatValue(secondElement)} after it`;
    case 'wr':
      return (before, after) => `${before} ${writeVerb} ${formatValue(firstElement)} to ${key} and ${after} read it`;
    case 'rw':
      return (before, after) =>
        `${before} read ${key} when its newest value was ${formatValue(firstElement)}, without ${formatValue(secondElement)}, which ${after} ${writeVerb} later`;
    case 'process':
      return (before, after, { operation }) => `process ${clientOf(operation)} ran ${before} and then ${after}`;
    case 'realtime':
      return (before, after, first, second) =>
        `${before} was over (event ${first.operation.completedAt}) when ${after} began (event ${second.operation.invokedAt})`;
  }
}

function getDependencyType(edge: Edge): DependencyType {
  if (edge.label === TEMPORAL_RW) return 'rw';
  if (edge.label === TEMPORAL_WW) return 'ww';
  const type = DEPENDENCY_TYPES.find((each) => LABELS[each] === edge.label);
  return defined(type, 'an edge has one of the known labels');
}
