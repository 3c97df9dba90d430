import { PolderError } from '../../base/error.ts';
import { canonicalJson, clientOf, stringifyCanonical, toJsonValue } from './history.ts';

/**
 * The fields of an operation that the consistency checkers need. The result of `pairOperations` satisfies this type. An
 * operation with the outcome `info` may take effect at any time after its invocation, or never.
 */
export interface RecordedOperation {
  readonly process: number;
  /** The client's name, if the history names its clients. `process` is then an arbitrary unique number. */
  readonly processName?: string;
  /** The operation's name (Jepsen's "function"), such as `read`, `write` or `cas`. */
  readonly f: string;
  readonly key: string;
  /**
   * For a write, the value. For a cas, `[old, new]`. For a successful read, what it returned, or null if the key was
   * absent.
   */
  readonly value: unknown;
  readonly outcome: 'ok' | 'fail' | 'info';
  /** The position of the invocation in the history. */
  readonly invokedAt: number;
  /** The position of the completion, or Infinity if the outcome is `info`. */
  readonly completedAt: number;
}

/** The result of checking a history against a consistency model. */
export interface ConsistencyVerdict<Violation> {
  readonly result: 'valid' | 'invalid' | 'unknown';
  /** Why the result is `unknown`, or null. */
  readonly reason: string | null;
  readonly violations: readonly Violation[];
}

/**
 * Builds a verdict. It is `invalid` if there is any violation, even if parts of the history could not be checked.
 * Without violations, a non-null `reason` yields `unknown`.
 */
export function buildVerdict<Violation>(
  violations: readonly Violation[],
  reason: string | null,
): ConsistencyVerdict<Violation> {
  if (violations.length > 0) return { result: 'invalid', reason: null, violations };
  return { result: reason === null ? 'valid' : 'unknown', reason, violations };
}

/**
 * Converts a value to a `Map` key. Two values get the same key if and only if they are equal as JSON. Primitives, the
 * most common case, are returned unchanged.
 */
export function toMapKey(input: unknown): unknown {
  const value = toJsonValue(input);
  return typeof value === 'object' && value !== null ? `\u0000${stringifyCanonical(value)}` : (value ?? null);
}

/** Formats a value for messages. */
export function formatValue(value: unknown): string {
  return value === null || value === undefined ? 'nothing' : canonicalJson(value);
}

export function quoteKey(key: string): string {
  return JSON.stringify(key);
}

/** Describes an operation, for example: process 1's write of 2 at "x" (event 4). */
export function describeOperation(operation: RecordedOperation): string {
  const { f, key, value, invokedAt } = operation;
  return `process ${clientOf(operation)}'s ${f} of ${formatValue(value)} at ${quoteKey(key)} (event ${invokedAt})`;
}

export function malformedOperation(operation: RecordedOperation, problem: string): PolderError {
  return new PolderError('MalformedHistory', `the operation invoked at event ${operation.invokedAt} ${problem}`);
}

/** Returns the operations in the order of their invocation. */
export function inInvocationOrder(operations: readonly RecordedOperation[]): readonly RecordedOperation[] {
  for (let i = 1; i < operations.length; i++) {
    const [previous, current] = [operations[i - 1], operations[i]];
    if (previous !== undefined && current !== undefined && previous.invokedAt > current.invokedAt) {
      return [...operations].sort((a, b) => a.invokedAt - b.invokedAt);
    }
  }
  return operations;
}

/** Throws `MalformedHistory` unless the operation is a read, a write or a cas. */
export function checkRegisterOperation(operation: RecordedOperation): void {
  const { f, key, value } = operation;
  if (f === 'read' || f === 'write' || (f === 'cas' && Array.isArray(value) && value.length === 2)) return;
  const problem = `has the function ${JSON.stringify(f)} at ${quoteKey(key)}`;
  throw malformedOperation(operation, `${problem}: use read, write or cas with [old, new]`);
}

/** Returns the value that a write or a cas stores. */
export function getWrittenValue({ f, value }: RecordedOperation): unknown {
  return f === 'cas' ? (value as unknown[])[1] : value;
}

/**
 * The checkers require each value to identify a unique write. Returns the reason if this history violates that
 * requirement, or else null.
 */
export function explainIfAmbiguous(operations: readonly RecordedOperation[]): string | null {
  const writers = new Map<string, RecordedOperation>();
  for (const operation of operations) {
    if (operation.outcome === 'fail' || operation.f === 'read') continue;
    const value = getWrittenValue(operation) ?? null;
    if (value === null)
      return `${describeOperation(operation)} looks like the initial value: write a non-null value, even for a delete`;
    const keyAndValue = canonicalJson([operation.key, value]);
    const other = writers.get(keyAndValue);
    if (other !== undefined) {
      const bothWrites = `${describeOperation(other)} and ${describeOperation(operation)}`;
      return `${bothWrites} write the same value: write each value of a key once, so that a read identifies its writer`;
    }
    writers.set(keyAndValue, operation);
  }
  return null;
}

/** Returns why a history proves nothing about its writes, or null if the history is conclusive. */
export function explainIfInconclusive(operations: readonly RecordedOperation[]): string | null {
  const successful = operations.filter(({ outcome }) => outcome === 'ok');
  if (successful.length === 0) return 'no operation succeeded: run for longer';
  if (successful.every(({ f }) => f === 'write'))
    return 'no read succeeded, so nothing shows what the writes did: add reads';
  return null;
}

/** Describes a thin-air read: a read of a value that was never written. */
export function describeThinAirRead(operation: RecordedOperation): string {
  const description = describeOperation(operation);
  return `${description.slice(0, 1).toUpperCase()}${description.slice(1)} saw a value that no operation could have written.`;
}
