/** Checks the names and values that programs pass to recipes. */
import { misused, typeOf } from '../../support/error.ts';

export function checkName(name: string, subject: string): void {
  if (typeof name !== 'string' || name === '')
    throw misused(`${subject} needs a name, but the argument is ${typeOf(name)}. Use a non-empty string.`);
  if (!name.isWellFormed())
    throw misused(`${subject} has a name with a lone surrogate, which UTF-8 cannot store. Use toWellFormed().`);
}

export function toJson(value: unknown): string {
  let json: string | undefined;
  try {
    json = JSON.stringify(value);
  } catch (error) {
    throw misused(`The value is not JSON-serializable: ${(error as Error).message}`);
  }
  if (json === undefined)
    throw misused(
      `The value is ${typeOf(value)}, which is not JSON-serializable. Use an object, an array, a string, a number, a boolean or null.`,
    );
  return json;
}
