/** Lets `JSON.stringify` and `console.log` show what the client returns. Deep equality and spreading see no difference. */
import { toBase64 } from './base64.ts';

const DECODER = new TextDecoder('utf-8', { ignoreBOM: true, fatal: true });
const INSPECT = Symbol.for('nodejs.util.inspect.custom');

/** Returns null if the bytes are not valid UTF-8. */
export function decodeText(bytes: Uint8Array): string | null {
  try {
    return DECODER.decode(bytes);
  } catch {
    return null;
  }
}

/** Makes an object, or all objects with this prototype, show these fields. By default, it shows its own. */
export function makePrintable<Target extends object>(target: Target, fields?: readonly (keyof Target)[]): Target {
  function value(this: Target): object {
    const names = fields ?? (Object.keys(this) as (keyof Target)[]);
    return Object.fromEntries(names.flatMap((name) => toJsonFields(name, this[name])));
  }
  return Object.defineProperties(target, { toJSON: { value }, [INSPECT]: { value } });
}

/** Makes a map convert to a JSON object with its entries, instead of an empty one. */
export function withJsonEntries<Target extends ReadonlyMap<string, unknown>>(map: Target): Target {
  return Object.defineProperty(map, 'toJSON', { value: () => Object.fromEntries(map) });
}

function toJsonFields(name: PropertyKey, value: unknown): [PropertyKey, unknown][] {
  if (name !== 'bytes' && name !== 'keyBytes') return [[name, typeof value === 'bigint' ? String(value) : value]];
  const text = decodeText(value as Uint8Array);
  if (text === null) return [[name === 'bytes' ? 'base64' : 'keyBase64', toBase64(value as Uint8Array)]];
  return name === 'bytes' ? [['text', text]] : [];
}
