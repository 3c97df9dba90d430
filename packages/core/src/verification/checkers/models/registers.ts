import { canonicalJson } from '../history.ts';
import { type Call, IMPOSSIBLE, type Impossible, type Model, MUTATES, READS } from './model.ts';

/**
 * The initial value of each built-in register model. The checker uses its fast path for exactly the models in this map.
 * The lookup is by object identity, so a copied or modified model takes the general path.
 */
const INITIAL_VALUES = new WeakMap<Model, unknown>();

/** A register whose initial value is null. `write v` sets the value, and `read` returns it. */
export const REGISTER: Model<string> = createRegisterModel('register', { read: READS, write: MUTATES });

/** A register with compare-and-set: `cas [old, new]` succeeds only if the value is `old`. */
export const CAS_REGISTER: Model<string> = createRegisterModel('cas-register', {
  read: READS,
  write: MUTATES,
  cas: MUTATES,
});

export function isRegister(model: Model): boolean {
  return INITIAL_VALUES.has(model);
}

export function initialRegisterValue(model: Model): unknown {
  return INITIAL_VALUES.get(model);
}

/** Returns the same kind of register with a different initial value. */
export function registerWithInitialValue({ name, functions }: Model, initialValue: unknown): Model {
  return createRegisterModel(name, functions, initialValue);
}

function createRegisterModel(name: string, functions: Model['functions'], initialValue: unknown = null): Model<string> {
  const model: Model<string> = {
    name,
    functions,
    partitioned: true,
    initial: () => canonicalJson(initialValue),
    identity: (state) => state,
    step,
    complaint: validateCall,
    // Search hints: the values that a call produces and consumes, and whether the call can be postponed.
    gives: (call) => (call.f === 'read' ? [] : [writtenValue(call)]),
    takes: (call) => (call.f === 'write' ? [] : [observedValue(call)]),
    canWait: (call) => call.f === 'write',
    overwrites: (call) => call.f === 'write',
  };
  INITIAL_VALUES.set(model, initialValue);
  return model;
}

function step(state: string, call: Call): string | Impossible {
  switch (call.f) {
    case 'read':
      return call.result === undefined || canonicalJson(call.result) === state ? state : IMPOSSIBLE;
    case 'write':
      return writtenValue(call);
    default:
      return observedValue(call) === state ? writtenValue(call) : IMPOSSIBLE;
  }
}

/** Returns the value that a read or cas must have found. */
function observedValue(call: Call): string {
  return canonicalJson(call.f === 'cas' ? (call.argument as unknown[])[0] : call.result);
}

function writtenValue(call: Call): string {
  return canonicalJson(call.f === 'cas' ? (call.argument as unknown[])[1] : call.argument);
}

function validateCall({ f, argument, result }: Call): string | null {
  if (f === 'read') return null;
  if (f === 'write' && argument === undefined) return 'writes no value: specify the value';
  if (f === 'cas' && !(Array.isArray(argument) && argument.length === 2)) {
    return 'is a cas without its two values: write [old, new]';
  }
  return validateEcho(f, argument, result);
}

/** Checks that a result is null or echoes the argument. Returns the problem, or null. */
export function validateEcho(f: string, argument: unknown, result: unknown): string | null {
  if (result === undefined || result === null || result === argument) return null;
  if (canonicalJson(result) === canonicalJson(argument)) return null;
  return `completes a ${f} with a different value than it was invoked with: repeat the value, or null`;
}
