/** Finds a failing run for each injected bug, as the Zoo view does, and checks the view's captions and pictures. */
import { isFullRun } from '@polder/test-support/seeds';
import { describe, expect, test } from 'vitest';
import {
  COMPARED_SIZES,
  drawScene,
  listComparisonFaults,
  listCoveredEntries,
  listUndrawn,
} from '../../../test/views/drawing.ts';
import { findFalseDifference, listFalseSentences } from '../../../test/views/zoo/claims.ts';
import { findFailingRun } from '../../../test/views/zoo/failing.ts';
import { buildFrame } from '../../comparison/frame.ts';
import { listNamedWrites } from '../../comparison/named-writes.ts';
import { toPlainText } from '../../ring/names.tsx';
import type { Recording } from '../../run/recording.ts';
import { sceneAt } from '../../run/scene.ts';
import { displaySceneAt } from '../../run/store.ts';
import { ZOO_BUGS } from './bugs.ts';
import { decorateRunPair, isSameOperation } from './scenes.ts';
import { stepText } from './steps.ts';
import type { Symptom } from './symptoms.ts';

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

const SYMPTOM_SENTENCES: Readonly<Record<Symptom, RegExp>> = {
  'grants a vote': /^Without the rule, \w votes for \w; with the rule, it says “no”/,
  'wins an election': /^Without the rule, \w becomes the leader/,
  'saves the write': /^Without the rule, .* x = \d+ (is )?saved;/,
  'accepts the write from an old leader': /^Without the rule, \w puts x = \d+ into its log;/,
  'repeats the write': /^Without the rule, \w puts x = \d+ into its log a second time;/,
  'omits the write': /^With the rule, \w puts x = \d+ into its log;/,
  'answers the earlier request': /^Without the rule, a client/,
  'answers the last read': /^Without the rule, a client (reads|hears that x has no value)/,
};

describe.each(ZOO_BUGS)('$id', ({ id, rule, guarantee, protocol, faults, symptom, comparesEntryTerms }) => {
  const cachedRuns: Promise<FailingRun>[] = [];
  const getFailingRun = (i: number): Promise<FailingRun> =>
    (cachedRuns[i] ??=
      i === 0 ? findFailingRun(id) : getFailingRun(i - 1).then(({ seed }) => findFailingRun(id, seed)));
  const getFirstFailingRun = (): Promise<FailingRun> => getFailingRun(0);

  describe.each(isFullRun ? [0, 1, 2] : [0, 1])('failing run %i', (i) => {
    test('draws what each step names, clear of the replicas and clients', async () => {
      const { seed, steps, drawnSceneAt } = await getFailingRun(i);
      const flaws = steps.flatMap((step) =>
        COMPARED_SIZES.flatMap((size) => [
          ...listUndrawn(toPlainText(stepText(step)), drawnSceneAt(step.atUs), size),
          ...listCoveredEntries(drawnSceneAt(step.atUs), size),
        ]),
      );
      expect(flaws, `seed ${seed}`).toEqual([]);
    });

    test('is drawn differently from the run with the rule, in what the caption names', async () => {
      const { seed, steps, lastStep, compareRuns } = await getFailingRun(i);
      const comparison = await compareRuns();
      const { recordings, difference } = comparison;
      // Without a difference, the view shows how both runs end.
      const atUs = difference?.atUs ?? lastStep.atUs;
      const sentence = toPlainText(difference?.sentence ?? []);
      const { withRule, withoutRule } = recordings;
      const plainScenes = { withRule: displaySceneAt(withRule, atUs), withoutRule: displaySceneAt(withoutRule, atUs) };
      const { scenes } = buildFrame(decorateRunPair(plainScenes, steps, comparison), difference, null);
      for (const size of COMPARED_SIZES) {
        expect(listComparisonFaults(sentence, scenes, size), `seed ${seed}: ${sentence}`).toEqual([]);
        expect(Object.values(scenes).flatMap((scene) => listCoveredEntries(scene, size))).toEqual([]);
      }
      if (difference !== null) expect(findFalseDifference(difference.sentence, scenes, recordings)).toBe(null);
    });

    test('gives a request the same client in the story and in the comparison', async () => {
      const { seed, steps, drawnSceneAt, compareRuns } = await getFailingRun(i);
      const comparison = await compareRuns();
      const { recordings, difference, requests } = comparison;
      const request = requests[difference?.requestIndex ?? -1];
      const step = steps.find(({ operations }) => operations.some((each) => request && isSameOperation(each, request)));
      if (difference === null || step === undefined) return;
      const { withRule, withoutRule } = recordings;
      const { atUs } = difference;
      const scenes = { withRule: sceneAt(withRule, atUs, 0), withoutRule: sceneAt(withoutRule, atUs, 0) };
      const compared = decorateRunPair(scenes, steps, comparison).withoutRule.clients ?? [];
      // The story may show the request while it is pending, and the comparison when it is answered.
      const told = [step.atUs, request?.end?.atUs ?? 0].flatMap((timeUs) => drawnSceneAt(timeUs).clients ?? []);
      for (const { name, bubbleText } of compared.filter((client) => client.bubbleText !== ''))
        expect(told, `seed ${seed}`).toContainEqual(expect.objectContaining({ name, bubbleText }));
    });

    // A later run may have diverged so early that only its end can be compared.
    if (i < 2) {
      test('differs in what the rule is about, and in a value that the last step names', async () => {
        const { seed, lastStep, compareRuns } = await getFailingRun(i);
        const { difference, requests } = await compareRuns();
        const sentence = toPlainText(difference?.sentence ?? []);
        expect(sentence, `seed ${seed}`).toMatch(SYMPTOM_SENTENCES[symptom]);
        expect(toPlainText(stepText(lastStep))).toContain(/[xy] = \d+/.exec(sentence)?.[0] ?? '');
        if (symptom.startsWith('answers')) {
          const request = lastStep.operations.at(symptom === 'answers the last read' ? -1 : 0);
          expect(requests[difference?.requestIndex ?? -1]).toEqual(request);
        }
      });
    }

    if (guarantee === 'replicas agree') {
      test('draws each of the conflicting writes at no more than two replicas', async () => {
        const { seed, lastStep, drawnSceneAt } = await getFailingRun(i);
        const { members } = drawnSceneAt(lastStep.atUs);
        const copyCounts = listNamedWrites(lastStep.headline).map(
          (write) => members.filter(({ log }) => log.some(({ text }) => text === write)).length,
        );
        expect(Math.max(...copyCounts), `seed ${seed}`).toBe(2);
      });
    }

    if (symptom === 'answers the last read' && /^A (new )?leader /.test(rule)) {
      test('lets a leader give the stale answer', async () => {
        const { seed, lastStep, drawnSceneAt } = await getFailingRun(i);
        const asked = drawnSceneAt(lastStep.atUs).members.find(({ id }) => id === lastStep.operations.at(-1)?.member);
        expect(asked?.role, `seed ${seed}`).toBe('leader');
      });
    }

    if (comparesEntryTerms) {
      test('draws the terms of the lost write and of the entry that takes its place', async () => {
        const { recording, steps, drawnSceneAt, lastStep } = await getFailingRun(i);
        expect(listFalseSentences(recording, steps, drawnSceneAt)).toEqual([]);
        const { atUs, detail } = steps.find(({ successor }) => successor) ?? expect.fail('no step has the new leader');
        expect(drawnSceneAt(atUs).members.flatMap(({ log }) => log.filter(({ isLost }) => isLost))).toEqual([]);
        const [lostTerm, rivalTerm] = toPlainText(detail).match(/[tb]\d+/g) ?? [];
        for (const size of COMPARED_SIZES) {
          const texts = drawScene(drawnSceneAt(atUs), size).replicas.flatMap(({ cells }) =>
            cells.map(({ text }) => text),
          );
          expect(texts).toContain(`${lastStep.lostWrite} ${lostTerm}`);
          expect(texts.map((text) => text.split(' ').at(-1))).toContain(rivalTerm);
        }
      });
    }
  });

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

  if (faults === 'clocks') {
    test('draws the wrong clock in the story and in both compared runs', async () => {
      const { recording, steps, drawnSceneAt, compareRuns } = await getFirstFailingRun();
      const comparison = await compareRuns();
      const step = steps.find(({ headline }) => toPlainText(headline).startsWith('B has a wrong clock.'));
      const atUs = comparison.difference?.atUs ?? 0;
      const withRule = sceneAt(comparison.recordings.withRule, atUs, 0);
      const compared = decorateRunPair({ withRule, withoutRule: sceneAt(recording, atUs, 0) }, steps, comparison);
      for (const scene of [drawnSceneAt(step?.atUs ?? 0), compared.withRule, compared.withoutRule]) {
        for (const size of COMPARED_SIZES)
          expect(drawScene(scene, size).replicas.map(({ role }) => role)).toEqual(['', 'slow clock', '']);
      }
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
    if (isFullRun) expectClientReportsLoss(await getFailingRun(1));
  });
});
