/** The user's input in the Consistency view. The *plan* (quorum sizes and actions so far) is kept in the view state. */

import type { Level } from '@polder/core/registers';
import { signal } from '@preact/signals';
import type { RunStore } from '../../run/store.ts';
import { type Action, formatPlan, type Plan, parsePlan, withAction } from './actions.ts';
import { isPlaying, nextActionDelayUs } from './playback.ts';

/** The replica and consistency level of the user's next write. */
export const nextWrite = signal<{ readonly member: number; readonly level: Level }>({ member: 4, level: 'strong' });

export function getPlan(run: RunStore): Plan {
  return parsePlan(run.viewState.value);
}

export function setPlan(run: RunStore, plan: Plan): void {
  run.viewState.value = formatPlan(plan);
}

type UntimedAction = Action extends infer Each ? (Each extends Action ? Omit<Each, 'afterUs'> : never) : never;

/** Adds an action at the current playback time. */
export function addAction(run: RunStore, action: UntimedAction): void {
  setPlan(run, withAction(getPlan(run), { ...action, afterUs: nextActionDelayUs() }));
  isPlaying.value = true;
}
