import { canonicalJson, clientOf, type Operation } from '../history.ts';
import type { Model } from '../models/model.ts';
import { initialRegisterValue, isRegister } from '../models/registers.ts';

/**
 * Explains why an operation cannot be linearized. `keyOperations` are the operations on the same object, and
 * `initialValue` is that object's initial value.
 */
export function explainViolation(
  operation: Operation,
  keyOperations: readonly Operation[],
  model: Model,
  initialValue: unknown,
): string {
  if (isRegister(model))
    return explainRegisterViolation(operation, keyOperations, canonicalJson(initialRegisterValue(model)));
  const unexpected = describeUnexpectedElement(operation, keyOperations, initialValue);
  return unexpected === null ? explainGenerically(operation) : `${describeWithEvents(operation)}, but ${unexpected}.`;
}

/** A generic explanation that does not refer to other operations. */
export function explainGenerically(operation: Operation): string {
  return `${describeWithEvents(operation)}, but no order of the operations so far explains both this response and the earlier ones.`;
}

const ADVICE = 'use more keys or fewer concurrent clients';

/**
 * Returns the reason for an `unknown` result, or null if the result is conclusive. `limit` describes the state limit
 * that the search reached, or is null if the search ran out of memory.
 */
export function explainUnknownResult(
  undecidedKeys: readonly string[],
  limit: string | null,
  okCount: number,
  minOkCount: number,
): string | null {
  if (undecidedKeys.length > 0) {
    const keys = formatKeys(undecidedKeys);
    if (limit === null) return `${keys}: so many orders are possible that they do not fit into memory; ${ADVICE}`;
    return `${keys}: no answer within ${limit}; raise maxStates, or ${ADVICE}`;
  }
  if (okCount >= minOkCount) return null;
  return `only ${okCount} operations succeeded, but at least ${minOkCount} are required: run for longer`;
}

/**
 * Explains why an earlier violation may exist, or returns null. `uncheckedKeys` are the keys whose check stopped before
 * it reached the reported violation.
 */
export function explainIncompleteSearch(uncheckedKeys: readonly string[]): string | null {
  if (uncheckedKeys.length === 0) return null;
  return `the search of ${formatKeys(uncheckedKeys)} was cut short, so there may be an earlier violation`;
}

function formatKeys(keys: readonly string[]): string {
  return `key ${JSON.stringify(keys[0])}${keys.length > 1 ? ` and ${keys.length - 1} more` : ''}`;
}

function describeWithEvents(operation: Operation): string {
  return `${describeOutcome(operation)} (events ${operation.invokeIndex} to ${operation.completeIndex})`;
}

/** Describes an operation that was reported as failed although its effect was seen. */
export function explainFailedOperation(operation: Operation): string {
  const operationText = `${operation.f}${operation.value === null ? '' : ` of ${canonicalJson(operation.value)}`}`;
  const subject = `Process ${clientOf(operation)} was told at event ${operation.completeIndex} that its ${operationText} had failed`;
  return `${subject}${formatKeySuffix(operation.key)}, but the earlier responses can be explained only if that operation took effect.`;
}

function explainRegisterViolation(
  operation: Operation,
  keyOperations: readonly Operation[],
  initialValue: string,
): string {
  const { key, invokeIndex, completeIndex } = operation;
  const observed = canonicalJson(operation.f === 'cas' ? (operation.value as unknown[])[0] : operation.value);
  const subject = `Process ${clientOf(operation)} ${operation.f === 'cas' ? 'swapped' : 'read'} ${formatValue(observed)}`;
  const observation = `${subject}${formatKeySuffix(key)} (events ${invokeIndex} to ${completeIndex})`;
  const writers = keyOperations.filter(
    (other) => other !== operation && other.f !== 'read' && writtenValue(other) === observed,
  );
  const possibleWriters = writers.filter(
    (other) => other.invokedAt < operation.completedAt && other.outcome !== 'fail',
  );
  if (possibleWriters.length === 0 && observed !== initialValue) {
    const hasFailedWriter = writers.some((other) => other.invokedAt < operation.completedAt);
    return `${observation}, but ${hasFailedWriter ? 'the only operation to write that value had failed' : 'nobody had written that by then'}.`;
  }
  const earlierWrites = keyOperations.filter((other) => other.f !== 'read' && other.completedAt < operation.invokedAt);
  const latestWrite = earlierWrites
    .filter((other) => other.outcome === 'ok')
    .sort((a, b) => b.completedAt - a.completedAt)[0];
  if (latestWrite !== undefined && writtenValue(latestWrite) !== observed) {
    const writeDescription = `process ${clientOf(latestWrite)}'s ${latestWrite.f} of ${formatValue(writtenValue(latestWrite))}`;
    const acknowledgementText = `was acknowledged at event ${latestWrite.completeIndex}, before that began`;
    return `${observation}, but ${writeDescription} ${acknowledgementText}, and no order of the operations brings ${formatValue(observed)} back.`;
  }
  return `${observation}, but no order of the operations so far explains both this response and the earlier ones.`;
}

/** Describes an element of the result that no operation could have added, or returns null. */
function describeUnexpectedElement(
  operation: Operation,
  keyOperations: readonly Operation[],
  initialValue: unknown,
): string | null {
  const observedValues =
    operation.f === 'dequeue' ? [operation.value] : Array.isArray(operation.value) ? operation.value : [];
  if (operation.f !== 'dequeue' && operation.f !== 'read') return null;
  const addedValues = new Set(Array.isArray(initialValue) ? initialValue.map(canonicalJson) : []);
  for (const other of keyOperations) {
    if (other.outcome === 'fail' || other.invokedAt > operation.completedAt) continue;
    if (other.f !== 'read' && other.f !== 'dequeue') addedValues.add(canonicalJson(other.value));
  }
  const unexpected = observedValues.find((value) => value !== null && !addedValues.has(canonicalJson(value)));
  return unexpected === undefined ? null : `no operation had put ${canonicalJson(unexpected)} there by then`;
}

function describeOutcome(operation: Operation): string {
  const { f, key, value } = operation;
  const process = clientOf(operation);
  const valueText = value === null ? '' : ` ${canonicalJson(value)}`;
  const keySuffix = formatKeySuffix(key);
  switch (f) {
    case 'read':
      return `Process ${process} read ${formatValue(canonicalJson(value))}${keySuffix}`;
    case 'dequeue':
      return value === null
        ? `Process ${process} found nothing to dequeue${keySuffix}`
        : `Process ${process} dequeued${valueText}${keySuffix}`;
    case 'acquire':
      return `Process ${process} acquired the lock${keySuffix}`;
    case 'release':
      return `Process ${process} released the lock${keySuffix}`;
    default:
      return `Process ${process} was told that its ${f}${valueText === '' ? '' : ` of${valueText}`}${keySuffix} had happened`;
  }
}

function formatKeySuffix(key: string): string {
  return key === '' ? '' : ` at key ${JSON.stringify(key)}`;
}

function writtenValue(operation: Operation): string {
  return canonicalJson(operation.f === 'cas' ? (operation.value as unknown[])[1] : operation.value);
}

function formatValue(value: string): string {
  return value === 'null' ? 'no value' : value;
}
