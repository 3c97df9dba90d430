import { describe, expect, it } from 'vitest';
import {
  type BroadcastMessage,
  createRecorderProtocol,
  Recorder,
} from '../../../../test/verification/simulation/participants/recorder.ts';
import type { Json } from '../protocol.ts';
import { check } from '../search/check.ts';
import { type Scenario, scenario } from '../search/scenario.ts';
import { milliseconds } from '../search/spec.ts';
import { directWorkload } from '../workloads/index.ts';
import type { ParticipantTypes, Self } from './index.ts';

class Counter {
  count = 1;
}

const cyclicObject: { next: unknown } = { next: null };
cyclicObject.next = cyclicObject;

/**
 * Returns a scenario in which clients write the values that `createValue` returns, and members call `handleOperation`
 * for each write.
 */
function createScenario(
  handleOperation: (recorder: Recorder, self: Self<BroadcastMessage>, id: number) => unknown,
  createValue: () => unknown = () => 1,
): Scenario<ParticipantTypes> {
  class ScriptedRecorder extends Recorder {
    readonly #self: Self<BroadcastMessage>;

    constructor(self: Self<BroadcastMessage>) {
      super(self);
      this.#self = self;
    }

    override onOperation(id: number): void {
      // A callback may return anything but a promise.
      return handleOperation(this, this.#self, id) as never;
    }
  }
  const replicas = createRecorderProtocol(2, { create: (self) => new ScriptedRecorder(self) });
  return scenario({ replicas, faultPhaseUs: milliseconds(200), timeScaleUs: milliseconds(10) })
    .workload(directWorkload('writes', 'none', () => ({ f: 'write', key: '', value: createValue() as Json })))
    .check(check('Anything', () => ({ result: 'valid', sentence: '' })));
}

const INVALID_VALUES: readonly (readonly [unknown, string])[] = [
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

describe('a participant’s state, messages, stored values and responses', () => {
  it.each(INVALID_VALUES)('values must be plain JSON: %o is rejected with "%s"', (value, problem) => {
    const stateScenario = createScenario((recorder, self, id) => {
      Object.assign(recorder.state, { value });
      self.ok(id, null);
    });
    expect(() => stateScenario.run({ seeds: 1 })).toThrow(`state.value${problem}`);
    const messageScenario = createScenario((_, self) => self.broadcast({ type: 'told', value: value as Json }));
    expect(() => messageScenario.run({ seeds: 1 })).toThrow(`message.value${problem}`);
    const storageScenario = createScenario((_, self) => self.store('x', value as Json));
    expect(() => storageScenario.run({ seeds: 1 })).toThrow(`stored value "x"${problem}`);
    const responseScenario = createScenario((_, self, id) => self.ok(id, value as Json));
    expect(() => responseScenario.run({ seeds: 1 })).toThrow(`answer${problem}`);
    const requestScenario = createScenario(
      (_, self, id) => self.ok(id, null),
      () => value,
    );
    expect(() => requestScenario.run({ seeds: 1 })).toThrow(`value${problem}`);
  });

  it('values must not contain cycles', () => {
    const stateScenario = createScenario((recorder) => Object.assign(recorder.state, cyclicObject));
    expect(() => stateScenario.run({ seeds: 1 })).toThrow(/^state\.next\.next.*: a cycle\. Member \d keeps it/);
  });

  it('objects may have a null prototype, or a prototype from another realm', () => {
    const crossRealmObject = Object.assign(Object.create(Object.create(null)), { a: [1, 'b', null, { c: true }] });
    const validScenario = createScenario((recorder, self, id) => {
      Object.assign(recorder.state, { foreign: crossRealmObject, bare: Object.assign(Object.create(null), { a: 1 }) });
      self.ok(id, crossRealmObject);
    });
    expect(validScenario.run({ seeds: 1 }).violations).toEqual([]);
  });
});

describe('a response', () => {
  it('is copied, so it is unaffected when the member later mutates the value', () => {
    const { history } = createScenario((recorder, self, id) => {
      recorder.state.callbackLog.push('x');
      self.ok(id, recorder.state.callbackLog);
    }).record(1);
    const lengths = history.filter(({ type }) => type === 'ok').map(({ value }) => (value as string[]).length);
    expect(lengths.length).toBeGreaterThan(10);
    expect(lengths.slice(0, 2)).toEqual([1, 1]);
    expect(new Set(lengths).size).toBeGreaterThan(5);
  });

  it('is recorded as null if it has no value', () => {
    const { history } = createScenario((_, self, id) => self.ok(id, undefined as never)).record(1);
    expect(history.find(({ type }) => type === 'ok')?.value).toBeNull();
  });

  it('is rejected if its completion is invalid', () => {
    const invalidScenario = createScenario((_, self, id) => self.answer(id, { completion: 'done' as 'ok', value: 1 }));
    expect(() => invalidScenario.run({ seeds: 1 })).toThrow(
      'responded with the invalid completion done: it must be "ok", "fail" or "info"',
    );
  });
});

describe('a callback that returns a promise', () => {
  it.each(['onStart', 'onMessage', 'onOperation', 'onTimer', 'onStored'] as const)('is rejected: %s', (callback) => {
    const create = (self: Self<BroadcastMessage>): Recorder => {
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
    const asyncScenario = scenario({ replicas: createRecorderProtocol(2, { create }) }).workload(
      directWorkload('all', 'none', ({ draw }) => operations[draw(3)] ?? { f: 'time', key: '', value: null }),
    );
    const expectedError = { code: 'AsyncCallback', message: expect.stringContaining('@polder/testing') };
    expect(() => asyncScenario.run({ seeds: 1 })).toThrow(expect.objectContaining(expectedError));
    expect(() => asyncScenario.run({ seeds: 1 })).toThrow(new RegExp(`^${callback} of member \\d returned a promise`));
  });

  it('is rejected: create', () => {
    const create = (): never => Promise.resolve({}) as never;
    expect(() => scenario({ replicas: createRecorderProtocol(1, { create }) }).run({ seeds: 1 })).toThrow(
      '`create` returned a promise: it cannot be asynchronous',
    );
  });
});
