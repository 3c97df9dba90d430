import { describe, expect, it } from 'vitest';
import type { Json } from '../protocol.ts';
import { check } from '../search/check.ts';
import { type Scenario, scenario } from '../search/scenario.ts';
import { milliseconds } from '../search/spec.ts';
import { direct } from '../workloads/index.ts';
import type { ParticipantTypes, Self } from './index.ts';
import { Recorder, recorders, type Told } from './recorder.test-support.ts';

class Counter {
  count = 1;
}

const cycle: { next: unknown } = { next: null };
cycle.next = cycle;

/** One member that does this for each operation. Its clients write what `value` returns. */
function member(
  act: (recorder: Recorder, self: Self<Told>, id: number) => unknown,
  value: () => unknown = () => 1,
): Scenario<ParticipantTypes> {
  class Acting extends Recorder {
    readonly #self: Self<Told>;

    constructor(self: Self<Told>) {
      super(self);
      this.#self = self;
    }

    override onOperation(id: number): void {
      // A callback may return anything but a promise.
      return act(this, this.#self, id) as never;
    }
  }
  const replicas = recorders(2, { create: (self) => new Acting(self) });
  return scenario({ replicas, faultPhaseUs: milliseconds(200), paceUs: milliseconds(10) })
    .workload(direct('writes', 'none', () => ({ f: 'write', key: '', value: value() as Json })))
    .check(check('Anything', () => ({ result: 'valid', sentence: '' })));
}

const odd: readonly (readonly [unknown, string])[] = [
  [{ peers: { seen: new Map() } }, '.peers.seen: a Map.'],
  [{ at: new Date(0) }, '.at: a Date.'],
  [[{ last: undefined }], '[0].last: undefined.'],
  [{ counter: new Counter() }, '.counter: a Counter.'],
  [{ mean: Number.NaN }, '.mean: NaN.'],
  [{ longest: Number.POSITIVE_INFINITY }, '.longest: Infinity.'],
  [{ offset: -0 }, '.offset: -0.'],
  [{ log: [1, () => {}] }, '.log[1]: a function.'],
  [{ total: 1n }, '.total: a bigint.'],
];

describe('what a participant keeps, sends, stores and answers', () => {
  it.each(odd)('must be plain JSON: %o has "%s"', (value, problem) => {
    const keeps = member((recorder, self, id) => {
      Object.assign(recorder.state, { value });
      self.ok(id, null);
    });
    expect(() => keeps.run({ seeds: 1 })).toThrow(`state.value${problem}`);
    const sends = member((_, self) => self.broadcast({ type: 'told', value: value as Json }));
    expect(() => sends.run({ seeds: 1 })).toThrow(`message.value${problem}`);
    const stores = member((_, self) => self.store('x', value as Json));
    expect(() => stores.run({ seeds: 1 })).toThrow(`stored value "x"${problem}`);
    const answers = member((_, self, id) => self.ok(id, value as Json));
    expect(() => answers.run({ seeds: 1 })).toThrow(`answer${problem}`);
    const asks = member(
      (_, self, id) => self.ok(id, null),
      () => value,
    );
    expect(() => asks.run({ seeds: 1 })).toThrow(`value${problem}`);
  });

  it('must not contain itself', () => {
    const keeps = member((recorder) => Object.assign(recorder.state, cycle));
    expect(() => keeps.run({ seeds: 1 })).toThrow(/^state\.next\.next.*: a cycle\. Member \d keeps it/);
  });

  it('may have no prototype, or one of another global scope', () => {
    const foreign = Object.assign(Object.create(Object.create(null)), { a: [1, 'b', null, { c: true }] });
    const plain = member((recorder, self, id) => {
      Object.assign(recorder.state, { foreign, bare: Object.assign(Object.create(null), { a: 1 }) });
      self.ok(id, foreign);
    });
    expect(plain.run({ seeds: 1 }).violations).toEqual([]);
  });
});

describe('an answer', () => {
  it('stays as it was when it was given, although the member changes its list', () => {
    const { history } = member((recorder, self, id) => {
      recorder.state.heard.push('x');
      self.ok(id, recorder.state.heard);
    }).record(1);
    const lengths = history.filter(({ type }) => type === 'ok').map(({ value }) => (value as string[]).length);
    expect(lengths.length).toBeGreaterThan(10);
    expect(lengths.slice(0, 2)).toEqual([1, 1]);
    expect(new Set(lengths).size).toBeGreaterThan(5);
  });

  it('may have no value, which is null', () => {
    const { history } = member((_, self, id) => self.ok(id, undefined as never)).record(1);
    expect(history.find(({ type }) => type === 'ok')?.value).toBeNull();
  });

  it('is rejected if it has another completion', () => {
    const odd = member((_, self, id) => self.answer(id, { completion: 'done' as 'ok', value: 1 }));
    expect(() => odd.run({ seeds: 1 })).toThrow(
      'an answer with the completion done: it must be "ok", "fail" or "info"',
    );
  });
});

describe('a callback that returns a promise', () => {
  it.each(['onStart', 'onMessage', 'onOperation', 'onTimer', 'onStored'] as const)('is refused: %s', (callback) => {
    const create = (self: Self<Told>): Recorder => {
      const recorder = new Recorder(self);
      const original = recorder[callback].bind(recorder) as (...args: unknown[]) => void;
      return Object.assign(recorder, {
        [callback]: (...args: unknown[]) => {
          original(...args);
          return Promise.resolve();
        },
      });
    };
    const operations = [
      { f: 'tell', key: '', value: 1 },
      { f: 'timer', key: '', value: ['a', 100] },
      { f: 'store', key: '', value: ['a', 1] },
    ];
    const asked = scenario({ replicas: recorders(2, { create }) }).workload(
      direct('all', 'none', ({ draw }) => operations[draw(3)] ?? { f: 'time', key: '', value: null }),
    );
    const refused = { code: 'AsyncCallback', message: expect.stringContaining('@polder/testing') };
    expect(() => asked.run({ seeds: 1 })).toThrow(expect.objectContaining(refused));
    expect(() => asked.run({ seeds: 1 })).toThrow(new RegExp(`^${callback} of member \\d returned a promise`));
  });

  it('is rejected as `create`, too', () => {
    const create = (): never => Promise.resolve({}) as never;
    expect(() => scenario({ replicas: recorders(1, { create }) }).run({ seeds: 1 })).toThrow(
      '`create` returned a promise: it cannot be asynchronous',
    );
  });
});
