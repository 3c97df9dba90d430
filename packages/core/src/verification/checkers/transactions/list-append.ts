import type { Dependencies, Update } from './dependencies.ts';
import {
  acyclicAnomaly,
  describeRead,
  describeTransaction,
  describeWrite,
  formatElement,
  formatKey,
  formatList,
} from './describe.ts';
import type { Findings } from './findings.ts';
import type { Transaction } from './model.ts';
import { INITIAL_ELEMENT, type InternTable, NO_WRITER, type TransactionHistory } from './parse.ts';

interface ListRead {
  readonly transaction: Transaction;
  /** The list without the transaction's own trailing appends: the part that other transactions had committed. */
  readonly elements: readonly number[];
}

interface KeyHistory {
  readonly key: number;
  readonly reads: ListRead[];
  readonly appends: { readonly transaction: Transaction; readonly element: number }[];
}

/**
 * Infers dependencies from append-only lists. A list reveals its own history: a read of [1, 2, 3] proves that 1 was
 * appended before 2, and 2 before 3 (Kingsbury and Alvaro, section 4.2). So the longest read of a key gives the order
 * of its versions. Committed appends that are missing from that read must come later.
 */
export class ListAnalysis {
  readonly #transactions: readonly Transaction[];
  readonly #interned: InternTable;
  readonly #dependencies: Dependencies;
  readonly #findings: Findings;
  readonly #keyHistories: KeyHistory[];

  constructor({ transactions, internTable }: TransactionHistory, dependencies: Dependencies, findings: Findings) {
    this.#transactions = transactions;
    this.#interned = internTable;
    this.#dependencies = dependencies;
    this.#findings = findings;
    this.#keyHistories = internTable.keyNames.map((_, key) => ({ key, reads: [], appends: [] }));
  }

  /** Adds the dependencies, and reports the anomalies that are not cycles. Returns the read-then-write updates. */
  run(allowsDirtyReads: boolean): Update[] {
    const updates: Update[] = [];
    for (const transaction of this.#transactions) this.#indexSteps(transaction, updates);
    for (const keyHistory of this.#keyHistories) {
      this.#checkWriters(keyHistory);
      for (const { transaction, elements } of keyHistory.reads) {
        const lastVisibleElement = elements.findLast((element) => this.#dependencies.mayBeCommitted(element));
        if (lastVisibleElement !== undefined) this.#dependencies.addWriteRead(lastVisibleElement, transaction);
      }
      const order = this.#inferOrder(keyHistory);
      if (order !== null) this.#addVersionOrder(keyHistory, order);
      // If dirty reads are allowed, incompatible orders are tolerated, but they must not hide a write cycle (G0).
      else if (allowsDirtyReads) this.#addWriteOrder(findLongest(keyHistory.reads)?.elements ?? []);
    }
    return updates;
  }

  /** Indexes a transaction's steps (reads and appends) by key, and checks each read against the steps before it. */
  #indexSteps(transaction: Transaction, updates: Update[]): void {
    // For each key: the list that the transaction read last, and its appends since then.
    const localStates = new Map<number, { lastRead: readonly number[] | null; newAppends: number[] }>();
    const ownAppends = new Set<number>();
    for (const step of transaction.steps) {
      const { key } = step;
      const keyHistory = this.#keyHistories[key];
      const state = localStates.get(key);
      if (step.type === 'append') {
        keyHistory?.appends.push({ transaction, element: step.element });
        if (state === undefined) localStates.set(key, { lastRead: null, newAppends: [step.element] });
        else state.newAppends.push(step.element);
        if (state?.lastRead?.every((element) => !ownAppends.has(element)) && state.newAppends.length === 1) {
          updates.push({ transaction, key, version: state.lastRead.at(-1) ?? INITIAL_ELEMENT });
        }
        ownAppends.add(step.element);
      } else if (step.type === 'list') {
        const { elements } = step;
        keyHistory?.reads.push({ transaction, elements: this.#stripOwnAppends(transaction, elements) });
        if (elements.some((element) => this.#interned.writerOf[element] === transaction.id)) {
          this.#checkOwnAppends(transaction, key, elements, ownAppends);
        }
        if (state !== undefined && !matchesOwnSteps(elements, state.lastRead, state.newAppends)) {
          this.#findings.add('internal', () => {
            const readText = describeRead(this.#interned, transaction, key, formatList(this.#interned, elements));
            const expected = formatList(this.#interned, [...(state.lastRead ?? []), ...state.newAppends]);
            const expectedText = state.lastRead === null ? `a list that ends with ${expected}` : expected;
            return acyclicAnomaly(
              [transaction],
              `${readText}, but after its own steps it should have read ${expectedText}.`,
            );
          });
        }
        localStates.set(key, { lastRead: elements, newAppends: [] });
      }
    }
  }

  /** Strips the transaction's own appends, which in a correct history are at the end of the list. */
  #stripOwnAppends({ id }: Transaction, elements: readonly number[]): readonly number[] {
    return elements.slice(0, elements.findLastIndex((element) => this.#interned.writerOf[element] !== id) + 1);
  }

  /** Checks that a transaction does not read its own append before making it, and does not see it twice. */
  #checkOwnAppends(
    transaction: Transaction,
    key: number,
    elements: readonly number[],
    ownAppends: ReadonlySet<number>,
  ): void {
    if (new Set(elements).size < elements.length) this.#reportDuplicate(transaction, key, elements);
    for (const element of elements) {
      if (this.#interned.writerOf[element] !== transaction.id || ownAppends.has(element)) continue;
      this.#findings.add('future-read', () => {
        const readText = describeRead(this.#interned, transaction, key, formatList(this.#interned, elements));
        const elementText = formatElement(this.#interned, element);
        return acyclicAnomaly([transaction], `${readText}, before it appended ${elementText} itself.`);
      });
    }
  }

  /** Finds reads of elements whose writer failed, does not exist or had not finished. */
  #checkWriters({ key, reads }: KeyHistory): void {
    const interned = this.#interned;
    for (const { transaction, elements } of reads) {
      for (const element of elements) {
        const writer = this.#findWriter(element);
        if (writer !== null && writer.outcome !== 'fail') continue;
        const readText = `${describeTransaction(transaction)} read ${formatElement(interned, element)} in ${formatKey(interned, key)}`;
        if (writer === null) {
          this.#findings.add('thin-air-read', () =>
            acyclicAnomaly([transaction], `${readText}, which nobody appended.`),
          );
        } else {
          const sentence = `${readText}, which ${describeTransaction(writer)} appended, but that writer failed.`;
          this.#findings.add('G1a', () => acyclicAnomaly([writer, transaction], sentence));
        }
      }
      const last = elements.at(-1) ?? INITIAL_ELEMENT;
      const writer = this.#findWriter(last);
      if (writer === null || writer === transaction || writer.outcome === 'fail' || interned.isFinalWrite[last])
        continue;
      this.#findings.add('G1b', () => {
        const readText = describeRead(interned, transaction, key, formatList(interned, elements));
        return acyclicAnomaly(
          [writer, transaction],
          `${readText}, an intermediate state: ${describeTransaction(writer)} later appended more to that key.`,
        );
      });
    }
  }

  /** Returns the order of the key's versions, or null if its reads contradict each other. */
  #inferOrder({ key, reads }: KeyHistory): readonly number[] | null {
    const interned = this.#interned;
    const longest = findLongest(reads);
    if (longest === null) return [];
    let isConsistent = true;
    for (const read of reads) {
      const isPrefix = read.elements.every((element, index) => element === longest.elements[index]);
      if (isPrefix && read !== longest) continue;
      if (new Set(read.elements).size < read.elements.length) {
        isConsistent = false;
        this.#reportDuplicate(read.transaction, key, read.elements);
      } else if (!isPrefix) {
        isConsistent = false;
        this.#findings.add('incompatible-order', () => {
          const readTexts = [read, longest].map(({ transaction, elements }) => {
            return describeRead(interned, transaction, key, formatList(interned, elements));
          });
          return acyclicAnomaly(
            [read.transaction, longest.transaction],
            `${readTexts.join(', and ')}: neither is a prefix of the other.`,
          );
        });
      }
    }
    return isConsistent ? longest.elements : null;
  }

  #reportDuplicate(transaction: Transaction, key: number, elements: readonly number[]): void {
    this.#findings.add('duplicate-elements', () => {
      const readText = describeRead(this.#interned, transaction, key, formatList(this.#interned, elements));
      return acyclicAnomaly([transaction], `${readText}: one append took effect twice.`);
    });
  }

  /** Checks a key's version order, and adds the write-write and read-write dependencies that follow from it. */
  #addVersionOrder({ reads, appends }: KeyHistory, order: readonly number[]): void {
    const dependencies = this.#dependencies;
    this.#checkDirtyUpdate(order);
    this.#checkProgramOrder(order);
    const observed = new Set(order);
    const nonAbortedElements = this.#addWriteOrder(order);
    // Committed appends that no read observed. They come after all observed elements.
    const unobservedElements: number[] = [];
    for (const { transaction, element } of appends) {
      if (dependencies.hasCommitted(transaction.id) && !observed.has(element)) unobservedElements.push(element);
    }
    const lastElement = nonAbortedElements.at(-1);
    if (lastElement !== undefined)
      for (const element of unobservedElements) dependencies.addWriteWrite(lastElement, element);
    const readersByLength: Transaction[][] = Array.from({ length: order.length + 1 }, () => []);
    for (const { transaction, elements } of reads) readersByLength[elements.length]?.push(transaction);
    let next: readonly number[] = unobservedElements;
    for (let length = order.length; length >= 0; length--) {
      dependencies.addReadWrite(readersByLength[length] ?? [], order[length - 1] ?? INITIAL_ELEMENT, next);
      const element = order[length - 1] ?? INITIAL_ELEMENT;
      if (dependencies.mayBeCommitted(element)) next = [element];
    }
  }

  /** Adds the write-write dependencies between the elements whose writers did not fail, and returns these elements. */
  #addWriteOrder(order: readonly number[]): readonly number[] {
    const nonAbortedElements = order.filter((element) => this.#dependencies.mayBeCommitted(element));
    for (const [index, element] of nonAbortedElements.entries())
      if (index > 0) this.#dependencies.addWriteWrite(nonAbortedElements[index - 1] ?? INITIAL_ELEMENT, element);
    return nonAbortedElements;
  }

  /** Checks that each transaction's appends to a key appear in program order and without gaps. */
  #checkProgramOrder(order: readonly number[]): void {
    const appendCounts = new Map<number, number>();
    for (const element of order) {
      const writer = this.#findWriter(element);
      if (writer === null) continue;
      const expected = appendCounts.get(writer.id) ?? 0;
      const ordinal = this.#interned.ordinalOf[element] ?? 0;
      appendCounts.set(writer.id, expected + 1);
      if (ordinal === expected) continue;
      const writeText = describeWrite(this.#interned, writer, element, 'appended');
      const sentence = `${writeText} as its append number ${ordinal + 1} to that key, but reads show it as number ${expected + 1}.`;
      this.#findings.add('incompatible-order', () => acyclicAnomaly([writer], sentence));
      return;
    }
  }

  #checkDirtyUpdate(order: readonly number[]): void {
    let abortedElement: number | null = null;
    for (const element of order) {
      const writer = this.#findWriter(element);
      if (writer?.outcome === 'fail') abortedElement ??= element;
      if (abortedElement === null || writer === null || writer.outcome === 'fail') continue;
      const abortedWriter = this.#findWriter(abortedElement);
      if (abortedWriter === null) continue;
      const abortedAppend = describeWrite(this.#interned, abortedWriter, abortedElement, 'appended');
      const laterAppend = describeWrite(this.#interned, writer, element, 'appended');
      this.#findings.add('dirty-update', () =>
        acyclicAnomaly([abortedWriter, writer], `${abortedAppend} and failed, yet ${laterAppend} after it.`),
      );
      return;
    }
  }

  #findWriter(element: number): Transaction | null {
    const writer = this.#interned.writerOf[element] ?? NO_WRITER;
    return writer === NO_WRITER ? null : (this.#transactions[writer] ?? null);
  }
}

function findLongest(reads: readonly ListRead[]): ListRead | null {
  let longest: ListRead | null = null;
  for (const read of reads) if (read.elements.length > (longest?.elements.length ?? -1)) longest = read;
  return longest;
}

/**
 * Whether a read agrees with the transaction's own earlier steps: it must return the result of the previous read, if
 * any, followed by the later appends.
 */
function matchesOwnSteps(
  elements: readonly number[],
  lastRead: readonly number[] | null,
  newAppends: readonly number[],
): boolean {
  const prefixLength = elements.length - newAppends.length;
  if (
    lastRead !== null &&
    (prefixLength !== lastRead.length || !lastRead.every((element, i) => element === elements[i]))
  )
    return false;
  return prefixLength >= 0 && newAppends.every((element, i) => element === elements[prefixLength + i]);
}
