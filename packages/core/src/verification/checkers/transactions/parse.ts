import { canonicalJson } from '../history.ts';
import { malformedOperation, type RecordedOperation, toMapKey } from '../recorded.ts';
import type { Step, Transaction } from './model.ts';

/** The writer ID of a value that no transaction wrote. */
export const NO_WRITER = -1;
/** The element id that stands for a key's value before the first write. */
export const INITIAL_ELEMENT = -1;

/** Assigns integer ids to keys and to the values written to them. A value written to a key is called an *element*. */
export class InternTable {
  readonly keyNames: string[] = [];
  /** The key of each element. This array and the next four are indexed by element id. */
  readonly keyOf: number[] = [];
  readonly valueOf: unknown[] = [];
  readonly writerOf: number[] = [];
  /** The element's index among its transaction's writes to the same key. */
  readonly ordinalOf: number[] = [];
  /** Whether the element is its transaction's last write to the key. */
  readonly isFinalWrite: boolean[] = [];
  /**
   * The first element that was written twice, or INITIAL_ELEMENT if there is none. A duplicate makes dependency
   * inference impossible.
   */
  duplicateElement: number = INITIAL_ELEMENT;
  readonly #keyIds = new Map<unknown, number>();
  readonly #elementIds: Map<unknown, number>[] = [];

  internKey(name: unknown): number {
    const identity = toMapKey(name);
    const existingId = this.#keyIds.get(identity);
    if (existingId !== undefined) return existingId;
    const key = this.keyNames.length;
    this.#keyIds.set(identity, key);
    this.keyNames.push(canonicalJson(name));
    this.#elementIds.push(new Map());
    return key;
  }

  internElement(key: number, value: unknown): number {
    const elements = this.#elementIds[key];
    const identity = toMapKey(value);
    const existingId = elements?.get(identity);
    if (existingId !== undefined) return existingId;
    const element = this.valueOf.length;
    elements?.set(identity, element);
    this.keyOf.push(key);
    this.valueOf.push(value);
    this.writerOf.push(NO_WRITER);
    this.ordinalOf.push(0);
    this.isFinalWrite.push(false);
    return element;
  }

  recordWrite(key: number, value: unknown, transaction: number): number {
    const element = this.internElement(key, value);
    if (this.writerOf[element] !== NO_WRITER && this.duplicateElement === INITIAL_ELEMENT)
      this.duplicateElement = element;
    this.writerOf[element] = transaction;
    return element;
  }
}

export interface TransactionHistory {
  readonly type: 'list-append' | 'register';
  readonly transactions: readonly Transaction[];
  readonly internTable: InternTable;
}

/**
 * Parses the operations whose `f` is `txn`. Their value is a list of steps, in one of two forms:
 * - for lists: `['append', key, value]` and `['r', key, list or null]`;
 * - for registers: `['w', key, value]` and `['r', key, value or null]`.
 * Throws `MalformedHistory` for anything else.
 */
export function parseTransactions(operations: readonly RecordedOperation[]): TransactionHistory {
  const internTable = new InternTable();
  const txnOperations = operations.filter((operation) => operation.f === 'txn');
  const type = inferType(txnOperations);
  const writeType = type === 'list-append' ? 'append' : 'write';
  const steps = txnOperations.map((operation, id) => {
    const txnSteps: Step[] = [];
    const lastElementByKey = new Map<number, number>();
    for (const [f, name, value] of parseMicroOperations(operation)) {
      const key = internTable.internKey(name);
      if (f === 'r') {
        if (operation.outcome === 'ok') txnSteps.push(parseRead(operation, type, key, value, internTable));
        continue;
      }
      const element = internTable.recordWrite(key, value, id);
      const previousElement = lastElementByKey.get(key);
      internTable.ordinalOf[element] =
        previousElement === undefined ? 0 : (internTable.ordinalOf[previousElement] ?? 0) + 1;
      lastElementByKey.set(key, element);
      txnSteps.push({ type: writeType, key, element });
    }
    for (const element of lastElementByKey.values()) internTable.isFinalWrite[element] = true;
    return txnSteps;
  });
  const transactions = txnOperations.map((operation, id): Transaction => {
    return { id, operation, outcome: operation.outcome, steps: steps[id] ?? [] };
  });
  return { type, transactions, internTable };
}

/** A transaction step as the history records it: function, key and value. Jepsen calls this a micro-operation. */
type MicroOperation = readonly ['append' | 'w' | 'r', unknown, unknown];
/**
 * Accepted names of each micro-operation, including Knossos's `:read` and `:write`. The leading colon of an EDN keyword
 * is stripped before the lookup.
 */
const FUNCTION_ALIASES: ReadonlyMap<unknown, MicroOperation[0]> = new Map([
  ['append', 'append'],
  ['w', 'w'],
  ['write', 'w'],
  ['r', 'r'],
  ['read', 'r'],
]);

/** Whether the value is a non-empty list of transaction steps. */
export function isStepList(value: unknown): boolean {
  return Array.isArray(value) && value.length > 0 && value.every((each) => parseStep(each) !== null);
}

/** Parses one step of a transaction, or returns null if the value is not one. */
function parseStep(value: unknown): MicroOperation | null {
  const [functionName, key, argument] = Array.isArray(value) ? (value as unknown[]) : [];
  const f = FUNCTION_ALIASES.get(typeof functionName === 'string' ? functionName.replace(/^:/, '') : functionName);
  return f === undefined ? null : [f, key, argument];
}

function parseMicroOperations(operation: RecordedOperation): readonly MicroOperation[] {
  const { value } = operation;
  if (!Array.isArray(value)) {
    throw malformedOperation(
      operation,
      'is a txn without a list of steps, such as [["append", key, value], ["r", key, null]]',
    );
  }
  return (value as unknown[]).map((rawStep): MicroOperation => {
    const step = parseStep(rawStep);
    if (step !== null) return step;
    const advice = 'expected ["append", key, value], ["w", key, value] or ["r", key, value]';
    throw malformedOperation(operation, `has the step ${canonicalJson(rawStep)} in its txn: ${advice}`);
  });
}

/** Infers the history's type from its writes, or from its reads if there are no writes. */
function inferType(operations: readonly RecordedOperation[]): TransactionHistory['type'] {
  let type: TransactionHistory['type'] | null = null;
  let readsLists = false;
  for (const operation of operations) {
    for (const [f, , value] of parseMicroOperations(operation)) {
      if (f === 'r') {
        readsLists ||= Array.isArray(value);
        continue;
      }
      const impliedType = f === 'append' ? 'list-append' : 'register';
      if (type !== null && type !== impliedType) {
        throw malformedOperation(operation, 'mixes append with w: check lists and registers in separate histories');
      }
      type = impliedType;
    }
  }
  return type ?? (readsLists ? 'list-append' : 'register');
}

function parseRead(
  operation: RecordedOperation,
  type: TransactionHistory['type'],
  key: number,
  value: unknown,
  internTable: InternTable,
): Step {
  const isAbsent = value === null || value === undefined;
  if (type === 'register')
    return { type: 'read', key, element: isAbsent ? INITIAL_ELEMENT : internTable.internElement(key, value) };
  if (isAbsent) return { type: 'list', key, elements: [] };
  if (Array.isArray(value))
    return { type: 'list', key, elements: value.map((each) => internTable.internElement(key, each)) };
  throw malformedOperation(operation, `reads ${canonicalJson(value)} where a list or null was expected`);
}
