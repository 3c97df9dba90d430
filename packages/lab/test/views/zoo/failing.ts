/** Finds runs that expose a bug, and plays them in the engine, as the page does. */
import { expect } from 'vitest';
import { sceneAt } from '../../../src/run/scene.ts';
import type { Setup } from '../../../src/run/setup.ts';
import { traceToSetup } from '../../../src/run/trace-link.ts';
import { loadBugScenario } from '../../../src/views/zoo/bug-scenario.ts';
import { findBug, type ZooBug } from '../../../src/views/zoo/bugs.ts';
import { type ComparisonState, decorateScene } from '../../../src/views/zoo/scenes.ts';
import { buildSteps, listRequests } from '../../../src/views/zoo/steps.ts';
import { compareRuns as compare } from '../../../src/views/zoo/symptoms.ts';
import { runTrial, shrinkRun } from '../../../src/views/zoo/trials.ts';
import { createTestRun } from '../../engine/session.ts';

export function getBug(id: string): ZooBug {
  return findBug(id) ?? expect.fail(`there is no bug "${id}"`);
}

async function playSetup(setup: Setup, untilUs: number) {
  const { run, settle } = createTestRun();
  run.open({ setup, changes: [], original: null }, untilUs, '');
  await settle();
  return { run, settle, recording: run.recording ?? expect.fail(run.errorMessage.value) };
}

/** Tries the seeds after `afterSeed`, and returns the first failing run that the view can show. */
export async function findFailingRun(id: string, afterSeed = 0) {
  const bug = getBug(id);
  const bugScenario = await loadBugScenario(bug);
  for (let seed = afterSeed + 1; seed <= afterSeed + 100; seed++) {
    const shrunkRun = runTrial(bugScenario, bug, seed).isSkipped ? null : shrinkRun(bugScenario, bug, seed);
    if (shrunkRun === null) continue;
    const setup = await traceToSetup(shrunkRun.trace, null);
    const { recording, run, settle } = await playSetup(setup, 1e10);
    const steps = buildSteps(recording, { bug, receivers: shrunkRun.receivers });
    const drawnSceneAt = (atUs: number) => decorateScene(recording, sceneAt(recording, atUs, 0), steps);
    const compareRuns = async (): Promise<ComparisonState> => {
      const recordings = {
        withRule: (await playSetup({ ...setup, isBugDisabled: true }, recording.endUs)).recording,
        withoutRule: recording,
      };
      return compare(bug.symptom, recordings, steps, listRequests(recording, shrunkRun));
    };
    const lastStep = steps.at(-1) ?? expect.fail('the failure explanation has no steps');
    return { seed, recording, steps, drawnSceneAt, lastStep, compareRuns, run, settle };
  }
  return expect.fail(`100 seeds after seed ${afterSeed} fail to expose ${id}`);
}
