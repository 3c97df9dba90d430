/**
 * Workloads for the key-value store. Each names a checker model and uses that model's operations.
 *
 * `begin` chooses an operation, using `draw(n)` for a random integer below n and `fresh()` for a unique value. `next`
 * gets the responses so far, and returns the operation's next request or its result.
 */

import { COUNT, checkArgument, fields, POSITIVE } from '../../../../base/argument-checks.ts';
import type { Json } from '../../../simulation/protocol.ts';
import {
  type ClientOperation,
  done,
  type Step,
  type Workload,
  type WorkloadContext,
} from '../../../simulation/workloads/workload.ts';
import type { StoreRequest } from '../types.ts';
import { chooseKey, KEY_FIELDS, type KeyOptions } from './key-choice.ts';
import { kvRegisters } from './kv-registers.ts';
import {
  findValue,
  get,
  getKvs,
  guardedTxn,
  hasModRevision,
  hasValue,
  list,
  proposeStep,
  put,
  readStep,
  remove,
  succeeded,
} from './kv-requests.ts';

const KEY_OPTIONS = fields<KeyOptions>(KEY_FIELDS);

type KvWorkload = Workload<StoreRequest>;
type KvStep = Step<StoreRequest>;

/** Workloads for protocols that replicate Polder's key-value store. */
export const kv = {
  /** Reads, writes of unique values, and compare-and-sets: `read`, `write v`, `cas [old, new]`. */
  registers: kvRegisters,

  /** A log of values: `append v`, and `read`, which returns all values in order. */
  appends(options: KeyOptions = {}): KvWorkload {
    checkArgument(KEY_OPTIONS, options, 'options', 'kv.appends({ keys: 3 })');
    return {
      name: 'appends',
      model: 'append-log',
      begin: (context) => chooseReadOrWrite('append', chooseKey(options, context), context),
      next({ f, key, value }, responses) {
        if (f === 'read')
          return responses.length === 0 ? readStep(get(key)) : done(findValue(responses[0], key).value ?? []);
        return readModifyWrite(key, responses, (log) => [...((log ?? []) as readonly Json[]), value], value);
      },
    };
  },

  /** A counter: `add n`, and `read`, which returns the sum. */
  counters(options: KeyOptions = {}): KvWorkload {
    checkArgument(KEY_OPTIONS, options, 'options', 'kv.counters({ keys: 3 })');
    return {
      name: 'counters',
      model: 'counter',
      begin: (context) => {
        const key = chooseKey(options, context);
        return context.draw(2) === 0 ? { f: 'read', key, value: null } : { f: 'add', key, value: 1 + context.draw(9) };
      },
      next({ f, key, value }, responses) {
        if (f === 'read')
          return responses.length === 0 ? readStep(get(key)) : done(findValue(responses[0], key).value ?? 0);
        return readModifyWrite(key, responses, (sum) => Number(sum ?? 0) + Number(value), value);
      },
    };
  },

  /** A set that only grows: `add v`, and `read`, which returns all elements in ascending order. */
  sets(): KvWorkload {
    return {
      name: 'sets',
      model: 'set',
      begin: (context) => chooseReadOrWrite('add', 'set', context),
      next({ f, value }, responses) {
        if (f === 'add')
          return responses.length === 0 ? proposeStep(put(`set/${JSON.stringify(value)}`, value)) : done(value);
        if (responses.length === 0) return readStep(list('set/'));
        return done(
          getKvs(responses[0])
            .map((element) => JSON.parse(element.value))
            .sort((a: number, b: number) => a - b),
        );
      },
    };
  },

  /** A first-in, first-out queue: `enqueue v`, and `dequeue`, which returns the oldest value or null. */
  queue(): KvWorkload {
    return {
      name: 'queue',
      model: 'queue',
      begin: ({ draw, fresh }) =>
        draw(2) === 0 ? { f: 'enqueue', key: 'queue', value: fresh() } : { f: 'dequeue', key: 'queue', value: null },
      next({ f, value }, responses) {
        if (f === 'enqueue')
          return responses.length === 0 ? proposeStep(put(`queue/${JSON.stringify(value)}`, value)) : done(value);
        const [listResponse] = responses;
        if (listResponse === undefined) return readStep(list('queue/', 1));
        const oldest = getKvs(listResponse)[0];
        if (oldest === undefined) return done(null);
        if (responses.length === 1)
          return proposeStep(guardedTxn([hasModRevision(oldest.key, oldest.mod)], [remove(oldest.key)]));
        return succeeded(responses[1]) ? done(JSON.parse(oldest.value)) : done(null, 'fail');
      },
    };
  },

  /**
   * Locks: `acquire` fails while another client holds the lock, and `release` fails for clients that do not hold it.
   * The value identifies the acquisition.
   */
  locks(options: KeyOptions = {}): KvWorkload {
    checkArgument(KEY_OPTIONS, options, 'options', 'kv.locks({ keys: 3 })');
    return {
      name: 'locks',
      model: 'lock',
      begin: (context) => {
        const lastSuccess = context.last();
        // Each acquisition has its own value, so a release with an unknown outcome never frees a later acquisition. If
        // such a release did take effect, every retry fails, and the acquisition remains the client's last success. To
        // avoid retrying forever, the client sometimes skips the release and acquires another lock.
        if (lastSuccess?.f === 'acquire' && context.draw(4) > 0)
          return { f: 'release', key: lastSuccess.key, value: lastSuccess.value };
        const key = chooseKey(options, context);
        // A lock stays locked if its holder never learns that the acquisition succeeded, so switch to new keys
        // periodically.
        const value = context.fresh();
        return { f: 'acquire', key: `${key}-${value >> 5}`, value };
      },
      next({ f, key, value }, responses) {
        if (responses.length > 0) return succeeded(responses[0]) ? done(value) : done(value, 'fail');
        if (f === 'acquire') return proposeStep(guardedTxn([hasModRevision(key, 0)], [put(key, value)]));
        return proposeStep(guardedTxn([hasValue(key, value)], [remove(key)]));
      },
    };
  },

  /** Accounts whose total never changes: `transfer {from, to, amount}`, and `read`, which returns all balances. */
  bank(options: { readonly accounts?: number; readonly total?: number } = {}): KvWorkload {
    checkArgument(
      fields({ accounts: POSITIVE, total: COUNT }),
      options,
      'options',
      'kv.bank({ accounts: 4, total: 100 })',
    );
    const { accounts = 4, total = 100 } = options;
    return {
      name: 'bank',
      model: `bank ${total}`,
      begin: ({ draw }) => {
        if (draw(3) === 0) return { f: 'read', key: 'bank', value: null };
        const from = draw(accounts);
        const to = (from + 1 + draw(accounts - 1)) % accounts;
        return { f: 'transfer', key: 'bank', value: { from, to, amount: 1 + draw(10) } };
      },
      next: (operation, responses) => nextBankStep(operation, responses, accounts, total),
    };
  },

  /**
   * Transactions that read lists and append to them, in the format of the Elle checker:
   * `txn [['append', k, v], ['r', k, null], …]`.
   */
  transactions(options: { readonly keys?: number } = {}): KvWorkload {
    const { keys = 3 } = options;
    return {
      name: 'transactions',
      model: 'list-append',
      begin: ({ draw, fresh }) => {
        const length = 1 + draw(3);
        const value = Array.from({ length }, (): Json => {
          const key = `list-${draw(keys)}`;
          return draw(2) === 0 ? ['r', key, null] : ['append', key, fresh()];
        });
        return { f: 'txn', key: '', value };
      },
      next: (operation, responses) => nextTransactionStep(operation, responses),
    };
  },
};

function chooseReadOrWrite(writeFunction: string, key: string, { draw, fresh }: WorkloadContext): ClientOperation {
  return draw(3) === 0 ? { f: 'read', key, value: null } : { f: writeFunction, key, value: fresh() };
}

/**
 * Reads the value, then writes the changed value if nobody has modified the key in between. Otherwise the operation
 * fails without effect.
 */
function readModifyWrite(
  key: string,
  responses: readonly Json[],
  change: (old: Json) => Json,
  resultValue: Json,
): KvStep {
  if (responses.length === 0) return readStep(get(key));
  const { value: old, mod } = findValue(responses[0], key);
  if (responses.length === 1) return proposeStep(guardedTxn([hasModRevision(key, mod)], [put(key, change(old))]));
  return succeeded(responses[1]) ? done(resultValue) : done(resultValue, 'fail');
}

function nextBankStep(
  { f, value }: ClientOperation,
  responses: readonly Json[],
  accounts: number,
  total: number,
): KvStep {
  const openingBalance = total / accounts;
  const names = Array.from({ length: accounts }, (_, i) => `bank/${i}`);
  if (responses.length === 0) return readStep(list('bank/'));
  const balances = names.map((name) => findValue(responses[0], name));
  if (f === 'read') return done(balances.map((balance) => Number(balance.value ?? openingBalance)));
  if (responses.length > 1) return succeeded(responses[1]) ? done(value) : done(value, 'fail');
  const { from, to, amount } = value as { from: number; to: number; amount: number };
  const [source, target] = [balances[from], balances[to]];
  if (source === undefined || target === undefined) return done(value, 'fail');
  const remainingBalance = Number(source.value ?? openingBalance) - amount;
  if (remainingBalance < 0) return done(value, 'fail');
  const changes = [
    put(`bank/${from}`, remainingBalance),
    put(`bank/${to}`, Number(target.value ?? openingBalance) + amount),
  ];
  return proposeStep(
    guardedTxn([hasModRevision(`bank/${from}`, source.mod), hasModRevision(`bank/${to}`, target.mod)], changes),
  );
}

/**
 * Reads all lists first, then appends only if no list that the transaction accesses has changed. This makes the
 * transactions strictly serializable.
 */
function nextTransactionStep({ value }: ClientOperation, responses: readonly Json[]): KvStep {
  const operations = value as readonly (readonly [string, string, Json])[];
  if (responses.length === 0) return readStep(list('list-'));
  const usedKeys = [...new Set(operations.map(([, key]) => key))];
  const lists = new Map(usedKeys.map((key) => [key, (findValue(responses[0], key).value ?? []) as readonly Json[]]));
  const writtenKeys = new Set<string>();
  const results = operations.map(([kind, key, element]): Json => {
    if (kind === 'r') return ['r', key, lists.get(key) ?? []];
    lists.set(key, [...(lists.get(key) ?? []), element]);
    writtenKeys.add(key);
    return ['append', key, element];
  });
  if (writtenKeys.size === 0) return done(results);
  if (responses.length > 1) return succeeded(responses[1]) ? done(results) : done(value, 'fail');
  const compare = usedKeys.map((key) => hasModRevision(key, findValue(responses[0], key).mod));
  return proposeStep(
    guardedTxn(
      compare,
      [...writtenKeys].map((key) => put(key, lists.get(key) ?? [])),
    ),
  );
}
