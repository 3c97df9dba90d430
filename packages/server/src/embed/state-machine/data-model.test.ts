/** Random classes, against the same classes when nothing but `apply` is called. */
import { deepStrictEqual } from 'node:assert';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { startCluster } from '../member/cluster.ts';
import { startReplicated } from './replicated.ts';

const FREE_PLAN = Object.freeze({ limit: Infinity });

/** Each function gets the values that the state already holds. */
const DATA: ((earlier: unknown[]) => unknown)[] = [
  () => ({ name: 'ann', tags: ['a', null, 1.5] }),
  () => [undefined, Number.NaN, 2n ** 70n],
  () => new Date(86_400_001),
  () => Buffer.from('key'),
  () => Float64Array.of(0.5),
  () => /^k[01]$/i,
  () => new RangeError('too far'),
  () => Object.assign(Object.create(null), { constructor: 1 }),
  () => FREE_PLAN,
  (earlier) => earlier.at(-1) ?? null,
  (earlier) => ({ parent: earlier }),
];

class Wallet {
  #cents = 5;
  toJSON() {
    return this.#cents;
  }
}
const NOT_DATA: [description: string, create: () => unknown][] = [
  ['an instance of Wallet', () => new Wallet()],
  ['an instance of Tally', () => new (class Tally extends Map {})()],
  ['an instance of Rows', () => new (class Rows extends Array {})()],
  ['an instance of Instant', () => Temporal.Instant.fromEpochMilliseconds(0)],
  ['an instance of WeakMap', () => new WeakMap()],
  ['a function', () => () => 1],
  ['a proxy', () => new Proxy({}, {})],
  ['an object that inherits from another', () => Object.create(FREE_PLAN)],
  ['an array with named properties', () => /a/.exec('a')],
  ['an object with symbol keys or non-enumerable properties', () => ({ [Symbol('id')]: 1 })],
];

const CONTAINERS: [path: string, wrap: (value: unknown) => unknown][] = [
  ['.field', (value) => ({ field: value })],
  ['[1]', (value) => [0, value]],
  ['.values()[0]', (value) => new Map([['key', value]])],
  ['[0]', (value) => new Set([value])],
];

/** The indexes of a value in `DATA` or `NOT_DATA`, and of the containers around it, outermost first. */
interface Command {
  readonly isData: boolean;
  readonly kind: number;
  readonly containers: readonly number[];
  readonly isStored: boolean;
}

class Values {
  values: unknown[] = [];
  apply({ isData, kind, containers, isStored }: Command): unknown {
    const inner = isData ? DATA[kind]?.(this.values) : NOT_DATA[kind]?.[1]();
    const value = containers.reduceRight((each, index) => CONTAINERS[index]?.[1](each), inner);
    if (isStored) this.values.push(value);
    return isStored ? this.values : value;
  }
  snapshot() {
    return this.values;
  }
  restore(values: unknown[]) {
    this.values = values;
  }
  view() {
    return this.values.length;
  }
}

const commands = (isData: boolean) =>
  fc.record({
    isData: fc.constant(isData),
    kind: fc.nat((isData ? DATA : NOT_DATA).length - 1),
    containers: fc.array(fc.nat(CONTAINERS.length - 1), { maxLength: 3 }),
    isStored: fc.boolean(),
  });
const describePlace = ({ kind, containers }: Command): string =>
  `${containers.map((index) => CONTAINERS[index]?.[0]).join('')} is ${NOT_DATA[kind]?.[0]}`;

/** The member goes on from its snapshot after each command. */
const start = () => startReplicated({ stateMachine: () => new Values() } as never, { restoresEarly: true });

test('a class of data answers as if no snapshot had been taken, in and outside a session', async () => {
  const property = fc.asyncProperty(
    fc.array(commands(true), { size: 'small' }),
    fc.boolean(),
    async (all, usesSession) => {
      const model = new Values();
      await using member = await start();
      const proposer = usesSession ? await member.session() : member;
      for (const command of all) deepStrictEqual(await proposer.propose(command), model.apply(command));
    },
  );
  await fc.assert(property, { numRuns: 40 });
});

test('any other value is refused by its path: a result fails its call, and a state stops the member', async () => {
  const property = fc.asyncProperty(
    fc.array(commands(true), { maxLength: 3 }),
    commands(false),
    async (before, last) => {
      await using member = await start();
      for (const command of before) await member.propose(command);
      const length = await member.read((count) => count);
      await expect(member.propose({ ...last, isStored: false })).rejects.toMatchObject({
        code: 'ResultNotKept',
        message: expect.stringContaining(`result${describePlace(last)}`),
      });
      const { stopped } = member;
      await expect(member.propose({ ...last, isStored: true })).rejects.toThrow();
      expect(await stopped).toMatchObject({
        code: 'SnapshotFailed',
        message: expect.stringContaining(`state[${length}]${describePlace(last)}. Let snapshot() convert`),
      });
    },
  );
  await fc.assert(property, { numRuns: 40 });
});

test('an initial state that is not data fails the start', async () => {
  const stateMachine = () => Object.assign(new Values(), { values: [new Wallet()] });
  await expect(startReplicated({ stateMachine } as never)).rejects.toThrow('state[0] is an instance of Wallet');
});

test('an instance in a command is refused before it enters the log', async () => {
  await using member = await start();
  for (const payer of [
    new (class Payer {
      #id = 1;
      get id() {
        return this.#id;
      }
    })(),
    new (class Rows extends Array {})(),
  ])
    await expect(member.propose({ payer })).rejects.toMatchObject({
      code: 'InvalidCommand',
      message: expect.stringMatching(/it\.payer is an instance of (Payer|Rows)/),
    });
});

test('a test cluster shows a field that the snapshot forgets', async () => {
  class Orders {
    nextId = 0;
    apply(_order: string) {
      return ++this.nextId;
    }
    snapshot() {
      return {};
    }
    restore() {}
    view() {
      return null;
    }
  }
  await using cluster = await startCluster({ members: 1, stateMachine: () => new Orders() });
  const client = cluster.client('m1');
  expect([await client.propose('tulips'), await client.propose('tulips')]).toEqual([1, 1]);
});

test.each([false, true])(
  'the latest machine of the factory is the running one (verifyDeterminism: %s)',
  async (verifyDeterminism) => {
    let latest = new Values();
    await using member = await startReplicated({
      stateMachine: () => (latest = new Values()),
      verifyDeterminism,
    } as never);
    await member.propose({ isData: true, kind: 0, containers: [], isStored: true });
    await member.snapshot();
    await member.propose({ isData: true, kind: 0, containers: [], isStored: true });
    expect(latest.values).toHaveLength(2);
    latest.values.pop();
    expect(await member.read((count) => count)).toBe(1);
  },
);
