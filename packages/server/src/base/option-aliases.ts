import { OperationError } from './errors.ts';

/** The deprecated name of each renamed option. */
const ALIASES = { waitForCapacity: 'waitForRoom', graceful: 'handOver' } as const;

/** Reads an option under its name or its deprecated alias. Throws `InvalidRequest` if both are given. */
export function readRenamedOption<Name extends keyof typeof ALIASES>(
  options: Partial<Record<Name | (typeof ALIASES)[Name], boolean>>,
  name: Name,
): boolean | undefined {
  const alias = ALIASES[name];
  if (options[name] === undefined || options[alias] === undefined) return options[name] ?? options[alias];
  const message = `Got both ${name} and its deprecated alias ${alias}. Remove ${alias}.`;
  throw new OperationError('InvalidRequest', 'notApplied', message);
}
