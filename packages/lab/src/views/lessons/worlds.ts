/** The two side-by-side runs (worlds) of a step. The page's own run is one of them. */

import type { Plan } from '../../run/messages.ts';
import type { Recording } from '../../run/recording.ts';
import type { Scene } from '../../run/scene.ts';
import { shownScene } from '../../run/store.ts';
import type { Worlds } from '../../worlds/difference.ts';
import type { Step } from './lesson.ts';
import { decorateScene, findRun, type RingPosition, stepTimes } from './position.ts';

/** Returns the plan of the other world, and a function that labels the recordings of both. */
export function planOtherWorld({ lesson, schedule, index }: RingPosition, worlds: NonNullable<Step['worlds']>) {
  const { plan } = findRun(lesson, schedule, index);
  const keepsRule = JSON.stringify(plan.setup) === JSON.stringify(worlds.withRule.setup);
  // Later steps may name a replica that the other world does not have.
  const changes = plan.changes.filter(({ atUs }) => atUs <= stepTimes(schedule, index).endUs);
  const other: Plan = { ...plan, changes, setup: (keepsRule ? worlds.withoutRule : worlds.withRule).setup };
  const recordingsOf = (own: Recording, otherRun: Recording): Worlds<Recording> =>
    keepsRule ? { withRule: own, withoutRule: otherRun } : { withRule: otherRun, withoutRule: own };
  return { plan: other, recordingsOf };
}

/** Returns the scenes of both worlds at this time. Only the world without the rule marks a write as lost. */
export function decorateWorlds(
  position: RingPosition,
  { withRule, withoutRule }: Worlds<Recording>,
  atUs: number,
): Worlds<Scene> {
  return {
    withRule: decorateScene({ ...position, step: null }, withRule, shownScene(withRule, atUs)),
    withoutRule: decorateScene(position, withoutRule, shownScene(withoutRule, atUs)),
  };
}
