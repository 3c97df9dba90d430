/** Parses comparisons and operations of a transaction, in etcdctl's syntax. */

import * as rpc from '@polder/client/internal/generated/etcdserverpb/rpc';
import { createMessage } from '../create-message.ts';
import { CommandError, usageError } from '../exit-code.ts';

const encoder = new TextEncoder();
const EMPTY = new Uint8Array(0);

/** Parses a comparison such as `value("k") = "v"` or `version("k") > "0"`. The other targets are `create` and `mod`. */
export function parseCompare(text: string): rpc.Compare {
  const match = /^\s*(value|val|version|ver|create|c|mod|m)\(\s*(.+?)\s*\)\s*(!=|=|<|>)\s*(.*?)\s*$/.exec(text);
  if (match === null) {
    throw usageError(
      `"${text}" is not a comparison. Use value("key") = "text", or version|create|mod("key") =|!=|<|> "number".`,
    );
  }
  const [, target = '', key = '', operator = '', operand = ''] = match;
  const { EQUAL, GREATER, LESS, NOT_EQUAL } = rpc.Compare_CompareResult;
  const result = operator === '=' ? EQUAL : operator === '>' ? GREATER : operator === '<' ? LESS : NOT_EQUAL;
  const base = { result, key: encoder.encode(unquote(key)), rangeEnd: EMPTY };
  const targets = rpc.Compare_CompareTarget;
  if (target.startsWith('val')) {
    return { ...base, target: targets.VALUE, targetUnion: { $case: 'value', value: encoder.encode(unquote(operand)) } };
  }
  const value = parseInteger(unquote(operand), text);
  if (target.startsWith('ver')) return { ...base, target: targets.VERSION, targetUnion: { $case: 'version', value } };
  if (target.startsWith('c')) {
    return { ...base, target: targets.CREATE, targetUnion: { $case: 'createRevision', value } };
  }
  return { ...base, target: targets.MOD, targetUnion: { $case: 'modRevision', value } };
}

/** Parses `put key value`, `get key` or `del key`. */
export function parseOperation(text: string): rpc.RequestOp {
  const [verb = '', key, value, ...rest] = splitWords(text);
  if (key === undefined || rest.length > 0) throw invalidOperationError(text);
  const keyBytes = encoder.encode(key);
  if (verb === 'put' && value !== undefined) {
    const put = createMessage(rpc.PutRequest, { key: keyBytes, value: encoder.encode(value) });
    return { request: { $case: 'requestPut', value: put } };
  }
  if (verb === 'get' && value === undefined) {
    return { request: { $case: 'requestRange', value: createMessage(rpc.RangeRequest, { key: keyBytes }) } };
  }
  if (verb === 'del' && value === undefined) {
    return { request: { $case: 'requestDeleteRange', value: { key: keyBytes, rangeEnd: EMPTY, prevKv: false } } };
  }
  throw invalidOperationError(text);
}

function invalidOperationError(text: string): CommandError {
  return usageError(`"${text}" is not an operation. Use: put key value, get key or del key.`);
}

function splitWords(text: string): string[] {
  return (text.match(/"(?:[^"\\]|\\.)*"|\S+/g) ?? []).map(unquote);
}

function unquote(text: string): string {
  if (!text.startsWith('"')) return text;
  try {
    return JSON.parse(text) as string;
  } catch {
    throw usageError(`${text} is not a valid quoted string.`);
  }
}

function parseInteger(text: string, comparison: string): bigint {
  if (!/^\d{1,18}$/.test(text)) throw usageError(`"${comparison}" compares with "${text}", which is not a number.`);
  return BigInt(text);
}
