/** Validators for the arguments of the checkers. A verdict on misread arguments would be worse than none. */
import {
  ANYTHING,
  checkArgument,
  FUNCTION,
  ITERABLE,
  invalidArgument,
  type Kind,
  kind,
  objectWith,
} from '../../base/argument-checks.ts';
import { PolderError } from '../../base/error.ts';

export const POSITIVE = kind((value) => typeof value === 'number' && value >= 1, 'a number from 1');
export const ARRAY = kind(Array.isArray, 'an array');

const OWN_MODEL = objectWith(
  'the name of a model, or a Model',
  'functions',
  'initial',
  'step',
  'identity',
  'complaint',
);
export const MODEL: Kind = (value, name) => (typeof value === 'string' ? null : OWN_MODEL(value, name));

/** The options that both linearizability checkers have. */
export const SEARCH_OPTIONS = {
  firstValue: ANYTHING,
  firstValues: ITERABLE,
  maxStates: POSITIVE,
  minimumOk: POSITIVE,
  where: FUNCTION,
};

/** Checks only that the events are objects. `checkEvent` checks their fields, and names their lines. */
export function checkEvents(events: unknown, usage: string): void {
  const full = `${usage}, with the events of readHistory(text)`;
  checkArgument(ARRAY, events, 'events', full);
  const wrong = (events as unknown[]).findIndex((each) => typeof each !== 'object' || each === null);
  if (wrong >= 0)
    throw new PolderError('MalformedHistory', `the event at position ${wrong} is not an object. Usage: ${full}`);
}

export function checkOperations(operations: unknown, usage: string): void {
  const full = `${usage}, with the operations of pairOperations(events)`;
  checkArgument(ARRAY, operations, 'operations', full);
  const wrong = (operations as unknown[]).findIndex((each) => !isOperation(each));
  if (wrong < 0) return;
  throw invalidArgument(`operations[${wrong}] must have a process, an f and the outcome ok, fail or info`, full);
}

function isOperation(value: unknown): boolean {
  const { process, f, outcome } = (value ?? {}) as Readonly<Record<string, unknown>>;
  return (
    process !== undefined && typeof f === 'string' && (outcome === 'ok' || outcome === 'fail' || outcome === 'info')
  );
}

export const TEXT_OR_BYTES = kind(
  (value) => typeof value === 'string' || ArrayBuffer.isView(value),
  'a string or a Uint8Array',
);

export function checkHistoryDrawing(drawing: unknown, name: string): void {
  const usage = `${name}({ operations, violation })`;
  checkArgument(objectWith('an object with operations', 'operations'), drawing, 'drawing', usage);
  checkOperations((drawing as { readonly operations: unknown }).operations, usage);
}

export const WIDTH = kind((value) => typeof value === 'number' && value >= 40, 'at least 40 columns');
