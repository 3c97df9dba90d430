import { createRegisters } from '../registers/index.ts';
import { TransportStore } from '../store/basic-store.ts';
import type { EmbeddedMember } from '../store/embedded-member.ts';
import type { Registers } from '../store/register-types.ts';
import { findObserver } from '../store/simulator.ts';
import type { Store } from '../store/types.ts';
import { systemClock } from '../support/clock.ts';
import { argumentTypeError, misuseError } from '../support/error.ts';
import { checkOptions } from '../support/options.ts';
import { type EmbeddedStoreOptions, MemberTransport } from '../transport/in-process/in-process.ts';
import { withRecipes } from './with-recipes.ts';

/**
 * Returns the store of an in-process member. Closing the store does not close the member, which may have other users.
 *
 * @param member The result of `startMember` from `@polder/server`.
 * @param options The key prefix, which applies to the store and to its registers.
 */
export function inProcess(
  member: EmbeddedMember,
  options: Pick<EmbeddedStoreOptions, 'prefix'> = {},
): Store & { readonly registers: Registers } {
  if (typeof member?.keepAlive !== 'function' && typeof Object(member).health === 'function')
    throw misuseError(
      'Only a member of startMember has the store. A replicated class or SQLite is a cluster of its own.',
    );
  if (typeof member?.keepAlive !== 'function')
    throw argumentTypeError('The first argument of inProcess', member, 'a member', 'inProcess(await startMember())');
  checkOptions('inProcess', options, ['prefix']);
  const transport = new MemberTransport(member, systemClock);
  const environment = { clock: systemClock, closeSignal: transport.closeSignal };
  const { registers } = createRegisters(async () => {
    const { createOperations } = await import('../registers/in-process.ts');
    return createOperations(member, environment, options.prefix ?? '');
  });
  const store = { ...withRecipes(new TransportStore(transport, options.prefix)), registers };
  findObserver()?.observeEmbeddedStore(member, store);
  return store;
}
