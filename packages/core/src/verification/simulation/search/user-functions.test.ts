import { describe, expect, it } from 'vitest';
import {
  type BroadcastMessage,
  createRecorderProtocol,
  Recorder,
  type RecorderState,
} from '../../../../test/verification/simulation/participants/recorder.ts';
import type { ParticipantTypes, Self } from '../participants/index.ts';
import { type ClientOperation, directWorkload, done, type Workload } from '../workloads/index.ts';
import { type Check, check } from './check.ts';
import { type Scenario, scenario } from './scenario.ts';
import { milliseconds } from './spec.ts';

type TestScenario = Scenario<ParticipantTypes>;

const broadcastWorkload = directWorkload('tells', 'none', ({ fresh }) => ({ f: 'tell', key: '', value: fresh() }));
const settings = { timeScaleUs: milliseconds(10), faultPhaseUs: milliseconds(200) };

function shortScenario(
  options: Parameters<typeof createRecorderProtocol>[1] = {},
  workload: TestScenario['spec']['workload'] = broadcastWorkload,
): TestScenario {
  const withoutWorkload = scenario({ ...settings, replicas: createRecorderProtocol(3, options) });
  return workload === null ? withoutWorkload : withoutWorkload.workload(workload);
}

/**
 * One row per user-supplied function. The columns are:
 * 1. the function's name in error messages;
 * 2. a factory for a scenario in which the function returns the given value;
 * 3. the function's valid return values.
 */
const cases: readonly (readonly [
  name: string,
  createScenario: (returnValue: never) => TestScenario,
  validValues: readonly unknown[],
])[] = [
  [
    'The check "Mine"',
    (returnValue) => shortScenario().check(check('Mine', () => returnValue)),
    [{ result: 'valid', sentence: '' }],
  ],
  [
    '`add` of the check "Mine"',
    (returnValue) =>
      shortScenario().check({
        begin: () => ({ name: 'Mine', add: () => returnValue, judge: () => VALID }),
      } satisfies Check),
    [null],
  ],
  ['`holds` of "Mine"', (returnValue) => shortScenario().always({ name: 'Mine', holds: () => returnValue }), [true]],
  [
    '`holds` of "Mine"',
    (returnValue) => shortScenario({ always: [{ name: 'Mine', holds: () => returnValue }] }),
    [true],
  ],
  [
    '`holds` of "Mine"',
    (returnValue) => shortScenario().eventually('Mine', { withinUs: 1_000, holds: () => returnValue }),
    [true],
  ],
  [
    'The function of `sometimes` "Mine"',
    (returnValue) => shortScenario().sometimes('Mine', () => returnValue),
    [true, false],
  ],
  [
    '`settled`',
    (returnValue) => shortScenario({ settled: () => returnValue }).eventually('Mine', { withinUs: 1_000 }),
    [null],
  ],
  [
    '`leads`',
    (returnValue) => shortScenario({ leads: () => returnValue }).sometimes('Mine', readMemberStatus),
    [true, false],
  ],
  ['`replicas`', (returnValue) => scenario({ ...settings, replicas: () => returnValue }), [createRecorderProtocol(1)]],
  [
    'The workload "mine"',
    (returnValue) =>
      shortScenario(
        {},
        directWorkload('mine', 'none', () => returnValue),
      ),
    [{ f: 'time', key: '', value: null }],
  ],
  [
    '`next` of the workload "mine"',
    (returnValue) => shortScenario({}, { ...broadcastWorkload, name: 'mine', next: () => returnValue }),
    [done(1)],
  ],
  [
    '`plan` of the fault "mine"',
    (returnValue) => shortScenario().faults({ name: 'mine', weight: 1, plan: () => returnValue }),
    [[]],
  ],
];

const VALID = { result: 'valid', sentence: '' } as const;
const readMemberStatus = (view: { readonly simulation: { status(): unknown } }): boolean =>
  view.simulation.status() !== null;

describe('a user-supplied function of a scenario', () => {
  it.each(cases)('is named in the error when it returns an invalid value: %s', (name, build, validValues) => {
    for (const invalidValue of [undefined, 0, Promise.resolve(true), () => true, { result: 'violated' }]) {
      expect(() => build(invalidValue as never).run({ seeds: 1 })).toThrow(
        expect.objectContaining({ code: 'NotAnAnswer', message: expect.stringContaining(`${name} returned `) }),
      );
    }
    for (const validValue of validValues) expect(() => build(validValue as never).run({ seeds: 1 })).not.toThrow();
  });

  it('cannot return a string for a liveness property, or false for an invariant', () => {
    const stringLivenessScenario = shortScenario().eventually('Mine', {
      withinUs: 1_000,
      holds: () => 'not yet' as never,
    });
    expect(() => stringLivenessScenario.run({ seeds: 1 })).toThrow('returned "not yet": it must return true or false');
    const returnsFalse = shortScenario().always({ name: 'Mine', holds: () => false as never });
    expect(() => returnsFalse.run({ seeds: 1 })).toThrow('returned false: it must return true, or a sentence');
    const returnsString = shortScenario().check(check('Mine', () => 'invalid' as never));
    expect(() => returnsString.run({ seeds: 1 })).toThrow('returned "invalid": it must return { result:');
  });

  it('may omit the message (`sentence`) from a check result', () => {
    const buildScenario = (result: string): TestScenario =>
      shortScenario().check(check('Mine', () => ({ result }) as never));
    expect(buildScenario('valid').run({ seeds: 1 }).violations).toEqual([]);
    expect(buildScenario('invalid').run({ seeds: 1 }).violations).toMatchObject([{ rule: 'Mine' }]);
  });
});

describe('a workload’s operations', () => {
  it('operation values are copied, so that later mutations do not change the history', () => {
    const sharedList: number[] = [];
    const growingWorkload: Workload<ParticipantTypes['request']> = directWorkload(
      'growing',
      'none',
      ({ fresh, known }) => {
        sharedList.push(fresh());
        (known('')?.value as number[] | undefined)?.push(-1);
        return { f: 'tell', key: '', value: sharedList };
      },
    );
    const { history } = shortScenario({}, growingWorkload).record(1);
    const invokedLengths = history
      .filter(({ type }) => type === 'invoke')
      .map(({ value }) => (value as number[]).length);
    expect(invokedLengths.slice(0, 3)).toEqual([1, 2, 3]);
    expect(JSON.stringify(history)).not.toContain('-1');
  });
});

describe('a check', () => {
  it('sees the final states of the members, null for those that are down', () => {
    const stateCounts: unknown[] = [];
    const durabilityCheck = check<RecorderState>('Nothing is lost', (history, _, states) => {
      stateCounts.push(states.length);
      const acknowledgedValues = history.filter(({ type }) => type === 'ok').map(({ value }) => JSON.stringify(value));
      const lostValue = acknowledgedValues.find((value) => !states.some((state) => state?.callbackLog.includes(value)));
      return lostValue === undefined ? VALID : { result: 'invalid', sentence: `${lostValue} is nowhere` };
    });
    const createScenario = (keepsValues: boolean): TestScenario => {
      const create = (self: Self<BroadcastMessage>): Recorder => {
        const recorder = new Recorder(self);
        const onOperation = (id: number, { value }: ClientOperation): void => {
          if (keepsValues) recorder.state.callbackLog.push(JSON.stringify(value));
          self.ok(id, value);
        };
        return Object.assign(recorder, { onOperation });
      };
      return shortScenario({ create }).check(durabilityCheck);
    };
    expect(createScenario(true).run({ seeds: 2 }).violations).toEqual([]);
    expect([...new Set(stateCounts)]).toEqual([3]);
    expect(createScenario(false).run({ seeds: 1 }).violations[0]?.sentence).toBe('1 is nowhere');
  });

  it('may mutate its copy of the history without affecting other checks', () => {
    const lengths: number[] = [];
    const mutatingCheck = check('First', (history) => {
      lengths.push((history as unknown[]).splice(0).length);
      return VALID;
    });
    const { history } = shortScenario().check(mutatingCheck, mutatingCheck).record(1);
    expect(lengths).toEqual([history.length, history.length]);
  });
});
