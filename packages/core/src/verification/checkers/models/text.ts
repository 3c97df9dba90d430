import { type Call, EXTENDS, IMPOSSIBLE, type Impossible, type Model, MUTATES, READS } from './model.ts';
import { repeated } from './registers.ts';

/**
 * A text that starts empty: `write v`, `append v`, which adds to its end, and `read`, which returns all of it. Stores of
 * texts have their own words for these: `put` and `get`.
 */
export const TEXT: Model<string> = {
  name: 'text',
  functions: { read: READS, write: MUTATES, append: EXTENDS },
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
    if (f !== 'read') return typeof argument === 'string' ? repeated(f, argument, result) : `${f}s no text: write one`;
    if (result === undefined || result === null || typeof result === 'string') return null;
    return 'reads something else than a text: write the whole text';
  },
  overwrites: (call) => call.f === 'write',
};
