/** Checks the names and values that programs pass to recipes. */
import { describeType, misuseError } from '../../support/error.ts';

export function checkName(name: string, subject: string): void {
  if (typeof name !== 'string' || name === '')
    throw misuseError(`${subject} needs a name, but the argument is ${describeType(name)}. Use a non-empty string.`);
  if (!name.isWellFormed())
    throw misuseError(`${subject} has a name with a lone surrogate, which UTF-8 cannot store. Use toWellFormed().`);
}

export function toJson(value: unknown): string {
  let json: string | undefined;
  try {
    json = JSON.stringify(value);
  } catch (error) {
    throw misuseError(`The value is not JSON-serializable: ${(error as Error).message}`);
  }
  if (json === undefined)
    throw misuseError(
      `The value is ${describeType(value)}, which is not JSON-serializable. Use an object, an array, a string, a number, a boolean or null.`,
    );
  return json;
}
