/** What a snapshot does with values that JSON changes. */
import { ByteReader, ByteWriter, text } from '@polder/core/internal';
import { describe, expect, test, vi } from 'vitest';
import { encodePlain } from '../../sessions/envelope.ts';
import { jsonCodec, stateCodec } from '../codec/codec.ts';
import { resultCodec } from '../codec/result-codec.ts';
import { ReplicatedMachine } from '../replicated-machine.ts';

class Point {
  x: unknown;
  constructor(x?: unknown) {
    this.x = x;
  }
}

class Account {
  #balance: unknown;
  constructor(balance: unknown = 0) {
    this.#balance = balance;
  }
  get balance() {
    return this.#balance;
  }
}

class ExportedAccount extends Account {
  toJSON() {
    return { balance: this.balance };
  }
}

class User {
  name = 'ann';
  password: string | undefined;
  toJSON() {
    return { name: this.name };
  }
}

/** The state is whatever a test puts there, and `revive` is the body of `restore`. */
class Holder {
  state: unknown = null;
  readonly #revive: (json: never) => unknown;
  constructor(revive = (json: never): unknown => json) {
    this.#revive = revive;
  }
  apply() {}
  snapshot() {
    return this.state;
  }
  restore(json: never) {
    this.state = this.#revive(json);
  }
  view() {
    return this;
  }
}

function createMachine(create: () => object, areSnapshotsCompared = false) {
  const codecs = { command: jsonCodec(), result: resultCodec(undefined), state: stateCodec(undefined) };
  return new ReplicatedMachine({ create, codecs, verifyDeterminism: false, areSnapshotsCompared } as never);
}

function holderOf(machine: ReturnType<typeof createMachine>): Holder {
  let holder: unknown;
  machine.query((view) => void (holder = view));
  return holder as Holder;
}

function setUp(state: unknown, revive?: (json: never) => unknown, areSnapshotsCompared = false) {
  const create = vi.fn(() => new Holder(revive));
  const machine = createMachine(create, areSnapshotsCompared);
  holderOf(machine).state = state;
  const restart = (): unknown => {
    const writer = new ByteWriter();
    machine.save(writer);
    const restarted = createMachine(() => new Holder(revive));
    restarted.load(new ByteReader(writer.finish()));
    return holderOf(restarted).state;
  };
  return { machine, create, restart };
}

const failure = (message: string) =>
  expect.objectContaining({ code: 'SnapshotFailed', message: expect.stringContaining(message) });
const point = new Point(1);
const bytes = new ArrayBuffer(4);

type Case = [title: string, state: unknown, revive: (json: ReturnType<typeof JSON.parse>) => unknown];

describe.each([false, true])('if snapshots are compared is %s', (areCompared) => {
  test.each<Case>([
    ['an instance', new Map([['a', new Point([1])]]), (map) => new Map([['a', new Point(map.get('a').x)]])],
    ['a missing field for undefined', new Point(), () => Object.create(Point.prototype)],
    ['0 for -0', new Point(-0), ({ x }) => new Point(x)],
    ['a private field', [new ExportedAccount([5n].map(Number))], ([{ balance }]) => [new ExportedAccount(balance)]],
    ['a date in an instance', new Point(new Date(1)), ({ x }) => new Point(new Date(x))],
    ['one date as two', Array(2).fill(new Date(1)), (dates) => dates.map((each: string) => new Date(each))],
    ['a URL', new URL('http://a/?b=1'), (url) => new URL(url)],
    ['a function', { rank: () => 1 }, () => ({ rank: () => 1 })],
    ['a date from its JSON form', { at: new Date(1_001) }, ({ at }) => ({ at: new Date(Date.parse(at)) })],
    ['a buffer from its JSON form', { key: Buffer.of(1) }, ({ key }) => ({ key: Buffer.from(key.data) })],
    ['an instance, and migrates the rest', { point, version: 1 }, () => ({ point: new Point(1), version: 2 })],
  ])('a restore() that brings back %s is accepted', (_, state, revive) => {
    const expected = revive(state instanceof Map ? state : JSON.parse(JSON.stringify(state)));
    const describeValue = (value: unknown) => JSON.stringify(value instanceof Map ? [...value] : value);
    expect(describeValue(setUp(state, revive, areCompared).restart())).toBe(describeValue(expected));
  });

  test.each<[...Case, message: string]>([
    ['an instance', { a: [point] }, (json) => json, 'state.a[0] is an instance of Point, which restore() does not'],
    ['one of two instances', [point, new Point(1)], ([, b]) => [point, b], 'state[1] is an instance of Point'],
    ['an instance in a set', new Set([point]), (json) => json, 'state[0] is an instance of Point'],
    ['a nested field', new Point({ y: [1] }), () => new Point({ y: [] }), 'state.x.y differs'],
    ['a private field', [new Account(5_000)], () => [new Account()], 'state[0].#balance differs'],
    ['an exported private field', new ExportedAccount([1]), () => new ExportedAccount([]), 'state.#balance differs'],
    ['a field that toJSON hides', Object.assign(new User(), { password: 'a' }), () => new User(), 'state.password'],
    [
      'the sharing of an instance',
      [point, point],
      () => [new Point(1), new Point(1)],
      'state[1] is a second reference',
    ],
    ['a function', { rank: () => 1 }, (json) => json, 'state.rank is a function'],
    ['a getter', Object.defineProperty({}, 'sum', { enumerable: true, get: () => 1 }), (json) => json, 'a getter'],
    ['an overlap', [new DataView(bytes), new DataView(bytes)], (json) => json, 'state[1] is a second view'],
    ['everything, because it throws', point, (json) => json.missing.x, 'a trial of restore() failed'],
  ])('a restore() that loses %s fails the snapshot, and leaves the state alone', (_, state, revive, message) => {
    const { machine, restart } = setUp(state, revive, areCompared);
    expect(() => machine.checkSnapshot()).toThrow(failure(message));
    expect(restart).toThrow(failure(message));
    expect(holderOf(machine).state).toBe(state);
  });
});

test.each<[string, unknown]>([
  ['an instance of Date', { at: new Date(0) }],
  ['an object without a prototype', Object.create(null)],
  ['a second reference', Array(2).fill({})],
  ['undefined', [undefined]],
])('%s needs no conversion, unless snapshots are compared', (kind, state) => {
  expect(setUp(state).restart()).toStrictEqual(state);
  expect(setUp(state, undefined, true).restart).toThrow(failure(`is ${kind}`));
});

test('a date that differs in each snapshot() stops nothing', () => {
  let timeMs = 0;
  const machine = createMachine(() =>
    Object.assign(new Holder(), { snapshot: () => ({ savedAt: new Date(++timeMs) }) }),
  );
  expect(text(machine.openSnapshot().rest().subarray(8))).toContain('["Date",1]');
});

test('a state that a snapshot keeps is never tried, and a large one once for each other kind of value', () => {
  const { machine, create } = setUp(null, ([json, padding]: [Point, string]) => [new Point(json.x), padding]);
  const countTrials = (value: unknown): number => {
    holderOf(machine).state = [value, 'x'.repeat(300_000)];
    create.mockClear();
    for (const _ of [1, 2, 3]) machine.openSnapshot().rest();
    return create.mock.calls.length;
  };
  const values = [{ a: undefined, b: new Map() }, new Date(0), point, new Point(2), new Point(new Date(0))];
  expect(values.map(countTrials)).toEqual([0, 0, 1, 0, 1]);
});

test('an instance in a new place of a small state is tried again', () => {
  const { machine, restart } = setUp([point], ([first, ...rest]: Point[]) => [new Point(first?.x), ...rest]);
  restart();
  holderOf(machine).state = [point, new Point(2)];
  expect(restart).toThrow(failure('state[1] is an instance of Point'));
});

test.each<Case>([
  [
    'takes a date for no string',
    [new Date(5)],
    (all) => all.map((at: unknown) => (typeof at === 'string' ? new Date(at) : null)),
  ],
  ['parses a date', [new Date(1_123)], ([at]) => [new Date(Date.parse(at))]],
  ['reads the data of a buffer', [Buffer.of(1)], ([{ data }]) => [Buffer.from(data)]],
  ['changes its argument', [new Date(1_123)], (all) => all.fill(new Date(Date.parse(all[0])))],
])('a restore() that %s gets the JSON form, also after a snapshot in which that did not matter', (_, state, revive) => {
  const { machine, restart } = setUp([new Date(1_000)], revive);
  machine.openSnapshot().rest();
  holderOf(machine).state = state;
  expect(restart()).toStrictEqual(state);
});

test('a private field that passed with its initial value is tried again', () => {
  const { machine, restart } = setUp(new Account(), () => new Account());
  restart();
  holderOf(machine).state = new Account(5_000);
  expect(restart).toThrow(failure('state.#balance differs'));
});

test('a factory that returns the running machine again never gets a restore() into it', () => {
  const holder = Object.assign(new Holder(), { state: point as unknown });
  const machine = createMachine(() => holder);
  expect(() => machine.openSnapshot().rest()).toThrow(failure('state is an instance of Point'));
  expect(holder.state).toBe(point);
});

test('a single object literal gets no trial: its dates are kept, and its instances fail the snapshot', () => {
  let state: unknown = new Date(0);
  const literal = { apply() {}, snapshot: () => state, restore: vi.fn(), view() {} };
  const machine = createMachine(() => literal);
  machine.openSnapshot().rest();
  state = point;
  expect(() => machine.openSnapshot().rest()).toThrow(failure('return a new machine'));
  expect(literal.restore).not.toHaveBeenCalled();
});

test('machines that share their state through a closure lose no command and no class to a trial', () => {
  const items: unknown[] = Array.from({ length: 50_000 }, () => new Date(0));
  const machine = createMachine(() => ({
    apply: () => void items.push(1),
    snapshot: () => items,
    restore: (restored: unknown[]) =>
      restored.forEach((item, index) => (items[index] = item)) ?? (items.length = restored.length),
    view() {},
  }));
  const snapshot = machine.openSnapshot();
  const origin = { member: 1, boot: 1, sequence: 1, acknowledgedThrough: 0 };
  machine.apply({ index: 1, term: 1, origin, command: encodePlain(new Uint8Array(0)) });
  snapshot.rest();
  expect(items.slice(-2)).toEqual([new Date(0), 1]);
  items.push(point);
  expect(() => machine.openSnapshot().rest()).toThrow(failure('an instance of Point'));
});

test('a trial takes many steps, and holds commands back until it ends', () => {
  const state = Array.from({ length: 50_000 }, (_, x) => new Point(x));
  const { machine, create } = setUp(state, (json: Point[]) => json.map(({ x }) => new Point(x)));
  const snapshot = machine.openSnapshot();
  let stepsAfterRestore = 0;
  for (; !machine.mayApply; snapshot.prepare?.()) stepsAfterRestore += create.mock.calls.length - 1;
  expect(stepsAfterRestore).toBeGreaterThan(10);
});
