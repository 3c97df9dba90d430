import { PolderError, utf8 } from '@polder/core/internal';
import type { Bucket, InitialData } from '@polder/core/registers';
import { MAX_INITIAL_BYTES, MAX_INITIAL_KEYS } from '@polder/core/registers/internal';

/**
 * Settings of the registers, the key-value store in which each request chooses its consistency level. They must be the
 * same on every member. Otherwise one member serves requests that another rejects.
 */
export interface RegistersSettings {
  /**
   * Rules for keys with a common prefix. A `strong` bucket accepts writes only at the `strong` level, so that reads at
   * that level never miss a write. A `siblings` bucket keeps concurrent values.
   */
  readonly buckets?: readonly Bucket[];
  /** Initial values by key. They are used only at a member's first start with a new data directory. */
  readonly initial?: Readonly<Record<string, string | Uint8Array>>;
}

const BUCKET_POLICIES: readonly Bucket['admits'][] = ['any', 'strong', 'siblings'];

/** Validates settings from files and untyped callers. Throws `InvalidRegisters`. */
export function checkRegistersSettings(settings: RegistersSettings): void {
  if (!isObject(settings)) throw invalidSettingsError('registers must be an object, such as { "buckets": [] }');
  const { buckets = [], initial = {}, ...unknownOptions } = settings;
  const [name] = Object.keys(unknownOptions);
  if (name !== undefined) throw invalidSettingsError(`registers has no option ${name}: it has buckets and initial`);
  if (!Array.isArray(buckets) || !buckets.every(isBucket)) {
    throw invalidSettingsError(
      'a bucket must be an object such as { "prefix": "locks/", "admits": "strong" }, where "admits" is "strong", "siblings" or "any"',
    );
  }
  const prefixes = buckets.map(({ prefix }) => prefix);
  if (new Set(prefixes).size !== prefixes.length) throw invalidSettingsError('two buckets have the same prefix');
  checkInitialValues(initial);
}

function checkInitialValues(initial: NonNullable<RegistersSettings['initial']>): void {
  if (!isObject(initial) || !Object.values(initial).every(isValue)) {
    throw invalidSettingsError('initial must be an object of strings, such as { "motd": "hello" }');
  }
  const entries = Object.entries(initial);
  const size = entries.reduce((sum, [key, value]) => sum + utf8(key).length + toBytes(value).length, 0);
  if (entries.length > MAX_INITIAL_KEYS || size > MAX_INITIAL_BYTES) {
    throw invalidSettingsError(
      `initial may have at most ${MAX_INITIAL_KEYS} keys and ${MAX_INITIAL_BYTES} bytes. Write the rest after startup.`,
    );
  }
}

export function toInitialData(initial: NonNullable<RegistersSettings['initial']>): InitialData {
  return new Map(Object.entries(initial).map(([key, value]) => [key, toBytes(value)]));
}

function toBytes(value: string | Uint8Array): Uint8Array {
  return typeof value === 'string' ? utf8(value) : new Uint8Array(value);
}

function isObject(value: unknown): boolean {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function isValue(value: unknown): boolean {
  return typeof value === 'string' || value instanceof Uint8Array;
}

function isBucket(bucket: unknown): boolean {
  const { prefix, admits } = (bucket ?? {}) as Partial<Bucket>;
  return typeof prefix === 'string' && BUCKET_POLICIES.some((known) => known === admits);
}

function invalidSettingsError(message: string): PolderError {
  return new PolderError('InvalidRegisters', message);
}
