import { expect, test } from 'vitest';
import { drawText } from './drawing/text.ts';
import * as checkers from './index.ts';

const ENTRY_POINTS: Record<string, unknown> = { ...checkers, drawText };
/** All exported functions except `clientOf`, which only reads a field. */
const FUNCTIONS = Object.keys(checkers).filter(
  (name) => typeof ENTRY_POINTS[name] === 'function' && name !== 'clientOf',
);
const USAGE_ERROR = expect.objectContaining({
  code: expect.stringMatching(/^(InvalidArgument|MalformedHistory|UnknownModel)$/),
  message: expect.stringMatching(/Usage: |use one of /),
});

function call(name: string, ...args: unknown[]): unknown {
  const entry = ENTRY_POINTS[name] as () => unknown;
  return /^[A-Z]/.test(name) ? Reflect.construct(entry, args) : Reflect.apply(entry, undefined, args);
}

test.each(FUNCTIONS)('%s rejects invalid and missing arguments with a usage example', (name) => {
  const missingValues = name === 'LinearizabilityChecker' ? [] : [undefined, null];
  for (const invalidValue of [...missingValues, 5, true, {}, [null], Promise.resolve([])]) {
    expect(() => call(name, invalidValue), JSON.stringify(invalidValue)).toThrow(USAGE_ERROR);
  }
});

const history = checkers.readHistory('0 :invoke :read nil\n0 :ok :read nil');
const { events } = history;
const operations = checkers.pairOperations(events);

test.each<[string, string, ...unknown[]]>([
  ['checkLinearizable', 'a whole RecordedHistory', history],
  ['checkLinearizable', 'a model in place of the options', events, 'register'],
  ['checkLinearizable', 'a misspelled option', events, { modle: 'queue' }],
  ['checkLinearizable', 'an incomplete model', events, { model: { name: 'gauge' } }],
  ['checkLinearizable', 'firstValues given as an object', events, { firstValues: { x: 1 } }],
  ['checkKv', 'a string as a revision', [], { firstRevision: '1' }],
  ['checkTransactions', 'events in place of operations', events],
  ['checkTransactions', 'an unknown level', operations, { model: 'repeatable-read' }],
  ['checkCausal', 'events in place of operations', events],
  ['checkCausal', 'an unknown model', operations, { model: 'ccv' }],
  ['checkSessions', 'an unknown guarantee', operations, { guarantees: ['ryw'] }],
  ['checkSequential', 'a maxStates of 0', operations, { maxStates: 0 }],
  ['checkConvergence', 'a string as a flag', operations, { settled: 'true' }],
  ['checkReplicaStates', 'entries as an object', [{ name: 'a', entries: { x: 1 } }]],
  ['LinearizabilityChecker', 'options in place of the model', { model: 'register' }],
  ['drawText', 'events in place of operations', { operations: events }],
  ['drawText', 'too few columns', { operations, widthColumns: 10 }],
])('%s rejects %s', (name, _, ...args) => {
  expect(() => call(name, ...args)).toThrow(USAGE_ERROR);
});
