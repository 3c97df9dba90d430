/**
 * Parses a JSON request by the rules of ProtoJSON, as etcd's gateway does. On its own, @bufbuild/protobuf's `fromJson` accepts
 * malformed Base64 and hexadecimal integers, rejects `"1e3"`, and cannot see duplicate fields.
 */
import { type DescField, type DescMessage, type JsonValue, ScalarType } from '@bufbuild/protobuf';
import { GrpcCode, GrpcError } from '@polder/client/internal/grpc/status';

/** Matches a JSON string, and the colon after it if it is a field name. */
const STRING = /"([^"\\]*(?:\\.[^"\\]*)*")(\s*:)?/gs;
const NUMBER = /^(-?)(0|[1-9]\d*)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/;
/** Digits of the largest 64-bit integer. */
const MAX_DIGITS = 20;
const NON_INTEGER_TYPES: readonly ScalarType[] = [
  ScalarType.BOOL,
  ScalarType.STRING,
  ScalarType.BYTES,
  ScalarType.FLOAT,
  ScalarType.DOUBLE,
];

/**
 * The source text of a JSON number. It is kept because 64-bit ids do not fit into a double, and some clients do not
 * quote them.
 */
class NumberLiteral {
  readonly source: string;

  constructor(source: string) {
    this.source = source;
  }
}

/** `JSON.parse` with the reviver's `context.source` argument, which TypeScript's types still lack. */
const parseWithSource = JSON.parse as (
  json: string,
  revive: (key: string, value: unknown, context: { readonly source: string }) => unknown,
) => unknown;

/** Returns the request in the canonical form that `fromJson` reads correctly. Throws a GrpcError. */
export function parseRequest(type: DescMessage, json: string): JsonValue {
  return canonicalizeMessage(type, parseWithNumberedKeys(json));
}

export function invalidArgumentError(text: string): GrpcError {
  return new GrpcError(GrpcCode.invalidArgument, text);
}

/**
 * Parses JSON with each field name prefixed by a serial number and a colon, so that duplicate fields remain detectable.
 */
function parseWithNumberedKeys(json: string): unknown {
  let isValidUnicode = true;
  let serial = 0;
  try {
    const numberedJson = json.replace(STRING, (match, rest: string, colon?: string) =>
      colon === undefined ? match : `"${serial++}:${rest}:`,
    );
    const value = parseWithSource(numberedJson, (_, each, { source }) => {
      // A lone surrogate such as \ud800 would be replaced in UTF-8, which changes the string.
      if (typeof each === 'string') isValidUnicode &&= each.isWellFormed();
      return typeof each === 'number' ? new NumberLiteral(source) : each;
    });
    if (isValidUnicode) return value;
  } catch {
    throw invalidArgumentError('the request is not valid JSON');
  }
  throw invalidArgumentError('a string in the request is not valid Unicode');
}

/**
 * Drops unknown fields, because etcd ignores them. `fromJson` has an option for that, but the option also ignores
 * misspelt enum values. A value of the wrong JSON type is left for `fromJson` to reject.
 */
function canonicalizeMessage(type: DescMessage, json: unknown): JsonValue {
  if (json instanceof NumberLiteral) return Number(json.source);
  if (json === null || typeof json !== 'object' || Array.isArray(json)) return json as JsonValue;
  const fields = new Map<string, JsonValue>();
  for (const [numberedName, value] of Object.entries(json)) {
    const name = numberedName.slice(numberedName.indexOf(':') + 1);
    const field = type.fields.find((each) => each.name === name || each.jsonName === name);
    if (field === undefined) continue;
    if (fields.has(field.name)) throw invalidArgumentError(`${qualifiedName(field)} occurs twice`);
    const convert = (each: unknown): JsonValue => canonicalizeValue(field, each);
    fields.set(field.name, Array.isArray(value) ? value.map(convert) : convert(value));
  }
  return Object.fromEntries(fields);
}

function canonicalizeValue(field: DescField, json: unknown): JsonValue {
  const { message, scalar } = field;
  if (message !== undefined) return canonicalizeMessage(message, json);
  const isInteger = scalar !== undefined && !NON_INTEGER_TYPES.includes(scalar);
  if (json instanceof NumberLiteral) return isInteger ? canonicalizeInteger(field, json.source) : Number(json.source);
  if (typeof json !== 'string') return json as JsonValue;
  if (scalar === ScalarType.BYTES) return canonicalizeBase64(field, json);
  return isInteger ? canonicalizeInteger(field, json) : json;
}

/** Accepts any JSON number whose value is whole, such as `1.0` and `1e3`, and converts it without rounding. */
function canonicalizeInteger(field: DescField, text: string): string {
  const [, sign, whole, fraction = '', exponent = '0'] = NUMBER.exec(text) ?? [];
  if (whole === undefined) throw wrongTypeError(field);
  const digits = `${whole}${fraction}`;
  const firstNonZero = digits.search(/[1-9]/);
  if (firstNonZero === -1) return '0';
  const pointIndex = whole.length + Number(exponent);
  if (pointIndex <= firstNonZero || pointIndex - firstNonZero > MAX_DIGITS || /[1-9]/.test(digits.slice(pointIndex)))
    throw wrongTypeError(field);
  return `${sign}${digits.slice(firstNonZero, pointIndex).padEnd(pointIndex - firstNonZero, '0')}`;
}

/**
 * Accepts the standard or the URL-safe alphabet, with full padding or none. As in Go, line breaks are skipped. They
 * still count towards the input length, which determines whether padding is expected.
 */
function canonicalizeBase64(field: DescField, text: string): string {
  const unwrapped = text.replace(/[\r\n]/g, '');
  const isPadded = text.length % 4 === 0;
  const digits = isPadded ? unwrapped.slice(0, unwrapped.length - paddingLength(unwrapped)) : unwrapped;
  const hasValidLength = isPadded ? unwrapped.length % 4 === 0 : unwrapped.length % 4 !== 1;
  if (!hasValidLength || (/[^A-Za-z0-9+/]/.test(digits) && /[^\w-]/.test(digits))) throw wrongTypeError(field);
  return digits;
}

function paddingLength(base64: string): number {
  if (base64.endsWith('==')) return 2;
  return base64.endsWith('=') ? 1 : 0;
}

/** Creates the error for an invalid value. It never quotes the value, which may be a password. */
function wrongTypeError(field: DescField): GrpcError {
  return invalidArgumentError(`${qualifiedName(field)} has a value of the wrong type`);
}

function qualifiedName({ parent, name }: DescField): string {
  return `${parent.typeName}.${name}`;
}
