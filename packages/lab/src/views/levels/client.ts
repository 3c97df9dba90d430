/** The user's input in the Consistency view. The *plan* (quorum sizes and actions so far) is kept in the view state, and after an `@` the index of the snapshot that is shown. */

import type { Level } from '@polder/core/registers';
import { signal } from '@preact/signals';
import type { RunStore } from '../../run/store.ts';
import { type Action, DEFAULT_PLAN, formatPlan, type Plan, parsePlan, withAction } from './actions.ts';
import { isPlaying, nextActionDelayUs, snapshotIndex } from './playback.ts';

const MOMENT = /@(\d{1,3})$/;

/** The replica and consistency level of the user's next write. */
export const nextWrite = signal<{ readonly member: number; readonly level: Level }>({ member: 4, level: 'strong' });

export function getPlan(run: RunStore): Plan {
  return parsePlan(run.viewState.value.replace(MOMENT, ''));
}

export function canReadState(viewState: string): boolean {
  return parsePlan(viewState.replace(MOMENT, '')) !== DEFAULT_PLAN;
}

export function getMoment(run: RunStore): number | null {
  const [, index] = MOMENT.exec(run.viewState.value) ?? [];
  return index === undefined ? null : Number(index);
}

export function setMoment(run: RunStore, index: number): void {
  run.viewState.value = `${formatPlan(getPlan(run))}@${index}`;
}

export function setPlan(run: RunStore, plan: Plan): void {
  const { members, actions } = getPlan(run);
  const isSameRun = plan.members === members && JSON.stringify(plan.actions) === JSON.stringify(actions);
  run.viewState.value = `${formatPlan(plan)}${isSameRun ? `@${snapshotIndex.peek()}` : ''}`;
}

type UntimedAction = Action extends infer Each ? (Each extends Action ? Omit<Each, 'afterUs'> : never) : never;

/** Adds an action at the current playback time. */
export function addAction(run: RunStore, action: UntimedAction): void {
  setPlan(run, withAction(getPlan(run), { ...action, afterUs: nextActionDelayUs() }));
  isPlaying.value = true;
}
