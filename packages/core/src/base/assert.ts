import { brandClass } from './brand.ts';

/** Reports a bug in Polder. The member must stop, because its state may be wrong. */
export class AssertionError extends Error {
  override readonly name = 'AssertionError';

  static {
    brandClass(this, 'AssertionError');
  }
}

/**
 * Throws unless `condition` holds, in production too. Pass a literal `message`, so that a passing check builds no
 * string.
 */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new AssertionError(message);
}

/** Ends an exhaustive switch. The code does not compile if a case is missing. */
export function unreachable(value: never): never {
  throw new AssertionError(`unreachable: ${JSON.stringify(value)}`);
}

/** Returns a value that must exist. */
export function defined<T>(value: T | undefined, message: string): T {
  if (value === undefined) throw new AssertionError(message);
  return value;
}
