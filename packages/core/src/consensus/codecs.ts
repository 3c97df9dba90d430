/**
 * Codecs made of smaller ones. A list of fields serves both to write and to read a value, so the two cannot disagree:
 *
 *   const point = record({ x: varint, y: varint });
 */
import { assert } from '../base/assert.ts';
import type { ByteReader, ByteWriter } from '../base/bytes.ts';
import { PolderError } from '../base/error.ts';
import type { Codec } from './replica.ts';

/** The codec of each field, in the order in which they are written. */
export type Fields<T> = { readonly [Name in keyof T]-?: Codec<T[Name]> };

export const varint: Codec<number> = {
  encode: (writer, value) => writer.varint(value),
  decode: (reader) => reader.varint(),
};
export const u32: Codec<number> = {
  encode: (writer, value) => writer.u32(value),
  decode: (reader) => reader.u32(),
};
export const bool: Codec<boolean> = {
  encode: (writer, value) => writer.bool(value),
  decode: (reader) => reader.bool(),
};
export const bytes: Codec<Uint8Array> = {
  encode: (writer, value) => writer.bytes(value),
  decode: (reader) => reader.bytes(),
};
export const string: Codec<string> = {
  encode: (writer, value) => writer.string(value),
  decode: (reader) => reader.string(),
};

/** Anything that JSON can write. Its fields keep their order. */
export function json<T>(): Codec<T> {
  return {
    encode: (writer, value) => writer.string(JSON.stringify(value)),
    decode: (reader) => JSON.parse(reader.string()),
  };
}

/** An integer that may be negative. */
export const signed: Codec<number> = {
  encode: (writer, value) => {
    writer.bool(value < 0);
    writer.varint(Math.abs(value));
  },
  decode: (reader) => (reader.bool() ? -1 : 1) * reader.varint(),
};

/** Text or bytes. Reading rejects more than `lengthMax` characters or bytes. */
export function bounded<T extends string | Uint8Array>(codec: Codec<T>, lengthMax: number): Codec<T> {
  return {
    encode: (writer, value) => codec.encode(writer, value),
    decode: (reader) => {
      const value = codec.decode(reader);
      if (value.length > lengthMax)
        throw malformed(`something has a length of ${value.length}, where ${lengthMax} is the most`);
      return value;
    },
  };
}

/** One of these names, or null, written as its place in the list. Places with undefined are rejected. */
export function oneOf<const T extends string | null>(names: readonly (T | undefined)[]): Codec<T> {
  return {
    encode: (writer, name) => writer.u8(names.indexOf(name)),
    decode: (reader) => {
      const index = reader.u8();
      const name = names[index];
      if (name === undefined) throw malformed(`${index} is not the place of a name`);
      return name;
    },
  };
}

/** A number, or this one other value, such as null or infinity. */
export function varintOr<const T>(other: T): Codec<number | T> {
  return {
    encode: (writer, value) => writer.varint(value === other ? 0 : (value as number) + 1),
    decode: (reader) => {
      const value = reader.varint();
      return value === 0 ? other : value - 1;
    },
  };
}

export function orNull<T>(codec: Codec<T>): Codec<T | null> {
  return {
    encode: (writer, value) => {
      writer.bool(value !== null);
      if (value !== null) codec.encode(writer, value);
    },
    decode: (reader) => (reader.bool() ? codec.decode(reader) : null),
  };
}

export function record<T extends object>(fields: Fields<T>): Codec<T> {
  const names = Object.keys(fields) as (keyof T)[];
  const codecs = Object.values(fields) as Codec<T[keyof T]>[];
  return {
    encode: (writer, value) => encodeFields(writer, value, names, codecs),
    decode: (reader) => decodeFields({}, reader, names, codecs) as T,
  };
}

/** Without iterators, which would take longer than short fields. */
function encodeFields<T>(
  writer: ByteWriter,
  value: T,
  names: readonly (keyof T)[],
  codecs: readonly Codec<T[keyof T]>[],
): void {
  for (let i = 0; i < names.length; i++) (codecs[i] as Codec<T[keyof T]>).encode(writer, value[names[i] as keyof T]);
}

function decodeFields<T>(
  value: Partial<T>,
  reader: ByteReader,
  names: readonly (keyof T)[],
  codecs: readonly Codec<T[keyof T]>[],
): Partial<T> {
  for (let i = 0; i < names.length; i++) value[names[i] as keyof T] = (codecs[i] as Codec<T[keyof T]>).decode(reader);
  return value;
}

/** A list. Reading rejects more than `lengthMax` items, which matters for bytes from other members. */
export function list<T>(item: Codec<T>, lengthMax: number = Number.POSITIVE_INFINITY): Codec<T[]> {
  return {
    encode: (writer, items) => {
      writer.varint(items.length);
      for (let i = 0; i < items.length; i++) item.encode(writer, items[i] as T);
    },
    decode: (reader) => {
      const length = reader.varint();
      if (length > lengthMax) throw malformed(`a list has ${length} items, where ${lengthMax} are the most`);
      const items: T[] = [];
      for (let i = 0; i < length; i++) items.push(item.decode(reader));
      return items;
    },
  };
}

/** A value that is written as another one. */
export function converted<Value, Written>(
  written: Codec<Written>,
  write: (value: Value) => Written,
  read: (written: Written) => Value,
): Codec<Value> {
  return {
    encode: (writer, value) => written.encode(writer, write(value)),
    decode: (reader) => read(written.decode(reader)),
  };
}

export function pair<First, Second>(first: Codec<First>, second: Codec<Second>): Codec<[First, Second]> {
  return {
    encode: (writer, [one, other]) => {
      first.encode(writer, one);
      second.encode(writer, other);
    },
    decode: (reader) => [first.decode(reader), second.decode(reader)],
  };
}

/** A map, which keeps its order. */
export function map<Key, Value>(key: Codec<Key>, value: Codec<Value>): Codec<Map<Key, Value>> {
  const entries = list(pair(key, value));
  return {
    encode: (writer, saved) => entries.encode(writer, [...saved]),
    decode: (reader) => new Map(entries.decode(reader)),
  };
}

/** A set, which keeps its order. */
export function set<T>(item: Codec<T>): Codec<Set<T>> {
  const items = list(item);
  return {
    encode: (writer, saved) => items.encode(writer, [...saved]),
    decode: (reader) => new Set(items.decode(reader)),
  };
}

/** A map whose keys follow from its values. Only these are written. */
export function mapBy<Key, Value>(keyOf: (value: Value) => Key, value: Codec<Value>): Codec<Map<Key, Value>> {
  const values = list(value);
  return {
    encode: (writer, saved) => values.encode(writer, [...saved.values()]),
    decode: (reader) => new Map(values.decode(reader).map((each) => [keyOf(each), each])),
  };
}

/** A map by number. It is written in ascending order, so that equal maps give equal bytes. */
export function sortedMap<Value>(value: Codec<Value>): Codec<Map<number, Value>> {
  const entries = list(pair(varint, value));
  return {
    encode: (writer, saved) => {
      const ascending = [...saved].sort(([a], [b]) => a - b);
      entries.encode(writer, ascending);
    },
    decode: (reader) => new Map(entries.decode(reader)),
  };
}

/** A set of numbers, written in the same way. */
export const sortedSet: Codec<Set<number>> = {
  encode: (writer, values) => {
    const ascending = [...values].sort((a, b) => a - b);
    list(varint).encode(writer, ascending);
  },
  decode: (reader) => new Set(list(varint).decode(reader)),
};

export type OfType<Message, Type> = Message extends { readonly type: infer T }
  ? Type extends T
    ? Message
    : never
  : never;

/** The fields of each type of message. */
export type MessageFields<Message extends { readonly type: string }> = {
  readonly [Type in Message['type']]: Fields<Omit<OfType<Message, Type>, 'type'>>;
};

export interface MessageCodec<Message extends { readonly type: string }> extends Codec<Message> {
  /** Reads messages that must have this type, and rejects others before it reads their fields. */
  only<Type extends Message['type']>(type: Type): Codec<OfType<Message, Type>>;
  /** Reads the rest of a message that begins with this number. */
  decodeRest(number: number, reader: ByteReader): Message;
}

/** Messages of several types. Each begins with a number: `first` plus the place of its type in `types`. */
export function messages<Message extends { readonly type: string }>(
  types: readonly string[],
  fields: MessageFields<Message>,
  first = 0,
): MessageCodec<Message> {
  const indexes = new Map(types.map((type, index) => [type, index]));
  const listed = types.map((type) => {
    const table = fields[type as keyof typeof fields] as Record<string, Codec<unknown>> | undefined;
    if (table === undefined) return null;
    return {
      type,
      names: Object.keys(table) as (keyof Message)[],
      codecs: Object.values(table) as Codec<Message[keyof Message]>[],
    };
  });
  const encode = (writer: ByteWriter, message: Message): void => {
    const index = indexes.get(message.type);
    assert(index !== undefined, 'every type of message has a number');
    writer.u8(first + index);
    const table = listed[index];
    if (table) encodeFields(writer, message, table.names, table.codecs);
  };
  const decode = (number: number, reader: ByteReader, only: string | null): Message => {
    const table = listed[number - first] ?? null;
    if (table === null) throw malformed('this version does not know its type');
    const { type } = table;
    if (only !== null && type !== only) throw malformed(`a ${type} stands where a ${only} belongs`);
    return decodeFields({ type } as Partial<Message>, reader, table.names, table.codecs) as Message;
  };
  return {
    encode,
    decode: (reader) => decode(reader.u8(), reader, null),
    only: (type) =>
      ({ encode, decode: (reader) => decode(reader.u8(), reader, type) }) as Codec<unknown> as Codec<never>,
    decodeRest: (number, reader) => decode(number, reader, null),
  };
}

function malformed(what: string): PolderError {
  return new PolderError(
    'MalformedBytes',
    `Bytes are refused: ${what}. Another version of Polder may have written them.`,
  );
}

/**
 * Writes the value of a field and returns it, or returns the value that was written in its place. With it, a class lists its fields once,
 * for saving and for loading: `this.#term = field(varint, this.#term)`.
 */
export type Archive = <T>(codec: Codec<T>, value: NoInfer<T>) => T;

/** Something that can be saved and loaded. Equal states give equal bytes. */
export abstract class Archived {
  /** Saves or loads every field. */
  abstract archive(field: Archive): void;

  save(writer: ByteWriter): void {
    this.archive(savingTo(writer));
  }

  load(reader: ByteReader): void {
    this.archive(loadingFrom(reader));
  }
}

export function savingTo(writer: ByteWriter): Archive {
  return (codec, value) => {
    codec.encode(writer, value);
    return value;
  };
}

export function loadingFrom(reader: ByteReader): Archive {
  return (codec) => codec.decode(reader);
}

/** A part that saves itself. `create` returns the part to load. */
export function part<Part extends Pick<Archived, 'save' | 'load'>>(create: () => Part): Codec<Part> {
  return {
    encode: (writer, saved) => saved.save(writer),
    decode: (reader) => {
      const loaded = create();
      loaded.load(reader);
      return loaded;
    },
  };
}

/** Saves a part, or loads it into the same object. */
export function archivePart(field: Archive, same: Pick<Archived, 'save' | 'load'>): void {
  const codec = part(() => same);
  field(codec, same);
}
