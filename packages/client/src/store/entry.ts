import { misuseError } from '../support/error.ts';
import { decodeText, makePrintable } from '../support/printing.ts';
import type { Change, Entry } from './types.ts';

/** An entry as an in-process member returns it. */
export interface StoredEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: bigint;
}

/** An entry from any transport. gRPC and JSON decode 64-bit numbers as bigints. */
export type WireEntry = {
  readonly [Field in keyof StoredEntry]: StoredEntry[Field] extends number ? number | bigint : StoredEntry[Field];
};

export interface WireEvent {
  readonly key: Uint8Array;
  readonly revision: number;
  /** Whether this is the last event of its revision. */
  readonly isLast: boolean;
  /** Missing if the key was deleted. */
  readonly kv?: WireEntry;
  /** Null if the key did not exist, or if the previous entry was not requested. */
  readonly previous: WireEntry | null;
}

export const KEY_DECODER = new TextDecoder('utf-8', { ignoreBOM: true });

/** `prefixBytes` is the length of the store's prefix, which is stripped from the key. */
export function toEntry(stored: WireEntry, prefixBytes: number): Entry {
  return new DecodedEntry(stored, prefixBytes);
}

export function toChange({ key, revision, isLast, kv, previous }: WireEvent, prefixBytes: number): Change {
  const common = { ...stripPrefix(key, prefixBytes), revision, isLast };
  const previousField = previous === null ? {} : { previous: toEntry(previous, prefixBytes) };
  if (kv === undefined) return makePrintable({ type: 'delete', ...common, ...previousField });
  return makePrintable({ type: 'put', ...common, entry: toEntry(kv, prefixBytes), ...previousField });
}

/** Strips the store's prefix from a key. */
function stripPrefix(key: Uint8Array, prefixBytes: number): Pick<Entry, 'key' | 'keyBytes'> {
  const keyBytes = key.subarray(prefixBytes);
  return { key: KEY_DECODER.decode(keyBytes), keyBytes };
}

export class DecodedValue {
  declare readonly key: string;
  declare readonly bytes: Uint8Array;

  constructor(key: string, bytes: Uint8Array) {
    this.key = key;
    this.bytes = bytes;
  }

  get text(): string {
    const text = decodeText(this.bytes);
    if (text !== null) return text;
    throw misuseError(`The value of ${this.key} is not valid UTF-8. Use \`bytes\` instead of \`text\`.`);
  }

  json<T>(): T {
    try {
      return JSON.parse(this.text) as T;
    } catch (cause) {
      throw misuseError(`The value of ${this.key} is not JSON: ${(cause as Error).message}`);
    }
  }

  static {
    makePrintable(this.prototype);
  }
}

class DecodedEntry extends DecodedValue implements Entry {
  declare readonly keyBytes: Uint8Array;
  declare readonly revision: number;
  declare readonly createRevision: number;
  declare readonly version: number;
  declare readonly lease: bigint;

  constructor(
    { key: prefixedKey, value, modRevision, createRevision, version, lease }: WireEntry,
    prefixBytes: number,
  ) {
    const { key, keyBytes } = stripPrefix(prefixedKey, prefixBytes);
    super(key, value);
    this.keyBytes = keyBytes;
    this.revision = Number(modRevision);
    this.createRevision = Number(createRevision);
    this.version = Number(version);
    this.lease = lease;
  }
}
