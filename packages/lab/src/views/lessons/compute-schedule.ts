/**
 * A lesson is scripted as cues, such as "crash a replica" or "wait for an election". This module computes the time of
 * every cue. The result is stored in schedules.ts, so that the page need not compute it.
 */

import { findFirstDifference } from '../../comparison/difference.ts';
import type { TimedChange } from '../../run/changes.ts';
import type { Plan } from '../../run/messages.ts';
import type { Recording } from '../../run/recording.ts';
import type { Cue, Lesson, Step } from './lesson.ts';

export interface Schedule {
  /**
   * The lesson's runs. `first` is the 0-based index of the run's first step, and `changes` are its scripted faults and
   * requests.
   */
  readonly runs: readonly { readonly first: number; readonly changes: readonly TimedChange[] }[];
  /** For each step, the time at which its question is asked, and the time at which the playback of its answer ends. */
  readonly steps: readonly (readonly [startUs: number, endUs: number])[];
}

/** Simulates a run up to at least `untilUs`, and returns its recording. */
export type RecordRun = (plan: Plan, untilUs: number) => Promise<Recording>;

/** The delay before each list of cues. It makes the first cue fall strictly after the previous question or answer. */
const CUE_DELAY_US = 1_000;
/** The maximum time to wait for a cue's event. It is short because the user sits through this time during playback. */
const MAX_WAIT_US = 2_000_000;

export async function computeSchedule(lesson: Lesson, recordRun: RecordRun): Promise<Schedule> {
  let { setup } = lesson;
  let changes: TimedChange[] = [];
  let nowUs = 0;
  const runs = [{ first: 0, changes }];
  const scheduleCues = async (
    cues: readonly Cue[],
    stepLabel: string,
    comparedRuns: Step['comparedRuns'],
  ): Promise<number> => {
    nowUs += CUE_DELAY_US;
    for (const cue of cues) {
      if (cue.type === 'change') changes.push({ atUs: nowUs, change: cue.change });
      else if (cue.type === 'wait') nowUs += cue.ms * 1_000;
      else if (cue.type === 'difference')
        nowUs = await findDivergenceUs(comparedRuns, changes, nowUs, recordRun, stepLabel);
      else {
        const recording = await recordRun({ setup, changes, original: null }, nowUs + MAX_WAIT_US);
        const foundUs = cue.find(recording, nowUs);
        if (foundUs === null || foundUs > nowUs + MAX_WAIT_US) {
          const problem = `${stepLabel}: "${cue.name}" does not happen within ${MAX_WAIT_US / 1e6} s after ${nowUs} us.`;
          throw new Error(`${problem} Change the lesson's seed, or the cue.`);
        }
        nowUs = foundUs;
      }
    }
    return nowUs;
  };
  const steps: [number, number][] = [];
  for (const [i, { name, setup: stepSetup, introCues, answerCues, comparedRuns }] of lesson.steps.entries()) {
    if (stepSetup !== undefined) {
      [setup, changes, nowUs] = [stepSetup, [], 0];
      runs.push({ first: i, changes });
    }
    const stepLabel = `Lesson "${lesson.id}", step "${name}"`;
    steps.push([
      await scheduleCues(introCues, stepLabel, comparedRuns),
      await scheduleCues(answerCues, stepLabel, comparedRuns),
    ]);
  }
  return { runs, steps };
}

async function findDivergenceUs(
  comparedRuns: Step['comparedRuns'],
  changes: readonly TimedChange[],
  nowUs: number,
  recordRun: RecordRun,
  stepLabel: string,
): Promise<number> {
  if (comparedRuns === undefined)
    throw new Error(`${stepLabel} waits for two runs to diverge, but has only one run. Set "comparedRuns".`);
  const untilUs = nowUs + MAX_WAIT_US;
  const withRule = await recordRun({ setup: comparedRuns.withRule.setup, changes, original: null }, untilUs);
  const withoutRule = await recordRun({ setup: comparedRuns.withoutRule.setup, changes, original: null }, untilUs);
  const difference = findFirstDifference({ withRule, withoutRule }, untilUs, comparedRuns.isRelevant);
  if (difference !== null && difference.atUs >= nowUs) return difference.atUs;
  const problem =
    difference === null ? 'never differ' : `differ at ${difference.atUs} us (${difference.sentence.join('')})`;
  throw new Error(
    `${stepLabel}: the two runs ${problem}, but the step expects a divergence after ${nowUs} us. Change the lesson's seed.`,
  );
}
