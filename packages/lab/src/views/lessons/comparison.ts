/**
 * A lesson step can show two runs side by side: one in which the replicas follow a protocol rule, and one in
 * which they break it. One of the two is the run that the page is already playing.
 */

import type { RunPair } from '../../comparison/difference.ts';
import type { Plan } from '../../run/messages.ts';
import type { Recording } from '../../run/recording.ts';
import type { Scene } from '../../run/scene.ts';
import { displaySceneAt } from '../../run/store.ts';
import type { Step } from './lesson.ts';
import { decorateScene, findRun, type RingPosition, stepTimes } from './position.ts';

/**
 * Returns the plan of the run that the page is not playing, and a function that sorts the two recordings into
 * `withRule` and `withoutRule`.
 */
export function planOtherRun(
  { lesson, schedule, index }: RingPosition,
  comparedRuns: NonNullable<Step['comparedRuns']>,
) {
  const { plan } = findRun(lesson, schedule, index);
  const pageRunFollowsRule = JSON.stringify(plan.setup) === JSON.stringify(comparedRuns.withRule.setup);
  // Omits the changes of later steps, which may name a replica that the other run does not have.
  const changes = plan.changes.filter(({ atUs }) => atUs <= stepTimes(schedule, index).endUs);
  const otherPlan: Plan = {
    ...plan,
    changes,
    setup: (pageRunFollowsRule ? comparedRuns.withoutRule : comparedRuns.withRule).setup,
  };
  const labelRecordings = (pageRun: Recording, otherRun: Recording): RunPair<Recording> =>
    pageRunFollowsRule ? { withRule: pageRun, withoutRule: otherRun } : { withRule: otherRun, withoutRule: pageRun };
  return { plan: otherPlan, labelRecordings };
}

/** Returns the scenes of both runs at this time. Only the run without the rule marks a write as lost. */
export function decorateRunPair(
  position: RingPosition,
  { withRule, withoutRule }: RunPair<Recording>,
  atUs: number,
): RunPair<Scene> {
  return {
    withRule: decorateScene({ ...position, step: null }, withRule, displaySceneAt(withRule, atUs)),
    withoutRule: decorateScene(position, withoutRule, displaySceneAt(withoutRule, atUs)),
  };
}
