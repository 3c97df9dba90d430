/** Reads the fields of a JSON object. Each error message includes the path of the invalid field. */
import { CommandError, ExitCode } from '../exit-code.ts';

export function planError(path: string, problem: string): CommandError {
  return new CommandError(ExitCode.usage, `${path === '' ? 'The plan' : path} ${problem}.`);
}

export interface Bounds {
  readonly min: number;
  readonly max: number;
}

export function parseNumber(value: unknown, path: string, { min, max }: Bounds): number {
  if (typeof value === 'number' && value >= min && value <= max) return value;
  throw planError(path, `must be a number from ${min} to ${max}, not ${formatValue(value)}`);
}

export function parseList(value: unknown, path: string, { min, max }: Bounds): readonly unknown[] {
  if (!Array.isArray(value)) throw planError(path, `must be a list, not ${formatValue(value)}`);
  if (value.length >= min && value.length <= max) return value;
  throw planError(path, `must have from ${min} to ${max} elements, not ${value.length}`);
}

function formatValue(value: unknown): string {
  return value === undefined ? 'missing' : (JSON.stringify(value) ?? typeof value).slice(0, 60);
}

/** Characters that are rejected in names, because names are printed in tables and charts. */
const UNPRINTABLE = /\p{Cc}|\p{Bidi_Control}|\p{Surrogate}/u;

export class FieldReader {
  readonly path: string;
  readonly #values: ReadonlyMap<string, unknown>;

  /** Throws for fields that are not in `knownNames`, because they may be typos. */
  constructor(value: unknown, path: string, knownNames: readonly string[]) {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) {
      throw planError(path, `must be an object with ${knownNames.join(', ')}, not ${formatValue(value)}`);
    }
    const unknownName = Object.keys(value).find((name) => !knownNames.includes(name));
    if (unknownName !== undefined)
      throw planError(this.#join(path, unknownName), `is not a known field; expected one of ${knownNames.join(', ')}`);
    this.path = path;
    this.#values = new Map(Object.entries(value));
  }

  pathOf(name: string): string {
    return this.#join(this.path, name);
  }

  has(name: string): boolean {
    return this.#values.has(name);
  }

  get(name: string): unknown {
    return this.#values.get(name);
  }

  number(name: string, bounds: Bounds, defaultValue: number): number {
    return this.has(name) ? parseNumber(this.get(name), this.pathOf(name), bounds) : defaultValue;
  }

  integer(name: string, bounds: Bounds, defaultValue: number): number {
    const value = this.number(name, bounds, defaultValue);
    if (Number.isInteger(value)) return value;
    throw planError(this.pathOf(name), `must be an integer, not ${value}`);
  }

  string(name: string): string {
    const value = this.get(name);
    if (typeof value === 'string' && value.length > 0 && value.length <= 100 && !UNPRINTABLE.test(value)) return value;
    throw planError(this.pathOf(name), `must be a string of 1 to 100 printable characters, not ${formatValue(value)}`);
  }

  /** Treats an absent field as an empty object, so that every nested field gets its default. */
  object(name: string, knownNames: readonly string[]): FieldReader {
    return new FieldReader(this.has(name) ? this.get(name) : {}, this.pathOf(name), knownNames);
  }

  #join(path: string, name: string): string {
    return path === '' ? name : `${path}.${name}`;
  }
}
