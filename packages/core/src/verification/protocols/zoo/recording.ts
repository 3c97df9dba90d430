/** Records a hand-written schedule as story steps, so that its failure is reported like that of a random run. */

import type { Json } from '../../simulation/protocol.ts';
import type { TracedViolation } from '../../simulation/search/trace.ts';
import { diffStates, type StoryEvent, type StoryMessage, type StoryStep } from '../../simulation/story/step.ts';

/** The steps of one run of a schedule. Clusters that do not use a `Simulation` add the steps manually. */
export class Recording {
  steps: StoryStep[] = [];
  /** Records the effects of the event that a violation interrupted. */
  flush: () => void = () => {};
  /** The last state of each member, in its readable form. */
  readonly #states = new Map<number, Json>();

  /** Adds a step and returns its ID. `cause` is the ID of the step that led to it, or -1. */
  add(atUs: number, member: number, event: StoryEvent, cause = -1): number {
    const id = this.steps.length;
    const asked = event.type === 'asked' ? id : (this.steps[cause]?.asked ?? -1);
    this.steps.push({ id, atUs, member, causes: cause < 0 ? [] : [cause], asked, event });
    return id;
  }

  /** Adds a step if the member's state has changed since the previous call. */
  addState(atUs: number, member: number, state: Json, cause: number): void {
    const before = this.#states.get(member);
    this.#states.set(member, state);
    const changes = before === undefined ? [] : diffStates(before, state);
    if (changes.length > 0) this.add(atUs, member, { type: 'changed', changes }, cause);
  }

  /** Ends the recording, and returns the steps that belong in the story. */
  finish({ rule, sentence, atUs }: TracedViolation): readonly StoryStep[] {
    this.flush();
    this.add(Math.max(atUs, this.steps.at(-1)?.atUs ?? 0), 0, { type: 'violation', rule, sentence });
    return selectMilestones(this.steps);
  }
}

/** A message that takes longer than this was held back or queued. The normal latency is below a millisecond. */
const LATE_US = 5_000;
/**
 * Number of final deliveries to keep before a violation, because a schedule may detect a violation from messages alone.
 */
const LAST_DELIVERIES = 2;

/**
 * Selects the steps worth showing. Every fault and request of a schedule is deliberate, so all of them are kept, along
 * with every state change. Routine messages are dropped. A message is kept if it changes a state or completes a
 * request, or if it is the first of its kind to be lost or late since the last fault, request or election.
 */
function selectMilestones(steps: readonly StoryStep[]): readonly StoryStep[] {
  const kept = new Set<number>();
  const shapes = new Set<string>();
  const isFirst = (from: number, to: number, message: StoryMessage, fate: 'lost' | 'late'): boolean => {
    const shape = `${fate} ${from} ${to} ${JSON.stringify(message).replace(/\d+/g, '')}`;
    if (shapes.has(shape)) return false;
    shapes.add(shape);
    return true;
  };
  const keepDelivery = (step: StoryStep | undefined): void => {
    if (step?.event.type !== 'received') return;
    kept.add(step.id);
    for (const cause of step.causes) if (steps[cause]?.event.type === 'sent') kept.add(cause);
  };
  for (const step of steps) {
    const { id, atUs, member, causes, event } = step;
    if (event.type === 'sent') {
      if (event.arrivesUs.length === 0 && isFirst(member, event.to, event.message, 'lost')) kept.add(id);
    } else if (event.type === 'received') {
      if (atUs - event.sentUs > LATE_US && isFirst(event.from, member, event.message, 'late')) keepDelivery(step);
    } else if (event.type !== 'missed') {
      if (['fault', 'asked', 'leads'].includes(event.type)) shapes.clear();
      kept.add(id);
      for (const cause of causes) keepDelivery(steps[cause]);
    }
  }
  const deliveries = steps.filter(({ event }) => event.type === 'received' && event.message.content !== null);
  deliveries.slice(-LAST_DELIVERIES).forEach(keepDelivery);
  return steps.filter(({ id }) => kept.has(id));
}
