/** Builds plausible values for requests. In strings, `{n}` stands for a number that differs from request to request. */

/** The relevant subset of JSON Schema. Schemas come from the service, so any keyword may be missing. */
interface Schema {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly format?: string;
  readonly properties?: Readonly<Record<string, unknown>>;
  readonly required?: readonly string[];
  readonly items?: unknown;
  readonly allOf?: readonly unknown[];
  readonly anyOf?: readonly unknown[];
  readonly oneOf?: readonly unknown[];
  readonly enum?: readonly unknown[];
  readonly examples?: readonly unknown[];
  readonly const?: unknown;
  readonly example?: unknown;
  readonly default?: unknown;
  readonly minimum?: number;
  readonly exclusiveMinimum?: number | boolean;
  readonly minLength?: number;
  readonly maxLength?: number;
  readonly minItems?: number;
}

const MAX_DEPTH = 8;
const MAX_LENGTH = 100;
const EXAMPLES_BY_FORMAT: Readonly<Record<string, string>> = {
  email: 'user{n}@example.com',
  uuid: '00000000-0000-4000-8000-000000000001',
  date: '2024-01-02',
  'date-time': '2024-01-02T00:00:00Z',
  uri: 'https://example.com/',
  url: 'https://example.com/',
};
/**
 * Values for the fields of a user account. They override the schema's examples, because each request needs a different
 * account.
 */
const ACCOUNT_FIELDS: readonly (readonly [RegExp, unknown])[] = [
  [/e_?mail$/i, EXAMPLES_BY_FORMAT['email']],
  [/password/i, 'Password-123'],
  [/^(?:user_?name|login)$/i, 'user{n}'],
];
const OTHER_FIELDS: readonly (readonly [RegExp, unknown])[] = [
  [/^strategy$/, 'local'],
  [/(?:url|uri|image|avatar|website)$/i, EXAMPLES_BY_FORMAT['uri']],
  [/(?:[a-z]At|_at|^date|Date|_date)$/, EXAMPLES_BY_FORMAT['date-time']],
  [/^(?:is|has)[A-Z_]|^(?:done|completed|published|active|enabled)$/, true],
  [/^id$|[a-z]Id$|_id$|^age$/, 1],
  [/(?:amount|^count|quantity|qty|price|total|balance|size|number|version|value|delta|score|seats)$/i, 1],
  [/(?:List|^tags|^items|Ids)$/, []],
];

/** Returns a plausible value for a field, given only its name. */
export function exampleByName(name: string): unknown {
  return [...ACCOUNT_FIELDS, ...OTHER_FIELDS].find(([pattern]) => pattern.test(name))?.[1] ?? exampleString(name);
}

/** Returns a value that is likely to satisfy the schema. References are resolved in `document`. */
export function exampleFromSchema(rawSchema: unknown, document: unknown, name = '', depth = 0): unknown {
  const schema: Schema = Object(rawSchema);
  if (depth > MAX_DEPTH) return null;
  const buildNested = (each: unknown, field = name): unknown => exampleFromSchema(each, document, field, depth + 1);
  if (schema.$ref !== undefined) return buildNested(resolveReference(schema, document));
  const [type] = [schema.type ?? []].flat().filter((each) => each !== 'null');
  const accountValue = type === 'string' ? ACCOUNT_FIELDS.find(([pattern]) => pattern.test(name))?.[1] : undefined;
  const fixedValue = schema.const ?? schema.enum?.[0] ?? accountValue;
  const documentedValue =
    schema.properties === undefined ? (schema.example ?? schema.examples?.[0] ?? schema.default) : undefined;
  if ((fixedValue ?? documentedValue ?? null) !== null) return fixedValue ?? documentedValue;
  const alternative = (schema.oneOf ?? schema.anyOf)?.find((each) => Object(each).type !== 'null');
  if (alternative !== undefined && schema.properties === undefined) return buildNested(alternative);
  if (schema.allOf !== undefined) {
    const parts = schema.allOf.map((each) => buildNested(each));
    return typeof parts[0] === 'object' ? Object.assign({}, ...parts) : parts[0];
  }
  if (type === 'array')
    return Array.from({ length: Math.min(schema.minItems || 1, MAX_LENGTH) }, () => buildNested(schema.items));
  if (type !== 'object' && schema.properties === undefined) return exampleScalar(schema, type, name);
  const { properties = {}, required } = schema;
  // If no field is required, as is typical of updates, use all fields, because an empty body would change nothing.
  const names = Array.isArray(required) && required.length > 0 ? required : Object.keys(properties);
  const writableFields = names.filter((field) => Object(properties[field]).readOnly !== true);
  return Object.fromEntries(writableFields.map((field) => [field, buildNested(properties[field], field)]));
}

/** Follows a `$ref` within the document. Returns other values unchanged. */
export function resolveReference(value: unknown, document: unknown): unknown {
  const { $ref } = Object(value);
  if (typeof $ref !== 'string') return value;
  const segments = $ref.split('/').slice(1);
  return segments.reduce(
    (node, segment) => Object(node)[segment.replaceAll('~1', '/').replaceAll('~0', '~')],
    document,
  );
}

function exampleScalar(schema: Schema, type: string | undefined, name: string): unknown {
  const { format = '', minimum = 1, exclusiveMinimum, minLength = 0, maxLength = MAX_LENGTH } = schema;
  if (type === undefined) return exampleByName(name);
  if (type === 'boolean') return true;
  if (type !== 'string') return Math.max(1, minimum, typeof exclusiveMinimum === 'number' ? exclusiveMinimum + 1 : 1);
  const candidate = EXAMPLES_BY_FORMAT[format] ?? exampleByName(name);
  const text = typeof candidate === 'string' ? candidate : exampleString(name);
  // The three characters of `{n}` may be replaced by a single digit, so pad by two more to still reach `minLength`.
  const padded = text.padEnd(Math.min(minLength, MAX_LENGTH) + (text.includes('{n}') ? 2 : 0), 'x');
  return padded.length > maxLength ? 'x'.repeat(Math.min(maxLength, MAX_LENGTH)) : padded;
}

function exampleString(name: string): string {
  return `${name.replace(/[^a-z]/gi, '') || 'text'}{n}`;
}
