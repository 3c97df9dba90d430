import { type Dependencies, LABELS, TEMPORAL_RW, TEMPORAL_WW } from './dependencies.ts';
import type { TimeOrder, Transaction } from './model.ts';
import { INITIAL_ELEMENT, type TransactionHistory } from './parse.ts';

/** Maximum number of ancestors to visit from one transaction, following write-read (wr) edges backwards. */
const MAX_ANCESTORS = 64;

interface Version {
  /** The interned id of the written value. */
  readonly element: number;
  readonly writer: Transaction;
  readonly readers: Transaction[];
}

/**
 * Infers the version order of blind register writes from the order of their transactions. Suppose that T1 and T2 both
 * write a key. T1's version is the older one in either of these cases:
 * - T1 precedes T2: either T2 depends on T1's writes, or the consistency model orders them by process or real time.
 * - T2's version is read after T1 has ended.
 * Every reader of T1's version then precedes T2.
 */
export function addVersionOrder(
  { transactions, internTable }: TransactionHistory,
  dependencies: Dependencies,
  timeOrder: TimeOrder,
): void {
  const byKey: Version[][] = internTable.keyNames.map(() => []);
  const versions = new Map<number, Version>();
  for (const writer of transactions) {
    if (!dependencies.hasCommitted(writer.id)) continue;
    for (const step of writer.steps) {
      if (step.type !== 'write' || internTable.isFinalWrite[step.element] !== true) continue;
      const version = { element: step.element, writer, readers: [] };
      versions.set(step.element, version);
      byKey[step.key]?.push(version);
    }
  }
  const wrPredecessors = transactions.map((reader) => {
    const writers = new Set<Transaction>();
    for (const step of reader.steps) {
      const version = step.type === 'read' && step.element !== INITIAL_ELEMENT ? versions.get(step.element) : undefined;
      if (version === undefined || version.writer === reader) continue;
      if (version.readers.at(-1) !== reader) version.readers.push(reader);
      writers.add(version.writer);
    }
    return writers;
  });
  const addOrder = ({ readers, element }: Version, later: Version): void => {
    dependencies.addOverwriteEdges(readers, element, later.element, LABELS.rw);
  };
  const addTimeOrder = ({ readers, element }: Version, later: Version): void => {
    dependencies.addOverwriteEdges(readers, element, later.element, TEMPORAL_RW);
  };
  const addReadOrder = (version: Version, later: Version): void => {
    addTimeOrder(version, later);
    // Real-time edges already connect writers that do not overlap.
    if (
      getStartTime(version) < later.writer.operation.completedAt &&
      getStartTime(later) < version.writer.operation.completedAt
    )
      dependencies.addWriteWrite(version.element, later.element, TEMPORAL_WW);
  };
  for (const keyVersions of byKey) {
    if (keyVersions.length < 2) continue;
    addCausalOrder(keyVersions, wrPredecessors, addOrder);
    if (timeOrder === 'process') addOrderByProcess(keyVersions, addTimeOrder);
    if (timeOrder === 'realtime') addOrderByRealTime(keyVersions, addTimeOrder, addReadOrder);
  }
}

type AddOrder = (version: Version, later: Version) => void;

/**
 * Orders versions by causality. From each writer, follows wr edges backwards to the nearest earlier writers of the same
 * key.
 */
function addCausalOrder(
  keyVersions: readonly Version[],
  wrPredecessors: readonly ReadonlySet<Transaction>[],
  addOrder: AddOrder,
): void {
  const versionByWriter = new Map(keyVersions.map((version) => [version.writer, version]));
  for (const later of keyVersions) {
    const ancestors = new Set([later.writer]);
    for (const transaction of ancestors) {
      const version = versionByWriter.get(transaction);
      if (version !== undefined && version !== later) {
        addOrder(version, later);
        continue;
      }
      for (const source of wrPredecessors[transaction.id] ?? [])
        if (ancestors.size < MAX_ANCESTORS) ancestors.add(source);
    }
  }
}

function addOrderByProcess(keyVersions: readonly Version[], addOrder: AddOrder): void {
  const lastVersionByProcess = new Map<number, Version>();
  for (const version of keyVersions) {
    const { process } = version.writer.operation;
    const previous = lastVersionByProcess.get(process);
    if (previous?.writer.outcome === 'ok') addOrder(previous, version);
    lastVersionByProcess.set(process, version);
  }
}

/**
 * Orders versions by real time. `keyVersions` must be in invocation order. Each version is linked only to its nearest
 * successors; the real-time edges imply the rest.
 */
function addOrderByRealTime(keyVersions: readonly Version[], addOrder: AddOrder, addReadOrder: AddOrder): void {
  const completedVersions = keyVersions.filter(({ writer }) => writer.outcome === 'ok');
  completedVersions.sort((a, b) => a.writer.operation.completedAt - b.writer.operation.completedAt);
  let next = 0;
  for (const version of completedVersions) {
    const { completedAt } = version.writer.operation;
    while (next < keyVersions.length && getStartTime(keyVersions[next]) <= completedAt) next++;
    let earliestEnd = Number.POSITIVE_INFINITY;
    for (let index = next; index < keyVersions.length && getStartTime(keyVersions[index]) <= earliestEnd; index++) {
      const later = keyVersions[index] as Version;
      earliestEnd = Math.min(earliestEnd, later.writer.operation.completedAt);
      addOrder(version, later);
    }
  }
  for (const later of keyVersions) {
    const lastReadStart = Math.max(...later.readers.slice(-1).map(({ operation }) => operation.invokedAt));
    // Walk back through the writers that completed before `lastReadStart`. Stop at a writer that ended before an
    // already visited writer began, because the remaining edges follow by transitivity.
    let latestStart = Number.NEGATIVE_INFINITY;
    for (let index = countEndedBefore(completedVersions, lastReadStart) - 1; index >= 0; index--) {
      const version = completedVersions[index] as Version;
      if (version.writer.operation.completedAt < latestStart) break;
      latestStart = Math.max(latestStart, version.writer.operation.invokedAt);
      if (version !== later) addReadOrder(version, later);
    }
  }
}

function getStartTime(version: Version | undefined): number {
  return version?.writer.operation.invokedAt ?? Number.POSITIVE_INFINITY;
}

/**
 * Returns how many of the versions were completed before `time`. `completedVersions` must be in order of completion.
 */
function countEndedBefore(completedVersions: readonly Version[], time: number): number {
  let [low, high] = [0, completedVersions.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((completedVersions[middle] as Version).writer.operation.completedAt < time) low = middle + 1;
    else high = middle;
  }
  return low;
}
