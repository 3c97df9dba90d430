import { canonicalJson } from '../history.ts';
import { type Call, IMPOSSIBLE, type Impossible, type Model, MUTATES, READS } from './model.ts';
import { validateEcho } from './registers.ts';
import { SetInterner, type SharedSet } from './shared-sets.ts';

interface State {
  readonly interner: SetInterner;
  readonly set: SharedSet;
  /** Caches the interned set for each read result. */
  readonly setsByReadResult: WeakMap<readonly unknown[], SharedSet>;
}

/** The model of a grow-only set. `add v` adds an element, and `read` returns all elements in any order. */
export const SET: Model<State> = {
  name: 'set',
  functions: { read: READS, add: MUTATES },
  partitioned: true,
  initial(): State {
    const interner = new SetInterner();
    return { interner, set: interner.empty, setsByReadResult: new WeakMap() };
  },
  holding(value: unknown): State | Impossible {
    if (value !== null && !Array.isArray(value)) return IMPOSSIBLE;
    const interner = new SetInterner();
    return { interner, set: interner.fromElements(toElements(value)), setsByReadResult: new WeakMap() };
  },
  identity: (state) => state.set,
  step(state: State, call: Call): State | Impossible {
    if (call.f === 'add') return { ...state, set: state.interner.withElement(state.set, canonicalJson(call.argument)) };
    if (call.result === undefined) return state;
    return toSharedSet(state, call.result) === state.set ? state : IMPOSSIBLE;
  },
  complaint({ f, argument, result }: Call): string | null {
    if (f === 'add')
      return argument === undefined ? 'adds no value: specify the value' : validateEcho(f, argument, result);
    if (result === undefined || result === null || Array.isArray(result)) return null;
    return 'reads something other than a set: write its elements as a list';
  },
  // Search hints: an add produces its element, a read consumes the elements that it returns, and adds can be postponed.
  gives: (call) => (call.f === 'add' ? [canonicalJson(call.argument)] : []),
  takes: (call) => (call.f === 'read' ? toElements(call.result) : []),
  canWait: (call) => call.f === 'add',
};

/** Returns the elements of a read result. A set that was never written may be read as null. */
function toElements(result: unknown): readonly string[] {
  return Array.isArray(result) ? result.map(canonicalJson) : [];
}

function toSharedSet({ interner, setsByReadResult }: State, result: unknown): SharedSet {
  if (!Array.isArray(result)) return interner.empty;
  const cachedSet = setsByReadResult.get(result);
  if (cachedSet !== undefined) return cachedSet;
  const set = interner.fromElements(toElements(result));
  setsByReadResult.set(result, set);
  return set;
}
