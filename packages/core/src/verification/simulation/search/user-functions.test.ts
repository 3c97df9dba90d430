import { describe, expect, it } from 'vitest';
import type { ParticipantTypes, Self } from '../participants/index.ts';
import { Recorder, type RecorderState, recorders, type Told } from '../participants/recorder.test-support.ts';
import { direct, done, type Intent, type Workload } from '../workloads/index.ts';
import { type Check, check } from './check.ts';
import { type Scenario, scenario } from './scenario.ts';
import { milliseconds } from './spec.ts';

type Mine = Scenario<ParticipantTypes>;

const tells = direct('tells', 'none', ({ fresh }) => ({ f: 'tell', key: '', value: fresh() }));
const settings = { paceUs: milliseconds(10), faultPhaseUs: milliseconds(200) };

function quick(options: Parameters<typeof recorders>[1] = {}, workload: Mine['spec']['workload'] = tells): Mine {
  const bare = scenario({ ...settings, replicas: recorders(3, options) });
  return workload === null ? bare : bare.workload(workload);
}

/** Scenarios in which one function returns this. */
const givers: readonly (readonly [name: string, give: (returned: never) => Mine, answers: readonly unknown[]])[] = [
  ['The check "Mine"', (mine) => quick().check(check('Mine', () => mine)), [{ result: 'valid', sentence: '' }]],
  [
    '`add` of the check "Mine"',
    (mine) => quick().check({ begin: () => ({ name: 'Mine', add: () => mine, judge: () => VALID }) } satisfies Check),
    [null],
  ],
  ['`holds` of "Mine"', (mine) => quick().always({ name: 'Mine', holds: () => mine }), [true]],
  ['`holds` of "Mine"', (mine) => quick({ always: [{ name: 'Mine', holds: () => mine }] }), [true]],
  ['`holds` of "Mine"', (mine) => quick().eventually('Mine', { withinUs: 1_000, holds: () => mine }), [true]],
  ['The function of `sometimes` "Mine"', (mine) => quick().sometimes('Mine', () => mine), [true, false]],
  ['`settled`', (mine) => quick({ settled: () => mine }).eventually('Mine', { withinUs: 1_000 }), [null]],
  ['`leads`', (mine) => quick({ leads: () => mine }).sometimes('Mine', leads), [true, false]],
  ['`replicas`', (mine) => scenario({ ...settings, replicas: () => mine }), [recorders(1)]],
  [
    'The workload "mine"',
    (mine) =>
      quick(
        {},
        direct('mine', 'none', () => mine),
      ),
    [{ f: 'time', key: '', value: null }],
  ],
  ['`next` of the workload "mine"', (mine) => quick({}, { ...tells, name: 'mine', next: () => mine }), [done(1)]],
  ['`plan` of the fault "mine"', (mine) => quick().faults({ name: 'mine', weight: 1, plan: () => mine }), [[]]],
];

const VALID = { result: 'valid', sentence: '' } as const;
const leads = (view: { readonly simulation: { status(): unknown } }): boolean => view.simulation.status() !== null;

describe('a function that a scenario is given', () => {
  it.each(givers)('is named when it returns no answer: %s', (name, give, answers) => {
    for (const wrong of [undefined, 0, Promise.resolve(true), () => true, { result: 'violated' }]) {
      expect(() => give(wrong as never).run({ seeds: 1 })).toThrow(
        expect.objectContaining({ code: 'NotAnAnswer', message: expect.stringContaining(`${name} returned `) }),
      );
    }
    for (const answer of answers) expect(() => give(answer as never).run({ seeds: 1 })).not.toThrow();
  });

  it('cannot return a string for a liveness property, or false for an invariant', () => {
    const sentence = quick().eventually('Mine', { withinUs: 1_000, holds: () => 'not yet' as never });
    expect(() => sentence.run({ seeds: 1 })).toThrow('returned "not yet": it must return true or false');
    const no = quick().always({ name: 'Mine', holds: () => false as never });
    expect(() => no.run({ seeds: 1 })).toThrow('returned false: it must return true, or a sentence');
    const word = quick().check(check('Mine', () => 'invalid' as never));
    expect(() => word.run({ seeds: 1 })).toThrow('returned "invalid": it must return { result:');
  });

  it('may leave out the sentence of a judgement', () => {
    const mine = (result: string): Mine => quick().check(check('Mine', () => ({ result }) as never));
    expect(mine('valid').run({ seeds: 1 }).violations).toEqual([]);
    expect(mine('invalid').run({ seeds: 1 }).violations).toMatchObject([{ rule: 'Mine' }]);
  });
});

describe('what a workload returns', () => {
  it('is copied, so that the history does not change with it', () => {
    const all: number[] = [];
    const growing: Workload<ParticipantTypes['request']> = direct('growing', 'none', ({ fresh, known }) => {
      all.push(fresh());
      (known('')?.value as number[] | undefined)?.push(-1);
      return { f: 'tell', key: '', value: all };
    });
    const { history } = quick({}, growing).record(1);
    const asked = history.filter(({ type }) => type === 'invoke').map(({ value }) => (value as number[]).length);
    expect(asked.slice(0, 3)).toEqual([1, 2, 3]);
    expect(JSON.stringify(history)).not.toContain('-1');
  });
});

describe('a check', () => {
  it('sees the final states of the members, null for those that are down', () => {
    const seen: unknown[] = [];
    const lasting = check<RecorderState>('Nothing is lost', (history, _, states) => {
      seen.push(states.length);
      const told = history.filter(({ type }) => type === 'ok').map(({ value }) => JSON.stringify(value));
      const lost = told.find((value) => !states.some((state) => state?.heard.includes(value)));
      return lost === undefined ? VALID : { result: 'invalid', sentence: `${lost} is nowhere` };
    });
    const keeping = (keeps: boolean): Mine => {
      const create = (self: Self<Told>): Recorder => {
        const recorder = new Recorder(self);
        const onOperation = (id: number, { value }: Intent): void => {
          if (keeps) recorder.state.heard.push(JSON.stringify(value));
          self.ok(id, value);
        };
        return Object.assign(recorder, { onOperation });
      };
      return quick({ create }).check(lasting);
    };
    expect(keeping(true).run({ seeds: 2 }).violations).toEqual([]);
    expect([...new Set(seen)]).toEqual([3]);
    expect(keeping(false).run({ seeds: 1 }).violations[0]?.sentence).toBe('1 is nowhere');
  });

  it('may change the history that it gets, and no other check sees it', () => {
    const lengths: number[] = [];
    const first = check('First', (history) => {
      lengths.push((history as unknown[]).splice(0).length);
      return VALID;
    });
    const { history } = quick().check(first, first).record(1);
    expect(lengths).toEqual([history.length, history.length]);
  });
});
