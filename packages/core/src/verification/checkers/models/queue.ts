import { canonicalJson } from '../history.ts';
import { ALWAYS_MUTATES, type Call, IMPOSSIBLE, type Impossible, type Model, MUTATES_AND_RETURNS } from './model.ts';
import { validateEcho } from './registers.ts';

/**
 * Sentinels for the two ends of the queue, used to declare dependencies between operations (see `Model.gives`). They
 * are not valid JSON, so they cannot collide with a value.
 */
const FRONT = 'front';
const BACK = 'back';

/**
 * The model of a FIFO queue. `enqueue v` adds a value. `dequeue` returns the oldest value, or null if the queue is
 * empty.
 */
export const QUEUE: Model<readonly string[]> = {
  name: 'queue',
  functions: { enqueue: ALWAYS_MUTATES, dequeue: MUTATES_AND_RETURNS },
  partitioned: true,
  initial: () => [],
  holding: (value) => (value === null ? [] : Array.isArray(value) ? value.map(canonicalJson) : IMPOSSIBLE),
  identity: (state) => state.join('\n'),
  step(state: readonly string[], call: Call): readonly string[] | Impossible {
    if (call.f === 'enqueue') return [...state, canonicalJson(call.argument)];
    if (call.result === null) return state.length === 0 ? state : IMPOSSIBLE;
    if (state.length === 0) return call.result === undefined ? state : IMPOSSIBLE;
    return call.result === undefined || canonicalJson(call.result) === state[0] ? state.slice(1) : IMPOSSIBLE;
  },
  complaint({ f, argument, result }: Call): string | null {
    if (f === 'dequeue') return null;
    if (argument === undefined || argument === null) return 'enqueues no value: use a non-null value';
    return validateEcho(f, argument, result);
  },
  // Search hints: what each call produces (`gives`) and consumes (`takes`), and whether it can be postponed.
  // A value stays at the front until it is dequeued, so a successful dequeue can be postponed until the next time any
  // dequeue returns. An enqueue can be postponed past dequeues, but not past other enqueues.
  gives: (call) => (call.f === 'enqueue' ? [canonicalJson(call.argument), BACK] : [FRONT]),
  takes: (call) => (call.f === 'enqueue' ? [BACK] : [FRONT, canonicalJson(call.result ?? null)]),
  canWait: (call) => call.f === 'enqueue' || call.result !== null,
  seenInAnswers: true,
};
