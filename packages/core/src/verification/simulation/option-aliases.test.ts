import { expect, test } from 'vitest';
import * as simulation from '../index.ts';
import { generalPbft, pbft, pbftStore, raft, Scenario, scenario } from '../index.ts';

const ALIAS_CONFLICT = expect.objectContaining({
  code: 'InvalidArgument',
  message: expect.stringContaining('deprecated alias'),
});

test('troubleUs is an alias of faultPhaseUs, even if the scenario has its own default', () => {
  for (const options of [{ faultPhaseUs: 50_000 }, { troubleUs: 50_000 }]) {
    for (const builtScenario of [scenario({ replicas: raft(3), ...options }), generalPbft({}, options)]) {
      expect(builtScenario.record(1).trace?.troubleUs).toBe(50_000);
      const { spec } = builtScenario as unknown as Scenario<simulation.ProtocolTypes>;
      for (const override of [{ faultPhaseUs: 20_000 }, { troubleUs: 20_000 }]) {
        const overriddenScenario = new Scenario({ ...spec, options: { ...spec.options, ...override } });
        expect(overriddenScenario.record(1).trace?.troubleUs).toBe(20_000);
      }
    }
  }
  expect(() => scenario({ replicas: raft(3), faultPhaseUs: 1, troubleUs: 1 })).toThrow(ALIAS_CONFLICT);
});

test('`liars` and `plot` are aliases of `byzantine` and `collusionSeed`', () => {
  const runAndHash = (options: simulation.PbftSimulationOptions): string => generalPbft(options).record(2).hash;
  const hash = runAndHash({ byzantine: [1], collusionSeed: 9 });
  expect(runAndHash({ liars: [1], plot: 9 })).toBe(hash);
  expect(runAndHash({ byzantine: [], collusionSeed: 9 })).not.toBe(hash);
  expect([pbft(4, { liars: [] }).damagedMembers, pbftStore(4, { liars: [1] }).damagedMembers]).toEqual([1, 0]);
  expect(() => pbft(4, { byzantine: [], liars: [] })).toThrow(ALIAS_CONFLICT);
  expect(() => pbftStore(4, { collusionSeed: 1, plot: 1 })).toThrow(ALIAS_CONFLICT);
});

test('the deprecated exports are aliases of the current ones', () => {
  expect(simulation.Account).toBe(simulation.StoryRecorder);
  expect(simulation.accountText).toBe(simulation.formatStory);
  expect(simulation.CALM).toBe(simulation.NORMAL_NETWORK);
  expect(simulation.essenceOf).toBe(simulation.causalSlice);
  expect(simulation.hasDeeds).toBe(simulation.hasProgramActions);
});

test('`aimed` is an alias of `targeted`', () => {
  const runAndHash = (options: Parameters<typeof simulation.crash>[0]): string =>
    scenario({ replicas: raft(3) })
      .faults(simulation.crash(options))
      .record(1).hash;
  expect(runAndHash({ aimed: true })).toBe(runAndHash({ targeted: true }));
  expect(runAndHash({ aimed: true })).not.toBe(runAndHash({}));
  expect(() => simulation.crash({ aimed: true, targeted: true })).toThrow(ALIAS_CONFLICT);
});

test('`paceUs` is an alias of `timeScaleUs`', () => {
  const runAndHash = (options: object): string =>
    scenario({ replicas: raft(3), ...options })
      .faults(simulation.crash())
      .record(1).hash;
  expect(runAndHash({ paceUs: 200_000 })).toBe(runAndHash({ timeScaleUs: 200_000 }));
  expect(runAndHash({ paceUs: 200_000 })).not.toBe(runAndHash({}));
  expect(() => runAndHash({ paceUs: 1, timeScaleUs: 1 })).toThrow(ALIAS_CONFLICT);
});

test('`sabotage` is an alias of `bugHooks`', () => {
  const bugHooks = { ...simulation.createEmptyBugHooks<never, never>(), readsDamagedFrames: true } as never;
  expect(raft(3).damage).toBeUndefined();
  expect(raft(3, { sabotage: bugHooks }).damage).toBeDefined();
  expect(() => raft(3, { sabotage: bugHooks, bugHooks })).toThrow(ALIAS_CONFLICT);
});
