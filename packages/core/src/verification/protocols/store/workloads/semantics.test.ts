/** Tests the semantics of each workload against the key-value store itself, both sequentially and interleaved. */
import { describe, expect, it } from 'vitest';
import { randomAt, scaleRandom } from '../../../../base/random.ts';
import { encodeKvRequest } from '../../../../kv/codec.ts';
import { KvStateMachine } from '../../../../kv/state-machine.ts';
import type { Completion, Json } from '../../../simulation/protocol.ts';
import { type ClientOperation, directWorkload, type Workload } from '../../../simulation/workloads/workload.ts';
import { raft } from '../../raft/protocol.ts';
import type { StoreRequest } from '../types.ts';
import { kv } from './kv.ts';
import { READ_HEAVY, WRITE_HEAVY } from './kv-registers.ts';

const OPERATION_COUNT = 400;
const { answerOf } = raft(1);

class Store {
  readonly #machine = new KvStateMachine();

  execute({ kind, request }: StoreRequest): Json {
    const index = this.#machine.appliedIndex() + 1;
    const origin = { member: 1, boot: 1, sequence: index, acknowledgedThrough: 0 };
    if (kind === 'read') {
      const answer = this.#machine.query(request);
      return answerOf({ type: 'answer', index, term: 1, answer }).value;
    }
    const result = this.#machine.apply({ term: 1, index, origin, command: encodeKvRequest(request) });
    if (result === null) throw new Error('expected a new proposal to be executed, not deduplicated');
    return answerOf({ type: 'applied', index, term: 1, result }).value;
  }
}

interface CompletedOperation {
  readonly client: number;
  readonly f: string;
  readonly key: string;
  readonly argument: Json;
  readonly completion: Completion;
  readonly value: Json;
}

/** Runs the remaining steps of an operation. */
function runToCompletion(
  workload: Workload<StoreRequest>,
  store: Store,
  invocation: ClientOperation,
  responses: Json[] = [],
): { readonly completion: Completion; readonly value: Json } {
  for (;;) {
    const step = workload.next(invocation, responses);
    if (step.type === 'done') return step;
    responses.push(store.execute(step.request));
  }
}

class Clients {
  readonly store = new Store();
  readonly history: CompletedOperation[] = [];
  readonly #workload: Workload<StoreRequest>;
  readonly #seed: number;
  readonly #successfulOperations: CompletedOperation[] = [];
  #randomIndex = 0;
  #lastUniqueValue = 0;

  constructor(workload: Workload<StoreRequest>, seed: number) {
    this.#workload = workload;
    this.#seed = seed;
  }

  nextInvocation(client: number): ClientOperation {
    const ownOperations = this.#successfulOperations.filter((operation) => operation.client === client);
    const context = {
      draw: (bound: number) => scaleRandom(randomAt(this.#seed, 1, client, this.#randomIndex++), bound),
      fresh: () => ++this.#lastUniqueValue,
      known: (key: string) => ownOperations.findLast((operation) => operation.key === key) ?? null,
      last: () => ownOperations.at(-1) ?? null,
    };
    return this.#workload.begin(context);
  }

  perform(
    client: number,
    invocation: ClientOperation = this.nextInvocation(client),
    responses: Json[] = [],
  ): CompletedOperation {
    const { f, key, value: argument } = invocation;
    const { completion, value } = runToCompletion(this.#workload, this.store, invocation, responses);
    const operation = { client, f, key, argument, completion, value };
    this.history.push(operation);
    if (completion === 'ok') this.#successfulOperations.push(operation);
    return operation;
  }
}

function runSequentially(workload: Workload<StoreRequest>, seed = 1): readonly CompletedOperation[] {
  const clients = new Clients(workload, seed);
  for (let i = 0; i < OPERATION_COUNT; i++) clients.perform(i % 3);
  return clients.history;
}

/** Returns the successful operations of type `f`. Tests count them, because a check of zero operations is vacuous. */
const filterSuccessful = (history: readonly CompletedOperation[], f: string): CompletedOperation[] =>
  history.filter((operation) => operation.f === f && operation.completion === 'ok');

describe('sequential operations', () => {
  it.each([
    ['balanced', kv.registers()],
    ['read-heavy', kv.registers({ mix: READ_HEAVY })],
    ['write-heavy', kv.registers({ mix: WRITE_HEAVY, keys: 5, hot: true })],
  ])('%s registers hold the last written value, and a cas succeeds only on the expected value', (_, workload) => {
    const history = runSequentially(workload);
    const registers = new Map<string, Json>();
    for (const { f, key, argument, completion, value } of history) {
      const current = registers.get(key) ?? null;
      if (f === 'read') expect(value).toEqual(current);
      if (f === 'write') registers.set(key, argument);
      if (f !== 'cas') continue;
      const [old, next] = argument as readonly [Json, Json];
      expect(completion).toBe(old === current ? 'ok' : 'fail');
      if (completion === 'ok') registers.set(key, next);
    }
    expect(filterSuccessful(history, 'cas').length).toBeGreaterThan(2);
    expect(history.filter(({ completion }) => completion === 'fail').length).toBeGreaterThan(2);
  });

  it('logs return every appended value in order', () => {
    const history = runSequentially(kv.appends());
    const logs = new Map<string, Json[]>();
    for (const { f, key, argument, completion, value } of history) {
      expect(completion).toBe('ok');
      const log = logs.get(key) ?? [];
      if (f === 'read') expect(value).toEqual(log);
      else logs.set(key, [...log, argument]);
    }
    expect(filterSuccessful(history, 'read').length).toBeGreaterThan(50);
  });

  it('counters return the sum of what was added', () => {
    const history = runSequentially(kv.counters());
    const sums = new Map<string, number>();
    for (const { f, key, argument, value } of history) {
      const sum = sums.get(key) ?? 0;
      if (f === 'read') expect(value).toBe(sum);
      else sums.set(key, sum + Number(argument));
    }
    expect(filterSuccessful(history, 'add').length).toBeGreaterThan(100);
  });

  it('sets return each added element once, in ascending order', () => {
    const history = runSequentially(kv.sets());
    const added: number[] = [];
    for (const { f, argument, value } of history) {
      if (f === 'read') expect(value).toEqual(added.toSorted((a, b) => a - b));
      else added.push(Number(argument));
    }
    expect(added.length).toBeGreaterThan(100);
  });

  it('queues return the oldest value first, each value once, and null when they are empty', () => {
    const history = runSequentially(kv.queue());
    const queue: Json[] = [];
    let emptyDequeues = 0;
    for (const { f, argument, completion, value } of history) {
      expect(completion).toBe('ok');
      if (f === 'enqueue') queue.push(argument);
      else if (queue.length > 0) expect(value).toEqual(queue.shift());
      else emptyDequeues += value === null ? 1 : Number.NaN;
    }
    expect(emptyDequeues).toBeGreaterThan(0);
    expect(filterSuccessful(history, 'dequeue').length).toBeGreaterThan(100);
  });

  it('locks have one holder at a time, and only the holder can release them', () => {
    const history = runSequentially(kv.locks());
    const holders = new Map<string, CompletedOperation>();
    for (const operation of history) {
      const { client, f, key, argument, completion } = operation;
      const holder = holders.get(key);
      if (f === 'acquire') {
        expect(completion).toBe(holder === undefined ? 'ok' : 'fail');
        if (holder === undefined) holders.set(key, operation);
      } else {
        expect(holder).toMatchObject({ client, argument });
        expect(completion).toBe('ok');
        holders.delete(key);
      }
    }
    expect(filterSuccessful(history, 'acquire').length).toBeGreaterThan(50);
    expect(filterSuccessful(history, 'release').length).toBeGreaterThan(50);
    expect(history.filter(({ completion }) => completion === 'fail').length).toBeGreaterThan(10);
  });

  it('a lock cannot be released by another client', () => {
    const [workload, store] = [kv.locks(), new Store()];
    const perform = (f: string, value: number): Completion =>
      runToCompletion(workload, store, { f, key: 'l', value }).completion;
    expect(perform('release', 1)).toBe('fail');
    expect(perform('acquire', 1)).toBe('ok');
    expect([perform('acquire', 2), perform('release', 2)]).toEqual(['fail', 'fail']);
    expect([perform('release', 1), perform('acquire', 2)]).toEqual(['ok', 'ok']);
  });

  it('a bank moves money without creating or losing any, and no account is overdrawn', () => {
    const history = runSequentially(kv.bank({ accounts: 4, total: 40 }));
    const balances = [10, 10, 10, 10];
    for (const { f, argument, completion, value } of history) {
      if (f === 'read') {
        expect(value).toEqual(balances);
        continue;
      }
      const { from, to, amount } = argument as { from: number; to: number; amount: number };
      expect(from).not.toBe(to);
      expect(completion).toBe((balances[from] ?? 0) >= amount ? 'ok' : 'fail');
      if (completion === 'fail') continue;
      balances[from] = (balances[from] ?? 0) - amount;
      balances[to] = (balances[to] ?? 0) + amount;
    }
    expect(balances.reduce((sum, balance) => sum + balance, 0)).toBe(40);
    expect(filterSuccessful(history, 'transfer').length).toBeGreaterThan(50);
  });

  it('transactions see both earlier appends and their own appends', () => {
    const history = runSequentially(kv.transactions());
    const lists = new Map<string, Json[]>();
    for (const { argument, completion, value } of history) {
      expect(completion).toBe('ok');
      for (const [i, [kind, key, element]] of (argument as [string, string, Json][]).entries()) {
        const list = lists.get(key) ?? [];
        if (kind === 'append') lists.set(key, [...list, element]);
        const expected = kind === 'append' ? element : list;
        expect((value as [string, string, Json][])[i]).toEqual([kind, key, expected]);
      }
    }
    expect([...lists.values()].flat().length).toBeGreaterThan(100);
  });
});

describe('an operation interleaved with another', () => {
  const WORKLOADS: readonly (readonly [string, Workload<StoreRequest>])[] = [
    ['appends', kv.appends({ keys: 1 })],
    ['counters', kv.counters({ keys: 1 })],
    ['queue', kv.queue()],
    ['bank', kv.bank({ accounts: 3, total: 30 })],
    ['transactions', kv.transactions({ keys: 1 })],
  ];

  it.each(WORKLOADS)('either fails without effect or is atomic in the %s workload', (_, workload) => {
    let failureCount = 0;
    for (let seed = 1; seed <= 60; seed++) {
      const clients = new Clients(workload, seed);
      for (let i = 0; i < 6; i++) clients.perform(i % 3);
      const invocation = clients.nextInvocation(0);
      const firstStep = workload.next(invocation, []);
      if (firstStep.type === 'done') continue;
      const responses = [clients.store.execute(firstStep.request)];
      if (firstStep.changes) continue;
      // Another client runs before the first one has written anything.
      clients.perform(1);
      const stateBefore = dumpState(clients.store);
      const { completion } = clients.perform(0, invocation, responses);
      const hasChanged = dumpState(clients.store) !== stateBefore;
      if (completion === 'fail') expect(hasChanged, `seed ${seed}`).toBe(false);
      if (completion === 'fail') failureCount++;
      if (workload.name !== 'bank') continue;
      const { value: balances } = runToCompletion(workload, clients.store, { f: 'read', key: 'bank', value: null });
      expect((balances as number[]).reduce((sum, balance) => sum + balance, 0)).toBe(30);
    }
    expect(failureCount).toBeGreaterThan(3);
  });
});

function dumpState(store: Store): string {
  const everything = new Uint8Array([0]);
  return JSON.stringify(
    store.execute({ kind: 'read', request: { type: 'range', key: everything, rangeEnd: everything } as never }),
  );
}

describe('operations of a direct workload (one request per operation)', () => {
  const workload = directWorkload('registers', 'register', () => ({ f: 'read', key: 'x', value: null }));
  const write: ClientOperation = { f: 'write', key: 'x', value: 1 };

  it('are sent once, and return the response of the member', () => {
    expect(workload.next(write, [])).toEqual({ type: 'ask', request: write, changes: true });
    expect(workload.next(write, [7])).toEqual({ type: 'done', completion: 'ok', value: 7 });
  });

  it('are read-only if `f` is "read", unless a custom predicate overrides that', () => {
    expect(workload.next({ f: 'read', key: 'x', value: null }, [])).toMatchObject({ changes: false });
    const customWorkload = directWorkload(
      'own',
      'none',
      () => write,
      ({ f }) => f === 'write',
    );
    expect(customWorkload.next(write, [])).toMatchObject({ changes: false });
  });
});
