import { DigraphBuilder } from '../graph/digraph.ts';
import type { DependencyType, Transaction } from './model.ts';
import { INITIAL_ELEMENT, type InternTable, NO_WRITER } from './parse.ts';

export const LABELS: Readonly<Record<DependencyType, number>> = { ww: 1, wr: 2, rw: 4, process: 8, realtime: 16 };

/** Labels of rw and ww dependencies that hold only because the model requires process or real-time order. */
export const TEMPORAL_RW = 32;
export const TEMPORAL_WW = 64;

/**
 * Limits the quadratic number of edges when many transactions read and then overwrite the same version. Each such pair
 * of transactions is a lost update.
 */
const MAX_CONFLICTING_UPDATERS = 8;

/** A transaction that read a version of a key and then wrote the key. */
export interface Update {
  readonly transaction: Transaction;
  readonly key: number;
  /** The ID of the value that was read (for a list, of its last element), or `INITIAL_ELEMENT`. */
  readonly version: number;
}

/**
 * The graph of direct dependencies between transactions (Adya, section 3.1.3). It has three kinds of edges:
 * - ww: from the writer of a version to the writer of the next version;
 * - wr: from the writer of a version to its reader;
 * - rw: from the reader of a version to the writer of the next version.
 * An *element* is the ID of a written value. Each edge stores the two elements involved, so that reports can explain
 * the edge.
 */
export class Dependencies {
  readonly builder: DigraphBuilder;
  readonly #internTable: InternTable;
  readonly #transactions: readonly Transaction[];
  readonly #isCommitted: Uint8Array;

  constructor(transactions: readonly Transaction[], internTable: InternTable) {
    this.builder = new DigraphBuilder(transactions.length);
    this.#internTable = internTable;
    this.#transactions = transactions;
    this.#isCommitted = new Uint8Array(transactions.length);
    for (const { id, outcome, steps } of transactions) {
      if (outcome !== 'ok') continue;
      this.#isCommitted[id] = 1;
      for (const step of steps) {
        if (step.type === 'list') for (const element of step.elements) this.#markObserved(element);
        if (step.type === 'read') this.#markObserved(step.element);
      }
    }
  }

  /**
   * Whether the transaction certainly took effect: it succeeded, or its outcome is unknown but one of its writes was
   * read.
   */
  hasCommitted(transaction: number): boolean {
    return this.#isCommitted[transaction] === 1;
  }

  #markObserved(element: number): void {
    const writer = this.getWriter(element);
    if (writer !== NO_WRITER && this.#transactions[writer]?.outcome === 'info') this.#isCommitted[writer] = 1;
  }

  /** Whether the element's writer may have committed. */
  mayBeCommitted(element: number): boolean {
    const writer = this.getWriter(element);
    return writer !== NO_WRITER && this.#transactions[writer]?.outcome !== 'fail';
  }

  getWriter(element: number): number {
    return this.#internTable.writerOf[element] ?? NO_WRITER;
  }

  addWriteWrite(version: number, nextVersion: number, label = LABELS.ww): void {
    this.builder.addEdge(this.getWriter(version), this.getWriter(nextVersion), label, version, nextVersion);
  }

  addWriteRead(element: number, reader: Transaction): void {
    this.builder.addEdge(this.getWriter(element), reader.id, LABELS.wr, element, INITIAL_ELEMENT);
  }

  /** Adds an edge from each reader of `version` to the writer of `nextVersion`. */
  addOverwriteEdges(readers: readonly Transaction[], version: number, nextVersion: number, label: number): void {
    for (const reader of readers)
      this.builder.addEdge(reader.id, this.getWriter(nextVersion), label, version, nextVersion);
  }

  /** Adds rw edges from each reader of `version` to the writers of all `laterElements`. */
  addReadWrite(readers: readonly Transaction[], version: number, laterElements: readonly number[]): void {
    if (readers.length === 0 || laterElements.length === 0) return;
    const writers = new Set(laterElements.map((element) => this.getWriter(element)));
    const nonWritingReaders: Transaction[] = [];
    let updaterCount = 0;
    for (const reader of readers) {
      if (laterElements.length > 1 && !writers.has(reader.id)) nonWritingReaders.push(reader);
      else if (laterElements.length === 1 || updaterCount++ < MAX_CONFLICTING_UPDATERS) {
        for (const element of laterElements) {
          this.builder.addEdge(reader.id, this.getWriter(element), LABELS.rw, version, element);
        }
      }
    }
    if (nonWritingReaders.length === 0) return;
    // Routing the edges through one auxiliary node needs readers + writers edges, instead of readers × writers.
    const junction = this.builder.addJunction();
    for (const reader of nonWritingReaders)
      this.builder.addEdge(reader.id, junction, LABELS.rw, version, INITIAL_ELEMENT);
    for (const element of laterElements) {
      this.builder.addEdge(junction, this.getWriter(element), LABELS.rw, version, element);
    }
  }
}
