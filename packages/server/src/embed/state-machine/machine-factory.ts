import { types } from 'node:util';
import { argumentChecks, PolderError } from '@polder/core/internal';
import { ignoreRejection } from './callbacks.ts';

/**
 * Wraps the `stateMachine` factory with validation. Throws `InvalidOptions` if `create` is a class, or if the machine
 * that it returns lacks one of `methods`.
 */
export function checkedFactory<Machine extends object>(
  create: () => Machine,
  ...methods: readonly (keyof Machine & string)[]
): () => Machine {
  const invalidOptionsError = (problem: string): PolderError =>
    new PolderError(
      'InvalidOptions',
      `options.stateMachine ${problem}. The member was not started. Usage: stateMachine: () => new Counter()`,
    );
  if (/^class\b/.test(Function.prototype.toString.call(create)))
    throw invalidOptionsError('must be a function, but it is a class');
  return () => {
    const machine = ignoreRejection(create());
    // Only a lagging member or a backup would reveal this mistake in a disk-backed state machine.
    if (methods.some((method) => method === 'commit') && types.isAsyncFunction(Reflect.get(Object(machine), 'copy')))
      throw invalidOptionsError('must return an object whose method copy is synchronous');
    const missingMethod = methods.find((method) => typeof machine?.[method] !== 'function');
    if (missingMethod === undefined) return machine;
    throw invalidOptionsError(
      `must return an object with the method ${missingMethod}, but its result is ${argumentChecks.describeArgument(machine)}`,
    );
  };
}
