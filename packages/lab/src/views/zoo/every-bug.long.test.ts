/** Finds a failing run for each injected bug, as the Zoo view does, and checks the view's captions and pictures. */
import { isFullRun } from '@polder/test-support/seeds';
import { describe, expect, test } from 'vitest';
import { findFalseDifference, listFalseSentences } from '../../../test/views/zoo/claims.ts';
import { findFailingRun } from '../../../test/views/zoo/failing.ts';
import { toPlainText } from '../../ring/names.tsx';
import type { Recording } from '../../run/recording.ts';
import { sceneAt } from '../../run/scene.ts';
import { ZOO_BUGS } from './bugs.ts';
import { decorateRunPair } from './scenes.ts';

type FailingRun = Awaited<ReturnType<typeof findFailingRun>>;

/**
 * Returns the requests and faults up to `untilUs`. Restarts are omitted because they differ between the buggy run and
 * the correct run: only buggy replicas stop themselves.
 */
function inputsUntil({ history, faults }: Recording, untilUs: number) {
  return {
    requests: history.flatMap(({ type, time, f, key, value, member }) =>
      type === 'invoke' && time <= untilUs ? [{ time, f, key, value, member }] : [],
    ),
    faults: faults.filter(({ atUs, fault }) => atUs < untilUs && fault.type !== 'restart'),
  };
}

function expectClientReportsLoss({ seed, recording, steps, drawnSceneAt, lastStep }: FailingRun): void {
  const value = lastStep.lostWrite.slice('x='.length);
  const commitStep =
    steps.find(({ title }) => title === `x = ${value} is saved`) ?? expect.fail(`seed ${seed} never commits the write`);
  const read = recording.history.at(-1);
  expect(read, `seed ${seed}`).toMatchObject({ type: 'ok', f: 'read', key: 'x' });
  expect(String(read?.value), `seed ${seed}`).not.toBe(value);
  expect(recording.history).toContainEqual(expect.objectContaining({ type: 'ok', f: 'write', value: Number(value) }));
  const writer = drawnSceneAt(commitStep.atUs).clients?.find(({ bubbleText }) => bubbleText.includes(`x = ${value}`));
  expect(drawnSceneAt(lastStep.atUs).clients, `seed ${seed}`).toContainEqual(
    expect.objectContaining({
      name: writer?.name,
      bubbleText: `You said ${value} was saved!`,
      bubbleStyle: 'protests',
    }),
  );
}

describe.each(ZOO_BUGS)('$id', ({ id, guarantee, protocol, faults }) => {
  let cachedRun: Promise<FailingRun> | null = null;
  const getFirstFailingRun = (): Promise<FailingRun> => (cachedRun ??= findFailingRun(id));

  test('every sentence of its steps is true', async () => {
    const { seed, recording, steps, drawnSceneAt } = await getFirstFailingRun();
    expect(listFalseSentences(recording, steps, drawnSceneAt), `seed ${seed}`).toEqual([]);
  });

  test('the run without the bug has no violation, and diverges where the caption says', async () => {
    const { seed, recording, steps, compareRuns } = await getFirstFailingRun();
    const comparison = await compareRuns();
    // Each bug removes one rule of the protocol, so `withRule` is the correct run and `withoutRule` the buggy one.
    const { withRule } = comparison.recordings;
    const { atUs, sentence } =
      comparison.difference ?? expect.fail(`the buggy and correct runs of seed ${seed} do not differ`);
    expect(recording.memberCount).toBeGreaterThanOrEqual(protocol === 'pbft' ? 4 : 3);
    expect(withRule.endReason?.violation ?? null, `seed ${seed}`).toBe(null);
    expect(inputsUntil(withRule, atUs), `seed ${seed}`).toEqual(inputsUntil(recording, atUs));
    const drawnScenesAt = (timeUs: number) => {
      const scenes = { withRule: sceneAt(withRule, timeUs, 0), withoutRule: sceneAt(recording, timeUs, 0) };
      return decorateRunPair(scenes, steps, comparison);
    };
    expect(findFalseDifference(sentence, drawnScenesAt(atUs), comparison.recordings), `seed ${seed}`).toBe(null);
    expect(drawnScenesAt(recording.endUs).withRule.clients?.map(({ bubbleStyle }) => bubbleStyle) ?? []).not.toContain(
      'protests',
    );
  });

  if (protocol === 'registers' && faults !== 'clocks') {
    test('its steps show the write, and the partition that hinders it', async () => {
      const { steps, drawnSceneAt } = await getFirstFailingRun();
      const writeSteps = steps.filter(({ isEnd, operations }) => !isEnd && operations[0]?.f === 'write');
      expect(writeSteps.filter(({ atUs }) => drawnSceneAt(atUs).cuts.length > 0)).not.toEqual([]);
    });
  }

  if (id === 'b7-executes-repeats') {
    test('its steps name the repeated write whose value the last read returns', async () => {
      const { recording, steps } = await getFirstFailingRun();
      const repeats = steps.filter(({ title }) => title.endsWith('again'));
      expect(repeats.map(({ title }) => title)).toEqual([`x = ${String(recording.history.at(-1)?.value)} again`]);
      expect(toPlainText(repeats[0]?.detail ?? [])).toMatch(/^It overwrites x = \d+\./);
    });
  }

  if (id === 'r9-any-member-answers-reads') {
    test('its last step says why a replica that is drawn with the write does not return it', async () => {
      const { lastStep, drawnSceneAt } = await getFirstFailingRun();
      expect(drawnSceneAt(lastStep.atUs).members[0]?.log).toMatchObject([{ text: 'x=1', isCommitted: true }]);
      expect(toPlainText(lastStep.detail)).toContain('A has x = 1 in its log, but had not applied it to its data yet.');
    });
  }

  if (guarantee !== 'saved writes stay') return;
  test('its first failing runs end with a read that misses an acknowledged write', async () => {
    const run = await getFirstFailingRun();
    expectClientReportsLoss(run);
    if (isFullRun) expectClientReportsLoss(await findFailingRun(id, run.seed));
  });
});
