/** Runtime validators for the arguments of the store's methods. */
import type { Compare, RequestOp } from '@polder/core/kv/internal';
import {
  ANYTHING,
  BOOLEAN,
  COUNT,
  createValidator,
  type FieldValidators,
  FUNCTION,
  fields,
  INTEGER,
  listOf,
  oneOf,
  PROPOSAL_FIELDS,
  type Validator,
  WAIT_OPTIONS,
  WELL_FORMED_STRING,
} from '../base/arguments.ts';
import { isUint8Array } from '../base/deep-clone.ts';
import type { CallOptions } from '../host/calls.ts';
import type { RangeInput, Span, TxnInput } from './kv-requests.ts';
import type { GrantOptions, PutOptions, ReadOptions, WatchInput, WriteOptions } from './store-client.ts';

const STRING_OR_BYTES = createValidator(
  (value) => typeof value === 'string' || isUint8Array(value),
  'a string or a Uint8Array',
);
export const BYTES: Validator = (value, name) =>
  (typeof value === 'string' ? WELL_FORMED_STRING : STRING_OR_BYTES)(value, name);
const LEASE = createValidator(
  (value) => typeof value === 'bigint' || typeof (value as { id?: unknown } | null)?.id === 'bigint',
  'a lease, or the id of one',
);

const PREFIX_SPAN = fields<Extract<Span, { prefix: unknown }>>({ prefix: BYTES }, 'prefix');
const FROM_TO_SPAN = fields<Extract<Span, { from: unknown }>>({ from: BYTES, to: BYTES }, 'from');
export const SPAN: Validator = (value, name) =>
  typeof value === 'object' && value !== null && 'prefix' in value
    ? PREFIX_SPAN(value, name)
    : FROM_TO_SPAN(value, name);
export const KEY_OR_SPAN: Validator = (value, name) =>
  typeof value === 'object' && !isUint8Array(value) ? SPAN(value, name) : BYTES(value, name);

const RANGE_FIELDS: FieldValidators<RangeInput> = {
  limit: COUNT,
  revision: INTEGER,
  order: oneOf('none', 'ascend', 'descend'),
  sortBy: oneOf('key', 'version', 'create', 'mod', 'value'),
  keysOnly: BOOLEAN,
  countOnly: BOOLEAN,
};
const WRITE_FIELDS = { ...PROPOSAL_FIELDS, previous: BOOLEAN };

export const GET_OPTIONS = fields<ReadOptions & Pick<RangeInput, 'revision'>>({
  ...WAIT_OPTIONS,
  local: BOOLEAN,
  revision: INTEGER,
});
export const READ_OPTIONS = fields<ReadOptions>({ ...WAIT_OPTIONS, local: BOOLEAN });
export const RANGE_OPTIONS = fields<ReadOptions & RangeInput>({ ...WAIT_OPTIONS, local: BOOLEAN, ...RANGE_FIELDS });
export const WRITE_OPTIONS = fields<WriteOptions>(WRITE_FIELDS);
export const PUT_OPTIONS = fields<PutOptions>({ ...WRITE_FIELDS, lease: LEASE });
export const KEEP_ALIVE_OPTIONS = fields<CallOptions & Pick<PutOptions, 'lease'>>(
  { ...WAIT_OPTIONS, lease: LEASE },
  'lease',
);
export const WATCH_OPTIONS = fields<WatchInput>({
  signal: WAIT_OPTIONS.signal,
  fromRevision: INTEGER,
  previous: BOOLEAN,
  onWaiting: FUNCTION,
});
export const GRANT_OPTIONS = fields<GrantOptions>(
  { ttlSeconds: createValidator((value) => Number.isFinite(value) && Number(value) >= 0, 'a number of seconds') },
  'ttlSeconds',
);

type OperationValidators<Type extends RequestOp['type']> = FieldValidators<Extract<RequestOp, { type: Type }>>;

const TXN_BRANCH = listOf((value, name) => validateOperation(value, name));
const COMPARISONS = listOf((value, name) => validateComparison(value, name));
const TXN_FIELDS: FieldValidators<TxnInput> = { compare: COMPARISONS, success: TXN_BRANCH, failure: TXN_BRANCH };
export const TRANSACTION = fields<TxnInput>(TXN_FIELDS);

const OPERATIONS: { readonly [Type in RequestOp['type']]: Validator } = {
  range: fields<OperationValidators<'range'>>(
    {
      type: ANYTHING,
      key: BYTES,
      rangeEnd: BYTES,
      limit: INTEGER,
      revision: INTEGER,
      sortOrder: ANYTHING,
      sortTarget: ANYTHING,
      serializable: BOOLEAN,
      keysOnly: BOOLEAN,
      countOnly: BOOLEAN,
      minModRevision: INTEGER,
      maxModRevision: INTEGER,
      minCreateRevision: INTEGER,
      maxCreateRevision: INTEGER,
      skipCount: BOOLEAN,
    },
    'key',
  ),
  put: fields<OperationValidators<'put'>>(
    {
      type: ANYTHING,
      key: BYTES,
      value: BYTES,
      lease: LEASE,
      prevKv: BOOLEAN,
      ignoreValue: BOOLEAN,
      ignoreLease: BOOLEAN,
    },
    'key',
  ),
  deleteRange: fields<OperationValidators<'deleteRange'>>(
    { type: ANYTHING, key: BYTES, rangeEnd: BYTES, prevKv: BOOLEAN },
    'key',
  ),
  txn: fields<OperationValidators<'txn'>>({ type: ANYTHING, ...TXN_FIELDS }, 'compare', 'success', 'failure'),
};

const COMPARE_TARGETS: { readonly [Target in Compare['target']]: readonly [string, Validator] } = {
  version: ['version', INTEGER],
  create: ['createRevision', INTEGER],
  mod: ['modRevision', INTEGER],
  lease: ['lease', LEASE],
  value: ['value', BYTES],
};

function validateOperation(value: unknown, name: string): string | null {
  const { type } = (value ?? {}) as { type?: unknown };
  const entry = Object.entries(OPERATIONS).find(([each]) => each === type);
  return entry === undefined ? oneOf(...Object.keys(OPERATIONS))(type, `${name}.type`) : entry[1](value, name);
}

function validateComparison(value: unknown, name: string): string | null {
  const { target } = (value ?? {}) as { target?: unknown };
  const entry = Object.entries(COMPARE_TARGETS).find(([each]) => each === target);
  if (entry === undefined) return oneOf(...Object.keys(COMPARE_TARGETS))(target, `${name}.target`);
  const [, [field, fieldValidator]] = entry;
  const commonFields = { target: ANYTHING, key: BYTES, rangeEnd: BYTES, result: ANYTHING };
  return fields<Record<string, unknown>>(
    { ...commonFields, [field]: fieldValidator },
    'key',
    'result',
    field,
  )(value, name);
}
