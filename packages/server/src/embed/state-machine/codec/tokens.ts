/**
 * The extended format, for values that JSON destroys. After a header line, each line is a JSON array of tokens, which
 * describe the value in depth-first order. A token is a JSON primitive, which stands for itself, or a tag.
 *
 *   value  = primitive | ["bigint", digits] | ["number", text] | ["undefined"] | ["ref", ordinal] | object
 *   object = ["{"] (name value)* []  |  opening-tag item* (["fields"] (name value)*)? []
 *
 * Items are the elements of an array or a set, or the keys and values of a map. `ordinal` counts the opened objects.
 */
import { utf8 } from '@polder/core';

/** No JSON text begins like this. Releases that know only JSON fail to parse it, and quote it in their error. */
export const EXTENDED_HEADER = utf8('Upgrade Polder\n');
export const NEWLINE = 0x0a;

export const ERROR_CLASSES = { EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError, Error };
/** The views that JSON destroys. The other typed arrays keep their JSON form. */
export const VIEW_CLASSES = { DataView, BigInt64Array, BigUint64Array };

export type OpeningTag =
  | readonly ['{' | 'Map' | 'Set']
  /** The elements after an array's first hole are fields. */
  | readonly ['[', length: number]
  | readonly ['RegExp', source: string, flags: string]
  /** The items are the names and values of non-enumerable properties. */
  | readonly ['Error', className: keyof typeof ERROR_CLASSES]
  /** The items are consecutive slices in base64. */
  | readonly ['ArrayBuffer' | keyof typeof VIEW_CLASSES, byteLength: number];

export type Token =
  | string
  | number
  | boolean
  | null
  | OpeningTag
  | readonly ['bigint' | 'number', string]
  | readonly ['ref', number]
  | readonly ['undefined']
  | readonly ['fields']
  | readonly [];
