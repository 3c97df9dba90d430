/** Checks the names and values that programs pass to recipes. */
import { describeType, misuseError } from '../../support/error.ts';

export function checkName(name: string, subject: string): void {
  if (typeof name !== 'string' || name === '')
    throw misuseError(`${subject} needs a name, but the argument is ${describeType(name)}. Use a non-empty string.`);
  if (!name.isWellFormed())
    throw misuseError(`${subject} has a name with a lone surrogate, which UTF-8 cannot store. Use toWellFormed().`);
}

/** Rejects a `Map` or `Set` with members, which JSON would drop. `onError` is called with the path of each `Error`. */
export function toJson(value: unknown, onError?: (path: string) => void): string {
  const paths = new Map<unknown, string>();
  function check(this: unknown, key: string, field: unknown): unknown {
    if (typeof field !== 'object') return field;
    const path = paths.has(this) ? `${paths.get(this)}.${key}` : 'value';
    paths.set(field, path);
    if (field instanceof Error) onError?.(path);
    if ((field instanceof Map || field instanceof Set) && field.size > 0)
      throw new Error(`${path} is a Map or a Set. Use an object or an array.`);
    return field;
  }
  let json: string | undefined;
  try {
    json = JSON.stringify(value, check);
  } catch (error) {
    throw misuseError(`The value is not JSON-serializable: ${(error as Error).message}`);
  }
  if (json === undefined)
    throw misuseError(
      `The value is ${describeType(value)}, which is not JSON-serializable. Use an object, an array, a string, a number, a boolean or null.`,
    );
  return json;
}
