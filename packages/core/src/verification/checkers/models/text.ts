import { ALWAYS_MUTATES, type Call, IMPOSSIBLE, type Impossible, type Model, MUTATES, READS } from './model.ts';
import { validateEcho } from './registers.ts';

/**
 * The model of a string that starts empty. `write v` replaces it, `append v` extends it, and `read` returns it. `put`
 * and `get` are accepted as aliases.
 */
export const TEXT: Model<string> = {
  name: 'text',
  functions: { read: READS, write: MUTATES, append: ALWAYS_MUTATES },
  partitioned: true,
  initial: () => '',
  holding: (value) => (value === null || typeof value === 'string' ? (value ?? '') : IMPOSSIBLE),
  identity: (state) => state,
  step(state: string, { f, argument, result }: Call): string | Impossible {
    if (f === 'write') return argument as string;
    if (f === 'append') return state + (argument as string);
    return result === undefined || (result ?? '') === state ? state : IMPOSSIBLE;
  },
  complaint({ f, argument, result }: Call): string | null {
    if (f !== 'read')
      return typeof argument === 'string'
        ? validateEcho(f, argument, result)
        : `${f}s a value that is not a string: use a string`;
    if (result === undefined || result === null || typeof result === 'string') return null;
    return 'reads something other than a string: record the whole string as the result';
  },
  overwrites: (call) => call.f === 'write',
};
