/** Validators for the checkers' arguments. A verdict based on misinterpreted arguments would be worse than an error. */
import {
  ANYTHING,
  checkArgument,
  createValidator,
  FUNCTION,
  ITERABLE,
  invalidArgument,
  objectWith,
  type Validator,
} from '../../base/argument-checks.ts';
import { PolderError } from '../../base/error.ts';

export const POSITIVE = createValidator((value) => typeof value === 'number' && value >= 1, 'a number >= 1');
export const ARRAY = createValidator(Array.isArray, 'an array');

const CUSTOM_MODEL = objectWith(
  'the name of a model, or a Model',
  'functions',
  'initial',
  'step',
  'identity',
  'complaint',
);
export const MODEL: Validator = (value, name) => (typeof value === 'string' ? null : CUSTOM_MODEL(value, name));

/** The options that both linearizability checkers have. */
export const SEARCH_OPTIONS = {
  firstValue: ANYTHING,
  firstValues: ITERABLE,
  maxStates: POSITIVE,
  minimumOk: POSITIVE,
  where: FUNCTION,
};

/**
 * Checks only that the events are objects. `checkEvent` validates their fields, and reports errors with line numbers.
 */
export function checkEvents(events: unknown, usage: string): void {
  const fullUsage = `${usage}, with the events from readHistory(text)`;
  checkArgument(ARRAY, events, 'events', fullUsage);
  const invalidIndex = (events as unknown[]).findIndex((each) => typeof each !== 'object' || each === null);
  if (invalidIndex >= 0)
    throw new PolderError(
      'MalformedHistory',
      `the event at position ${invalidIndex} is not an object. Usage: ${fullUsage}`,
    );
}

export function checkOperations(operations: unknown, usage: string): void {
  const fullUsage = `${usage}, with the operations from pairOperations(events)`;
  checkArgument(ARRAY, operations, 'operations', fullUsage);
  const invalidIndex = (operations as unknown[]).findIndex((each) => !isOperation(each));
  if (invalidIndex < 0) return;
  throw invalidArgument(
    `operations[${invalidIndex}] must have a process, an f and the outcome ok, fail or info`,
    fullUsage,
  );
}

function isOperation(value: unknown): boolean {
  const { process, f, outcome } = (value ?? {}) as Readonly<Record<string, unknown>>;
  return (
    process !== undefined && typeof f === 'string' && (outcome === 'ok' || outcome === 'fail' || outcome === 'info')
  );
}

export const TEXT_OR_BYTES = createValidator(
  (value) => typeof value === 'string' || ArrayBuffer.isView(value),
  'a string or a Uint8Array',
);

export function checkHistoryDrawing(drawing: unknown, name: string): void {
  const usage = `${name}({ operations, violation })`;
  checkArgument(objectWith('an object with operations', 'operations'), drawing, 'drawing', usage);
  checkOperations((drawing as { readonly operations: unknown }).operations, usage);
}

export const WIDTH = createValidator((value) => typeof value === 'number' && value >= 40, 'at least 40 columns');
