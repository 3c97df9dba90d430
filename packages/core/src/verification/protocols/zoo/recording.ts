/**
 * Records a run of a schedule (a hand-written event sequence). The result is the same step-by-step failure report that
 * a random run produces. The `Story…` types describe the parts of that report.
 */

import type { Json } from '../../simulation/protocol.ts';
import type { TracedViolation } from '../../simulation/search/trace.ts';
import { diffStates, type StoryEvent, type StoryMessage, type StoryStep } from '../../simulation/story/step.ts';

/** The steps of one run of a schedule. Clusters that do not use a `Simulation` add the steps manually. */
export class Recording {
  steps: StoryStep[] = [];
  /** A hook that `finish` calls. If a violation interrupted an event, the hook records that event's effects so far. */
  flush: () => void = () => {};
  /** The last state of each member, in its readable form. */
  readonly #lastStates = new Map<number, Json>();

  /** Adds a step and returns its ID. `cause` is the ID of the step that led to it, or -1. */
  add(atUs: number, member: number, event: StoryEvent, cause = -1): number {
    const id = this.steps.length;
    // An `asked` event is a client request. Each step's `asked` field is the ID of the request step that led to it.
    const requestStepId = event.type === 'asked' ? id : (this.steps[cause]?.asked ?? -1);
    this.steps.push({ id, atUs, member, causes: cause < 0 ? [] : [cause], asked: requestStepId, event });
    return id;
  }

  /** Adds a step if the member's state has changed since the previous call. */
  addState(atUs: number, member: number, state: Json, cause: number): void {
    const previousState = this.#lastStates.get(member);
    this.#lastStates.set(member, state);
    const changes = previousState === undefined ? [] : diffStates(previousState, state);
    if (changes.length > 0) this.add(atUs, member, { type: 'changed', changes }, cause);
  }

  /** Ends the recording, and returns the steps that belong in the report. */
  finish({ rule, sentence, atUs }: TracedViolation): readonly StoryStep[] {
    this.flush();
    this.add(Math.max(atUs, this.steps.at(-1)?.atUs ?? 0), 0, { type: 'violation', rule, sentence });
    return selectReportSteps(this.steps);
  }
}

/** A message that takes longer than this was held back or queued. The normal latency is below a millisecond. */
const LATE_THRESHOLD_US = 5_000;
/**
 * The number of deliveries just before a violation that the report always includes. They are kept even if they change
 * no state, because a schedule may detect a violation from the messages alone.
 */
const FINAL_DELIVERY_COUNT = 2;

/**
 * Selects the steps worth showing. All state changes are kept. All faults and requests are kept too, because a schedule
 * causes them deliberately. A message is kept only if:
 * - it changes a state or completes a request, or
 * - it is the first lost or late message of its kind since the last fault, request or election.
 */
function selectReportSteps(steps: readonly StoryStep[]): readonly StoryStep[] {
  const keptIds = new Set<number>();
  const seenSignatures = new Set<string>();
  const isFirstOfKind = (from: number, to: number, message: StoryMessage, fate: 'lost' | 'late'): boolean => {
    const signature = `${fate} ${from} ${to} ${JSON.stringify(message).replace(/\d+/g, '')}`;
    if (seenSignatures.has(signature)) return false;
    seenSignatures.add(signature);
    return true;
  };
  const keepDelivery = (step: StoryStep | undefined): void => {
    if (step?.event.type !== 'received') return;
    keptIds.add(step.id);
    for (const cause of step.causes) if (steps[cause]?.event.type === 'sent') keptIds.add(cause);
  };
  for (const step of steps) {
    const { id, atUs, member, causes, event } = step;
    if (event.type === 'sent') {
      if (event.arrivesUs.length === 0 && isFirstOfKind(member, event.to, event.message, 'lost')) keptIds.add(id);
    } else if (event.type === 'received') {
      if (atUs - event.sentUs > LATE_THRESHOLD_US && isFirstOfKind(event.from, member, event.message, 'late'))
        keepDelivery(step);
    } else if (event.type !== 'missed') {
      if (['fault', 'asked', 'leads'].includes(event.type)) seenSignatures.clear();
      keptIds.add(id);
      for (const cause of causes) keepDelivery(steps[cause]);
    }
  }
  const deliveries = steps.filter(({ event }) => event.type === 'received' && event.message.content !== null);
  deliveries.slice(-FINAL_DELIVERY_COUNT).forEach(keepDelivery);
  return steps.filter(({ id }) => keptIds.has(id));
}
