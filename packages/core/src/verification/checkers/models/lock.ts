import { canonicalJson } from '../history.ts';
import { type Call, IMPOSSIBLE, type Impossible, type Model, MUTATES } from './model.ts';
import { validateEcho } from './registers.ts';

const FREE = '';

/**
 * The model of a lock, with the operations `acquire` and `release`. An operation's value names the holder, and only the
 * holder may release the lock. If the operations have no values, anyone may release it.
 */
export const LOCK: Model<string> = {
  name: 'lock',
  functions: { acquire: MUTATES, release: MUTATES },
  partitioned: true,
  initial: () => FREE,
  holding: (value) => (value === null ? FREE : canonicalJson(value)),
  identity: (state) => state,
  step(state: string, call: Call): string | Impossible {
    const [from, to] = call.f === 'acquire' ? [FREE, getHolder(call)] : [getHolder(call), FREE];
    return state === from ? to : IMPOSSIBLE;
  },
  complaint: ({ f, argument, result }: Call) => validateEcho(f, argument, result),
  // Hints that speed up the search: `gives` is the lock's state after an operation, and `takes` is the state required
  // before it.
  gives: (call) => [call.f === 'acquire' ? getHolder(call) : FREE],
  takes: (call) => [call.f === 'acquire' ? FREE : getHolder(call)],
};

function getHolder(call: Call): string {
  return canonicalJson(call.argument ?? null);
}
