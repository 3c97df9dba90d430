/** The replica and level of the user's next write. */

import type { Level } from '@polder/core/registers';
import { signal } from '@preact/signals';
import type { RunStore } from '../../run/store.ts';
import { type Act, formatPlan, type Plan, parsePlan, withAct } from './acts.ts';
import { isPlaying, nowUs } from './show.ts';

export const client = signal<{ readonly member: number; readonly level: Level }>({ member: 4, level: 'strong' });

export function planOf(run: RunStore): Plan {
  return parsePlan(run.viewState.value);
}

export function setPlan(run: RunStore, plan: Plan): void {
  run.viewState.value = formatPlan(plan);
}

type Deed = Act extends infer Each ? (Each extends Act ? Omit<Each, 'afterUs'> : never) : never;

/** Adds an action at the moment that is shown. */
export function act(run: RunStore, deed: Deed): void {
  setPlan(run, withAct(planOf(run), { ...deed, afterUs: nowUs() }));
  isPlaying.value = true;
}
