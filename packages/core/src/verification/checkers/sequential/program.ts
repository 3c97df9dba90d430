import { defined } from '../../../base/assert.ts';
import { checkRegisterOperation, type RecordedOperation, toMapKey } from '../recorded.ts';

/** One operation. Keys and key-value pairs are interned as numbers. */
export interface Step {
  readonly operation: RecordedOperation;
  readonly key: number;
  /** The pair that the operation observes, or null for a write. */
  readonly observedPair: number | null;
  /** The pair that the operation writes, or null for a read. */
  readonly writtenPair: number | null;
}

/**
 * An operation of unknown outcome. It may never have happened. If it did, it happened once, after its process's earlier
 * operations.
 */
export interface OptionalStep {
  readonly step: Step;
  readonly process: number;
  /** The number of operations of the same process that precede this step. */
  readonly predecessorCount: number;
}

/** A history split into each process's program order, as input for the sequential search. */
export class Program {
  readonly stepsByProcess: Step[][] = [];
  readonly optionalSteps: OptionalStep[] = [];
  /** For each key, the id of the pair that holds its initial value (null). */
  readonly initialPairs: number[] = [];
  /** For each key-value pair, the number of successful operations that observe it. */
  readonly observerCounts: number[] = [];
  /** For each key-value pair, the number of operations that write it, including optional ones. */
  readonly writerCounts: number[] = [];
  readonly valuesByPair: unknown[] = [];
  /** Reads and cas operations that saw a value that no operation wrote. */
  readonly thinAirSteps: Step[];
  readonly #keyIds = new Map<string, number>();
  readonly #pairIdsByKey: Map<unknown, number>[] = [];
  readonly #processIds = new Map<number, number>();

  constructor(operations: readonly RecordedOperation[]) {
    for (const operation of operations) this.#add(operation);
    this.#dropUnobservable();
    for (const { step } of this.optionalSteps) this.#increment(this.writerCounts, step.writtenPair);
    const steps = this.stepsByProcess.flat();
    for (const step of steps) {
      this.#increment(this.writerCounts, step.writtenPair);
      this.#increment(this.observerCounts, step.observedPair);
    }
    this.thinAirSteps = steps.filter(({ key, observedPair }) => {
      return (
        observedPair !== null && observedPair !== this.initialPairs[key] && (this.writerCounts[observedPair] ?? 0) === 0
      );
    });
  }

  #add(operation: RecordedOperation): void {
    const { f, key: name, value, process, outcome } = operation;
    checkRegisterOperation(operation);
    if (outcome === 'fail' || (outcome === 'info' && f === 'read')) return;
    const key = this.#internKey(name);
    const [oldValue, newValue] = f === 'cas' ? (value as [unknown, unknown]) : [value, value];
    const observedPair = f === 'write' ? null : this.#internPair(key, oldValue);
    const writtenPair = f === 'read' ? null : this.#internPair(key, newValue);
    const index = this.#internProcess(process);
    const steps = defined(this.stepsByProcess[index], 'the process is known');
    const step = { operation, key, observedPair, writtenPair };
    if (outcome === 'ok') steps.push(step);
    else this.optionalSteps.push({ step, process: index, predecessorCount: steps.length });
  }

  /** Removes optional steps whose value nobody read, because they cannot help to explain the history. */
  #dropUnobservable(): void {
    for (let previousCount = -1; previousCount !== this.optionalSteps.length;) {
      previousCount = this.optionalSteps.length;
      const observedPairs = new Set(
        [...this.stepsByProcess.flat(), ...this.optionalSteps.map(({ step }) => step)].map(
          ({ observedPair }) => observedPair,
        ),
      );
      const observableSteps = this.optionalSteps.filter(({ step }) => observedPairs.has(step.writtenPair));
      this.optionalSteps.splice(0, previousCount, ...observableSteps);
    }
  }

  #internKey(name: string): number {
    const existingId = this.#keyIds.get(name);
    if (existingId !== undefined) return existingId;
    const key = this.initialPairs.length;
    this.#keyIds.set(name, key);
    this.#pairIdsByKey.push(new Map());
    this.initialPairs.push(this.#internPair(key, null));
    return key;
  }

  #internPair(key: number, value: unknown): number {
    const pairIds = defined(this.#pairIdsByKey[key], 'the key is known');
    const identity = toMapKey(value);
    const existingId = pairIds.get(identity);
    if (existingId !== undefined) return existingId;
    pairIds.set(identity, this.valuesByPair.length);
    this.valuesByPair.push(value);
    this.observerCounts.push(0);
    this.writerCounts.push(0);
    return this.valuesByPair.length - 1;
  }

  #internProcess(process: number): number {
    const existingId = this.#processIds.get(process);
    if (existingId !== undefined) return existingId;
    this.#processIds.set(process, this.stepsByProcess.length);
    this.stepsByProcess.push([]);
    return this.stepsByProcess.length - 1;
  }

  #increment(counts: number[], pair: number | null): void {
    if (pair !== null) counts[pair] = (counts[pair] ?? 0) + 1;
  }
}
