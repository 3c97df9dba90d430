/** `store.registers`. Its implementation is loaded on first use, so programs that use only the key-value store start sooner. */

import type { Registers } from '../store/register-types.ts';
import type { RegisterOperations, Session } from './operations.ts';

type Loader = () => Promise<RegisterOperations>;

/** Calls `createOperations` at most once: at the first request, or at the first call of `load`. */
export function createRegisters(createOperations: Loader): { readonly registers: Registers; readonly load: Loader } {
  let operations: Promise<RegisterOperations> | undefined;
  const load: Loader = () => (operations ??= createOperations());
  const bind = (session: Session): Omit<Registers, 'session' | 'status'> => ({
    read: async (...input) => (await load()).read(session, ...input),
    async write(key, value, options) {
      // The caller may reuse its buffer before an attempt has encoded it.
      const copy = value instanceof Uint8Array ? new Uint8Array(value) : value;
      return (await load()).write(session, key, copy, options);
    },
    delete: async (...input) => (await load()).delete(session, ...input),
    siblings: async (...input) => (await load()).siblings(session, ...input),
    update: async (...input) => (await load()).update(session, ...input),
    async *entries(...input) {
      yield* (await load()).entries(session, ...input);
    },
    async *follow(...input) {
      yield* (await load()).follow(session, ...input);
    },
  });
  const registers: Registers = {
    ...bind(null),
    status: async (options) => (await load()).status(options),
    session(token) {
      const session = { token: token ?? '' };
      return Object.assign(session, bind(session));
    },
  };
  return { registers, load };
}
