import { addTo } from '../add-to.ts';
import type { Dependencies, Update } from './dependencies.ts';
import {
  acyclicAnomaly,
  describeRead,
  describeTransaction,
  describeWrite,
  formatElement,
  formatKey,
} from './describe.ts';
import type { Findings } from './findings.ts';
import type { Transaction } from './model.ts';
import { INITIAL_ELEMENT, type InternTable, NO_WRITER, type TransactionHistory } from './parse.ts';

interface KeyHistory {
  readonly key: number;
  /** The transactions that read each version. */
  readonly readersByVersion: Map<number, Transaction[]>;
  /**
   * Each transaction's final write to the key, grouped by the version that the transaction had read. Writes without a
   * preceding read are in `blindWrites`.
   */
  readonly writesByReadVersion: Map<number, number[]>;
  readonly blindWrites: number[];
}

/**
 * Infers dependencies from registers. Unlike a list, a register does not reveal its history, so only two rules order
 * its versions:
 * 1. The initial value precedes every write.
 * 2. The version that a transaction read precedes the version that it wrote.
 * Rule 2 holds at the read-committed level (Adya's PL-2) and above. A transaction that broke the rule would both
 * follow and precede the writer of the version it read (G1c).
 * `version-order.ts` infers further constraints from the order of the transactions. With blind writes, anomalies may be
 * missed, but there are no false positives.
 *
 * An *element* is the interned id of a value written to a key. Each version of a register is identified by its element.
 */
export class RegisterAnalysis {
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
    this.#keyHistories = internTable.keyNames.map((_, key) => ({
      key,
      readersByVersion: new Map(),
      writesByReadVersion: new Map(),
      blindWrites: [],
    }));
  }

  /** Adds the dependencies, and reports the anomalies that are not cycles. Returns the read-then-write updates. */
  run(allowsDirtyReads: boolean): Update[] {
    const updates: Update[] = [];
    for (const transaction of this.#transactions) this.#indexSteps(transaction, updates);
    for (const keyHistory of this.#keyHistories) this.#addDependencies(keyHistory, allowsDirtyReads);
    return updates;
  }

  #indexSteps(transaction: Transaction, updates: Update[]): void {
    /**
     * The transaction's view of each key. `replacedVersion` is the version that the transaction read before its first
     * write.
     */
    const localStates = new Map<
      number,
      { expectedRead: number; replacedVersion: number | null; hasWritten: boolean }
    >();
    const ownWrites = new Set<number>();
    for (const step of transaction.steps) {
      const { key } = step;
      const keyHistory = this.#keyHistories[key];
      if (keyHistory === undefined) continue;
      const state = localStates.get(key);
      if (step.type === 'write') {
        ownWrites.add(step.element);
        const replacedVersion =
          state === undefined ? null : state.hasWritten ? state.replacedVersion : state.expectedRead;
        if (state?.hasWritten === false) updates.push({ transaction, key, version: state.expectedRead });
        if (this.#interned.isFinalWrite[step.element]) addWrite(keyHistory, step.element, replacedVersion);
        localStates.set(key, { expectedRead: step.element, replacedVersion, hasWritten: true });
      } else if (step.type === 'read') {
        const { element } = step;
        if (!ownWrites.has(element) && this.#findWriter(element) === transaction)
          this.#reportFutureRead(transaction, key, element);
        else if (state !== undefined && state.expectedRead !== element) {
          this.#findings.add('internal', () => {
            const readText = describeRead(this.#interned, transaction, key, formatElement(this.#interned, element));
            const expectedText = formatElement(this.#interned, state.expectedRead);
            return acyclicAnomaly(
              [transaction],
              `${readText}, but after its own steps it should have read ${expectedText}.`,
            );
          });
        }
        if (state?.expectedRead === element) continue;
        addTo(keyHistory.readersByVersion, element, transaction);
        this.#checkWriter(transaction, key, element);
        localStates.set(key, {
          expectedRead: element,
          replacedVersion: state?.replacedVersion ?? null,
          hasWritten: state?.hasWritten ?? false,
        });
      }
    }
  }

  #reportFutureRead(transaction: Transaction, key: number, element: number): void {
    this.#findings.add('future-read', () => {
      const readText = describeRead(this.#interned, transaction, key, formatElement(this.#interned, element));
      return acyclicAnomaly([transaction], `${readText}, before it wrote that value itself.`);
    });
  }

  #checkWriter(transaction: Transaction, key: number, element: number): void {
    if (element === INITIAL_ELEMENT) return;
    const interned = this.#interned;
    const writer = this.#findWriter(element);
    if (writer === transaction) return;
    const describe = (): string => describeRead(interned, transaction, key, formatElement(interned, element));
    if (writer === null) {
      this.#findings.add('thin-air-read', () => acyclicAnomaly([transaction], `${describe()}, which nobody wrote.`));
    } else if (writer.outcome === 'fail') {
      this.#findings.add('G1a', () =>
        acyclicAnomaly(
          [writer, transaction],
          `${describe()}, which ${describeTransaction(writer)} wrote before it failed.`,
        ),
      );
    } else if (!interned.isFinalWrite[element]) {
      const sentence = `which ${describeTransaction(writer)} wrote and then overwrote before committing`;
      this.#findings.add('G1b', () => acyclicAnomaly([writer, transaction], `${describe()}, ${sentence}.`));
    }
  }

  #addDependencies(
    { key, readersByVersion, writesByReadVersion, blindWrites }: KeyHistory,
    allowsDirtyReads: boolean,
  ): void {
    const dependencies = this.#dependencies;
    const firstVersions: number[] = [];
    const isCommitted = (element: number): boolean => dependencies.hasCommitted(dependencies.getWriter(element));
    for (const element of blindWrites) if (isCommitted(element)) firstVersions.push(element);
    for (const [version, elements] of writesByReadVersion) {
      if (!dependencies.mayBeCommitted(version)) {
        for (const element of elements) if (isCommitted(element)) firstVersions.push(element);
        this.#checkDirtyUpdate(key, version, elements);
        continue;
      }
      // Under read uncommitted, the version that a transaction reads may be installed after the version that it writes.
      for (const element of elements)
        if (isCommitted(element) && !allowsDirtyReads) dependencies.addWriteWrite(version, element);
      dependencies.addReadWrite(readersByVersion.get(version) ?? [], version, elements.filter(isCommitted));
    }
    dependencies.addReadWrite(readersByVersion.get(INITIAL_ELEMENT) ?? [], INITIAL_ELEMENT, firstVersions);
    for (const [version, transactions] of readersByVersion) {
      if (!dependencies.mayBeCommitted(version)) continue;
      for (const transaction of transactions) dependencies.addWriteRead(version, transaction);
    }
  }

  #checkDirtyUpdate(key: number, version: number, elements: readonly number[]): void {
    const abortedWriter = this.#findWriter(version);
    if (abortedWriter === null) return;
    for (const element of elements) {
      const writer = this.#findWriter(element);
      if (writer === null || writer.outcome === 'fail') continue;
      this.#findings.add('dirty-update', () => {
        const abortedWrite = describeWrite(this.#interned, abortedWriter, version);
        const overwrite = `${describeTransaction(writer)} read that value at ${formatKey(this.#interned, key)} and replaced it`;
        return acyclicAnomaly([abortedWriter, writer], `${abortedWrite} and failed, yet ${overwrite}.`);
      });
    }
  }

  #findWriter(element: number): Transaction | null {
    const writer = this.#interned.writerOf[element] ?? NO_WRITER;
    return writer === NO_WRITER ? null : (this.#transactions[writer] ?? null);
  }
}

function addWrite(
  { blindWrites, writesByReadVersion }: KeyHistory,
  element: number,
  replacedVersion: number | null,
): void {
  if (replacedVersion === null) blindWrites.push(element);
  else addTo(writesByReadVersion, replacedVersion, element);
}
