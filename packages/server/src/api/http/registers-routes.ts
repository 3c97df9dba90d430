/** Serves the registers as JSON (docs/REGISTERS.md, "Over HTTP"). */
import { utf8 } from '@polder/core';
import { RegisterError, type RegisterErrorCode } from '../../registers/error.ts';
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
]);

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
  // The register replica validates the combination of options.
  const options = { ...parseOptions(fields), signal } as object;
  if (path.endsWith('/range')) {
    const { entries, token, ...rest } = await registers.range(requireString(fields, 'prefix'), options);
    const items = entries.map(({ key, tag, value }) => ({ key, ...toValueFields(value), tag }));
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
    const items = siblings.map(({ value, tag }) => ({ ...toValueFields(value), tag }));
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
  throw invalidRequestError('the body is not a JSON object');
}

function parseOptions(fields: Fields): object {
  const { level, degradeTo, timeoutMs, token, tag, limit, context } = fields;
  for (const each of [timeoutMs, limit]) {
    if (each !== undefined && typeof each !== 'number')
      throw invalidRequestError('timeoutMs and limit must be numbers');
  }
  for (const each of [token, tag, context]) {
    if (each !== undefined && typeof each !== 'string')
      throw invalidRequestError('token, tag and context must be strings from an earlier response');
  }
  const knownOptions = { level, degradeTo, timeoutMs, tag, limit };
  const options = Object.fromEntries(Object.entries(knownOptions).filter(([, value]) => value !== undefined));
  return { ...options, ...decodeBase64Field('token', token), ...decodeBase64Field('context', context) };
}

function decodeBase64Field(name: string, value: unknown): object {
  return typeof value === 'string' ? { [name]: new Uint8Array(Buffer.from(value, 'base64')) } : {};
}

function requireString(fields: Fields, name: string): string {
  const value = fields[name];
  if (typeof value === 'string') return value;
  throw invalidRequestError(`${name} must be a string`);
}

function parseValue(fields: Fields): Uint8Array {
  const { value, valueBase64 } = fields;
  if (typeof value === 'string') return utf8(value);
  if (typeof valueBase64 === 'string') return new Uint8Array(Buffer.from(valueBase64, 'base64'));
  throw invalidRequestError('value must be a string; for bytes, use valueBase64');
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

function invalidRequestError(message: string): RegisterError {
  return new RegisterError('InvalidRequest', 'notApplied', { message });
}
