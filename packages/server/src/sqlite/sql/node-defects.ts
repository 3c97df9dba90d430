/**
 * Detects where this version of `node:sqlite` alters values, and compensates for it. Fixes are backported unevenly, so
 * the behaviour is probed instead of the version.
 */
import { isAnyArrayBuffer } from 'node:util/types';
import { openDatabase } from './database.ts';

interface NodeDefects {
  /** Text is read only up to its first NUL character. */
  readonly truncatesText: boolean;
  /** Some binary values are bound as NULL, such as an empty blob that was read from a row. */
  readonly dropsBlobs: boolean;
  /** For a statement with RETURNING, `run` reports the changes of the previous statement. */
  readonly miscountsChanges: boolean;
  /** `undefined` is bound as NULL, instead of being refused. */
  readonly bindsUndefined: boolean;
}

/** Has memory behind it, because SQLite binds a null pointer as NULL. */
const EMPTY_BLOB = new Uint8Array(new ArrayBuffer(1), 0, 0);

let cachedDefects: NodeDefects | undefined;

export function detectNodeDefects(): NodeDefects {
  if (cachedDefects !== undefined) return cachedDefects;
  const database = openDatabase(':memory:');
  database.exec('create table probe (value)');
  const { text, blob } = database.prepare("select char(0) as text, x'' as blob").get() ?? {};
  const isDropped = (value: unknown): boolean => {
    try {
      return database.prepare('select ? as value').get(value as Uint8Array)?.['value'] === null;
    } catch {
      return false;
    }
  };
  cachedDefects = {
    truncatesText: text === '',
    dropsBlobs: [blob, new ArrayBuffer(1)].some(isDropped),
    miscountsChanges: database.prepare('insert into probe values (1) returning value').run().changes !== 1,
    bindsUndefined: isDropped(undefined),
  };
  database.close();
  return cachedDefects;
}

/**
 * Returns a statement's arguments in a form that this Node binds faithfully. Throws `UnsupportedNode` for a value that
 * it would not read back.
 */
export function adaptBindings<Value>(values: readonly Value[]): readonly Value[] {
  const { truncatesText, dropsBlobs } = detectNodeDefects();
  if (!truncatesText && !dropsBlobs) return values;
  return values.map((value, index) =>
    index === 0 && isNamedParameters(value)
      ? Object.fromEntries(Object.entries(value).map(([name, each]) => [name, adaptValue(each)]))
      : adaptValue(value),
  ) as Value[];
}

export function isNamedParameters(value: unknown): value is object {
  return Object.prototype.toString.call(value) === '[object Object]';
}

function adaptValue(value: unknown): unknown {
  if (typeof value === 'string' && detectNodeDefects().truncatesText && value.includes('\0')) {
    const problem = `A parameter contains a NUL character, at which Node ${process.version} truncates text when it reads`;
    const message = `${problem}. Remove the character, store the value as a blob, or use the latest Node 24.`;
    throw Object.assign(new Error(message), { code: 'UnsupportedNode' });
  }
  const view = isAnyArrayBuffer(value) ? new Uint8Array(value) : value;
  if (!ArrayBuffer.isView(view)) return value;
  return view.byteLength === 0 ? EMPTY_BLOB : new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
}
