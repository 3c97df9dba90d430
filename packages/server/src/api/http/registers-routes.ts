/** Serves the registers as JSON (docs/reference/registers-api.md, "Over HTTP"). */
import { ANYTHING, createValidator, fields as objectWithFields, type Validator } from '../../base/arguments.ts';
import { invalidRequest, RegisterError, type RegisterErrorCode } from '../../registers/error.ts';
import type { RegistersClient, RegisterWriteResult } from '../../registers/registers-client.ts';
import type { Store } from '../../store/store.ts';
import { existsInKvStore } from '../registers/other-keyspace.ts';
import { readJsonBody, sendJson } from './bodies.ts';
import type { HttpRequest, HttpResponse } from './exchange.ts';

/** The HTTP method of each path. */
export const REGISTERS_PATHS: ReadonlyMap<string, 'GET' | 'POST'> = new Map([
  ['/polder/registers/read', 'POST'],
  ['/polder/registers/write', 'POST'],
  ['/polder/registers/delete', 'POST'],
  ['/polder/registers/range', 'POST'],
  ['/polder/registers/siblings', 'POST'],
  ['/polder/registers/status', 'GET'],
]);

/** Large enough for a session token plus a 1 MiB value, encoded as base64 or as an escaped string. */
const MAX_BODY_BYTES = 3 * 1024 * 1024;
/** Error codes that are the client's fault (HTTP 400). */
const CLIENT_ERRORS: ReadonlySet<RegisterErrorCode> = new Set([
  'InvalidRequest',
  'MalformedToken',
  'ForeignToken',
  'LevelRefused',
  'SiblingsOnly',
  'NoSiblings',
  'SiblingLimit',
  'MalformedContext',
  'TagMismatch',
  'BucketMismatch',
]);

const NUMBER = createValidator((value) => typeof value === 'number', 'a number');
/** Node's decoder would skip other characters, and so turn a damaged token into a new session. */
const BASE64 = createValidator(
  (value) => typeof value === 'string' && /^([\w+/-]{2,}=*)?$/.test(value.replaceAll(/\s/g, '')),
  'a string in base64',
);
// `RegistersClient` validates the fields that it gets unchanged.
const COMMON = { level: ANYTHING, degradeTo: ANYTHING, timeoutMs: NUMBER, maxWaitMs: NUMBER, token: BASE64 };
const READ = { key: ANYTHING, ...COMMON };
const DELETE = { ...READ, tag: ANYTHING, context: BASE64, copies: ANYTHING };
const BODY_VALIDATORS: Readonly<Record<string, Validator>> = {
  read: bodyWith(READ),
  siblings: bodyWith(READ),
  delete: bodyWith(DELETE),
  write: bodyWith({ ...DELETE, value: ANYTHING, valueBase64: BASE64, ttlMs: NUMBER }),
  range: bodyWith({ prefix: ANYTHING, ...COMMON, limit: NUMBER, cursor: ANYTHING }),
};
/** The names that other stores use, for which no similar spelling would be suggested. */
const FOREIGN_NAMES = { consistency: 'level', ttl: 'ttlMs', after: 'cursor' };

function bodyWith(validators: Readonly<Record<string, Validator>>): Validator {
  const validate = objectWithFields<Fields>(validators);
  return (body, name) => {
    const [wrong, right] =
      Object.entries(FOREIGN_NAMES).find(([each, own]) => each in Object(body) && own in validators) ?? [];
    return wrong === undefined ? validate(body, name) : `${name} has no field "${wrong}": you may mean ${right}`;
  };
}

interface RegistersContext {
  readonly registers: RegistersClient | null;
  readonly store: Store;
}

export async function serveRegisters(
  path: string,
  request: HttpRequest,
  response: HttpResponse,
  { registers, store }: RegistersContext,
): Promise<void> {
  try {
    if (registers === null) throw new RegisterError('NotServed', 'notApplied');
    if (path === '/polder/registers/status') return sendJson(response, 200, registers.status());
    const json = await readJsonBody(request, response, MAX_BODY_BYTES);
    if (json === null) return;
    const disconnectController = new AbortController();
    response.once('close', () => disconnectController.abort());
    sendJson(response, 200, await executeRequest(path, parseBody(json), disconnectController.signal, registers, store));
  } catch (error) {
    if (!(error instanceof RegisterError)) throw error;
    const { code, outcome, message, reached, tag } = error;
    const status = CLIENT_ERRORS.has(code) ? 400 : outcome === 'unknown' ? 504 : 503;
    sendJson(response, status, { error: { code, outcome, message, reached, tag } });
  }
}

type Fields = Readonly<Record<string, unknown>>;

async function executeRequest(
  path: string,
  fields: Fields,
  signal: AbortSignal,
  registers: RegistersClient,
  store: Store,
): Promise<object> {
  const problem = BODY_VALIDATORS[path.slice(path.lastIndexOf('/') + 1)]?.(fields, 'body') ?? null;
  if (problem !== null) throw invalidRequest(problem);
  // The register replica validates the combination of options.
  const options = { ...parseOptions(fields), signal } as object;
  if (path.endsWith('/range')) {
    const { entries, token, ...rest } = await registers.range(requireString(fields, 'prefix'), options);
    const items = entries.map(({ key, value, ...entry }) => ({ key, ...toValueFields(value), ...entry }));
    return { ...rest, ...toTokenField(token), entries: items };
  }
  const key = requireString(fields, 'key');
  if (path.endsWith('/read')) {
    const { value, token, ...rest } = await registers.read(key, options);
    const storeHint = value === null && (await existsInKvStore(store, key)) ? { isInStore: true } : {};
    return { key, ...toValueFields(value), ...rest, ...toTokenField(token), ...storeHint };
  }
  if (path.endsWith('/siblings')) {
    const { siblings, context, token, ...rest } = await registers.siblings(key, options);
    const items = siblings.map(({ value, ...sibling }) => ({ ...toValueFields(value), ...sibling }));
    return { key, siblings: items, context: base64(context), ...rest, ...toTokenField(token) };
  }
  const { token, ...rest } = await writeOrDelete(path, key, fields, options, registers);
  return { key, ...rest, ...toTokenField(token) };
}

function writeOrDelete(
  path: string,
  key: string,
  fields: Fields,
  options: object,
  registers: RegistersClient,
): Promise<RegisterWriteResult> {
  const usesSiblings = fields['context'] !== undefined;
  if (path.endsWith('/delete')) {
    return usesSiblings ? registers.deleteSiblings(key, options) : registers.delete(key, options);
  }
  const value = parseValue(fields);
  return usesSiblings ? registers.writeSibling(key, value, options) : registers.write(key, value, options);
}

function parseBody(json: string): Fields {
  try {
    const value: unknown = JSON.parse(json);
    if (typeof value === 'object' && value !== null) return value as Fields;
  } catch {}
  throw invalidRequest('the body is not a JSON object');
}

function parseOptions(fields: Fields): object {
  const { level, degradeTo, timeoutMs, maxWaitMs, token, tag, limit, cursor, context, ttlMs, copies } = fields;
  const knownOptions = { level, degradeTo, timeoutMs, maxWaitMs, tag, limit, cursor, ttlMs, copies };
  const options = Object.fromEntries(Object.entries(knownOptions).filter(([, value]) => value !== undefined));
  return { ...options, ...decodeBase64Field('token', token), ...decodeBase64Field('context', context) };
}

function decodeBase64Field(name: string, value: unknown): object {
  return typeof value === 'string' ? { [name]: new Uint8Array(Buffer.from(value, 'base64')) } : {};
}

function requireString(fields: Fields, name: string): string {
  const value = fields[name];
  if (typeof value === 'string') return value;
  throw invalidRequest(`${name} must be a string`);
}

function parseValue(fields: Fields): string | Uint8Array {
  const { value, valueBase64 } = fields;
  if (typeof value === 'string' && valueBase64 !== undefined)
    throw invalidRequest('give value or valueBase64, not both');
  if (typeof value === 'string') return value;
  if (typeof valueBase64 === 'string') return new Uint8Array(Buffer.from(valueBase64, 'base64'));
  throw invalidRequest('value must be a string; for bytes, use valueBase64');
}

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

function toValueFields(value: Uint8Array | null): object {
  if (value === null) return { value };
  try {
    return { value: decoder.decode(value) };
  } catch {
    return { valueBase64: base64(value) };
  }
}

function toTokenField(token: Uint8Array | null): object {
  return token === null ? {} : { token: base64(token) };
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('base64');
}
