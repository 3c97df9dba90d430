import { findComponents } from '../graph/components.ts';
import { CycleSearch } from '../graph/cycles.ts';
import { type Digraph, DigraphBuilder, type Edge } from '../graph/digraph.ts';
import { describeOperation, formatValue, getWrittenValue, quoteKey, toMapKey } from '../recorded.ts';
import {
  GUARANTEES,
  type SessionGuarantee,
  type SessionPair,
  type SessionViolation,
  type VersionedOperation,
} from './model.ts';

/**
 * Edge labels. An edge from `a` to `b` means that value `a` is not newer than value `b`. Edges labelled `given` follow
 * from the history alone, regardless of which guarantees are checked.
 */
const LABELS: Readonly<Record<SessionGuarantee | 'given', number>> = {
  'read-your-writes': 1,
  'monotonic-reads': 2,
  'monotonic-writes': 4,
  'writes-follow-reads': 8,
  given: 16,
};
const MAX_VISITS = 2_000_000;
const INITIAL_VALUE_ID = 0;

/**
 * The state of one client session. Each `value` is a value's node ID, and each `operation` is a position in the list of
 * operations. A junction is a helper node that is ordered after a set of values, so that one edge from the junction
 * replaces an edge from each of those values.
 */
interface Session {
  /** The value that the session read last, and the operation that read it. */
  lastRead: { value: number; operation: number } | null;
  /** The session's successful writes. `earlierWritesJunction` comes after all values that the session wrote earlier. */
  readonly writes: { value: number; operation: number; earlierWritesJunction: number }[];
  /** A junction that comes after all values that the session read, or -1. */
  readsJunction: number;
}

/**
 * Checks the session guarantees for a key that has unique values but no version numbers. Each guarantee implies an
 * order between some of the values, and a cycle in that order is a violation. The check is exact: if there is no cycle,
 * some version order satisfies all guarantees.
 */
export class ValueOrder {
  readonly #key: string;
  readonly #operations: readonly VersionedOperation[];
  readonly #guarantees: ReadonlySet<SessionGuarantee>;
  readonly #builder: DigraphBuilder;
  readonly #valueIds = new Map<unknown, number>();
  readonly #valuesById: unknown[] = [null];
  readonly #violations: SessionViolation[] = [];

  constructor(key: string, operations: readonly VersionedOperation[], guarantees: ReadonlySet<SessionGuarantee>) {
    this.#key = key;
    this.#operations = operations;
    this.#guarantees = guarantees;
    this.#valueIds.set(null, INITIAL_VALUE_ID);
    for (const operation of operations) {
      if (operation.outcome === 'fail' || operation.f === 'read') continue;
      this.#valueIds.set(toMapKey(getWrittenValue(operation)), this.#valuesById.length);
      this.#valuesById.push(getWrittenValue(operation));
    }
    this.#builder = new DigraphBuilder(this.#valuesById.length);
  }

  check(): SessionViolation[] {
    const sessions = new Map<number, Session>();
    const ownWrites = new Map<number, Map<number, number>>();
    for (const [position, operation] of this.#operations.entries()) {
      const { process, f, outcome } = operation;
      if (f === 'read' || outcome === 'fail') continue;
      const processWrites = ownWrites.get(process) ?? new Map<number, number>();
      ownWrites.set(process, processWrites.set(this.#valueId(getWrittenValue(operation)), position));
    }
    for (const [position, operation] of this.#operations.entries()) {
      const { f, outcome, process, value } = operation;
      if (outcome === 'fail' || (outcome === 'info' && f === 'read')) continue;
      const session = sessions.get(process) ?? { lastRead: null, writes: [], readsJunction: -1 };
      sessions.set(process, session);
      if (f === 'read') {
        this.#addRead(session, this.#valueId(value), position, ownWrites.get(process)?.get(this.#valueId(value)) ?? -1);
        continue;
      }
      const writtenId = this.#valueId(getWrittenValue(operation));
      this.#builder.addEdge(INITIAL_VALUE_ID, writtenId, LABELS.given, -1, position);
      if (f === 'cas') {
        const expectedId = this.#valueId((value as unknown[])[0]);
        if (outcome === 'ok')
          this.#addRead(session, expectedId, position, ownWrites.get(process)?.get(expectedId) ?? -1);
        this.#builder.addEdge(expectedId, writtenId, LABELS.given, position, position);
      }
      this.#addWrite(session, writtenId, position, outcome === 'ok');
    }
    this.#findCycles(this.#builder.build());
    return this.#violations;
  }

  #valueId(value: unknown): number {
    const id = this.#valueIds.get(toMapKey(value));
    return id ?? INITIAL_VALUE_ID;
  }

  /** Returns an operation that observed a value which no other operation wrote, or null. Call this before `check`. */
  findThinAirRead(): VersionedOperation | null {
    const found = this.#operations.find((operation) => {
      const { f, outcome, value } = operation;
      if (outcome !== 'ok' || f === 'write') return false;
      const observed = toMapKey(f === 'cas' ? (value as unknown[])[0] : value);
      return !this.#valueIds.has(observed) || (f === 'cas' && observed === toMapKey(getWrittenValue(operation)));
    });
    return found ?? null;
  }

  /** `ownWritePosition` is the position at which the session itself writes the value, or -1. */
  #addRead(session: Session, value: number, position: number, ownWritePosition: number): void {
    const { lastRead, writes } = session;
    if (lastRead !== null) this.#addOrderEdge('monotonic-reads', lastRead.value, value, lastRead.operation, position);
    session.lastRead = { value, operation: position };
    const ownWriteIndex = writes.findIndex((write) => write.value === value);
    for (const write of ownWriteIndex < 0 ? writes.slice(-1) : writes.slice(ownWriteIndex + 1)) {
      this.#addOrderEdge('read-your-writes', write.value, value, write.operation, position);
    }
    this.#addOrderEdge('read-your-writes', writes.at(ownWriteIndex)?.earlierWritesJunction ?? -1, value, -1, position);
    if (ownWritePosition >= position) this.#reportFutureRead(position, ownWritePosition);
    else session.readsJunction = this.#extendJunction('writes-follow-reads', session.readsJunction, value, position);
  }

  #addWrite(session: Session, value: number, position: number, succeeded: boolean): void {
    const last = session.writes.at(-1);
    if (last !== undefined) this.#addOrderEdge('monotonic-writes', last.value, value, last.operation, position);
    this.#addOrderEdge('writes-follow-reads', session.readsJunction, value, -1, position);
    if (!succeeded) return;
    const earlierWritesJunction =
      last === undefined
        ? -1
        : this.#extendJunction('read-your-writes', last.earlierWritesJunction, last.value, last.operation);
    session.writes.push({ value, operation: position, earlierWritesJunction });
  }

  #addOrderEdge(
    guarantee: SessionGuarantee,
    olderNode: number,
    newerNode: number,
    firstPosition: number,
    secondPosition: number,
  ): void {
    if (olderNode < 0 || !this.#guarantees.has(guarantee)) return;
    this.#builder.addEdge(olderNode, newerNode, LABELS[guarantee], firstPosition, secondPosition);
  }

  /** Returns a new junction that comes after both `junction` and `value`. */
  #extendJunction(guarantee: SessionGuarantee, junction: number, value: number, operation: number): number {
    if (!this.#guarantees.has(guarantee)) return -1;
    const next = this.#builder.addJunction();
    if (junction >= 0) this.#builder.addEdge(junction, next, LABELS[guarantee]);
    this.#builder.addEdge(value, next, LABELS[guarantee], operation);
    return next;
  }

  #reportFutureRead(position: number, ownWritePosition: number): void {
    const [first, second] = [this.#operations[position], this.#operations[ownWritePosition]];
    if (first === undefined || second === undefined || !this.#guarantees.has('writes-follow-reads')) return;
    const sentence = `writes-follow-reads is broken at ${quoteKey(this.#key)}: ${describeOperation(first)} came before that process wrote it.`;
    const pair = { guarantee: 'writes-follow-reads', first, second } as const;
    this.#violations.push({ guarantees: ['writes-follow-reads'], key: this.#key, pairs: [pair], sentence });
  }

  #findCycles(graph: Digraph): void {
    const allLabels = GUARANTEES.reduce((mask, guarantee) => mask | LABELS[guarantee], 0) | LABELS.given;
    const allComponents = findComponents(graph, allLabels);
    if (allComponents.cyclicComponents.length === 0) return;
    const search = new CycleSearch(graph, MAX_VISITS);
    const reportedNodes = new Set<number>();
    const searchCycles = (requiredLabels: number, optionalLabels: number, skipsReported: boolean): void => {
      const { componentOf, cyclicComponents } = findComponents(
        graph,
        requiredLabels | optionalLabels,
        allComponents.componentOf,
      );
      for (const component of cyclicComponents) {
        if (skipsReported && component.some((value) => reportedNodes.has(value))) continue;
        const cycle = search.findShortest(
          component,
          componentOf,
          { requiredLabels, otherLabels: requiredLabels | optionalLabels },
          null,
        );
        if (cycle === null) continue;
        for (const { from } of cycle) reportedNodes.add(from);
        this.#violations.push(this.#explain(cycle));
      }
    };
    for (const guarantee of GUARANTEES) searchCycles(LABELS[guarantee], LABELS.given, false);
    searchCycles(allLabels, allLabels, true);
  }

  #explain(cycle: readonly Edge[]): SessionViolation {
    const pairs = cycle.map(({ label, evidence: [first, second] }): SessionPair => {
      const guarantee = GUARANTEES.find((each) => LABELS[each] === label) ?? null;
      return {
        guarantee,
        first: this.#operations[first] ?? null,
        second: this.#operations[second] as VersionedOperation,
      };
    });
    const guarantees = GUARANTEES.filter((guarantee) => pairs.some((pair) => pair.guarantee === guarantee));
    const reasons = cycle.map(({ from, to }, index) => {
      const [older, newer] = [formatValue(this.#valuesById[from]), formatValue(this.#valuesById[to])];
      return `${newer} is newer than ${older}, because ${explainPair(pairs[index] as SessionPair)}`;
    });
    const summary =
      guarantees.length === 1
        ? `${guarantees[0]} is broken`
        : `${guarantees.join(' and ')} cannot ${guarantees.length === 2 ? 'both' : 'all'} hold`;
    const headline = guarantees.length === 0 ? 'the cas operations contradict each other' : summary;
    const sentence = `${headline} at ${quoteKey(this.#key)}: ${reasons.join('; and ')}.`;
    return { guarantees, key: this.#key, pairs, sentence };
  }
}

function explainPair({ guarantee, first, second }: SessionPair): string {
  if (first === null) return 'the initial value precedes every write';
  if (guarantee === null) return `${describeOperation(second)} replaced one with the other`;
  return `${describeOperation(first)} came before ${describeOperation(second)} (${guarantee})`;
}
