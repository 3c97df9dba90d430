/**
 * Computes the causal slice of a Node program's story. A story is the report of a failed run, and its causal slice is
 * the set of steps that may have led to the violation.
 *
 * An `asked` event is the invocation of a client operation, and an `answered` event is its response. A step's `asked`
 * field is the ID of the invocation that caused the step, or -1. A `did` event holds a program action in its `deed`
 * field. A `healed` event marks the end of the fault phase, whereas a `heal` fault ends a network partition.
 */
import { omitDatabaseSetup } from './database-setup.ts';
import type { StoryEvent, StoryStep } from './step.ts';

type ActionEvent = Extract<StoryEvent, { type: 'did' }>;

const FRAME_EVENTS: readonly string[] = ['sent', 'received', 'missed'] satisfies StoryEvent['type'][];

/** Whether these steps contain actions of a program. */
export function hasProgramActions(steps: readonly StoryStep[]): boolean {
  return steps.some(({ event }) => event.type === 'did');
}

/**
 * Returns the causal slice. `ignoredOperations` lists the operations known to be irrelevant, each by the ID of its
 * first step.
 */
export function sliceProgramStory(
  steps: readonly StoryStep[],
  violation: StoryStep,
  ignoredOperations: ReadonlySet<number>,
): readonly StoryStep[] {
  const causalPastIds = findCausalPast(steps, violation);
  const relevantOperations = new Set([...causalPastIds].map((id) => steps[id]?.asked ?? -1));
  relevantOperations.delete(-1);
  const relevantMemberTimes = new Set([...causalPastIds].map((id) => toMemberTimeKey(steps[id] as StoryStep)));
  const irrelevantOperations = findIrrelevantOperations(steps, violation);
  let partitionCount = 0;
  const keptSteps = steps.filter((step) => {
    const { id, asked, event } = step;
    if (
      FRAME_EVENTS.includes(event.type) ||
      ignoredOperations.has(asked) ||
      irrelevantOperations.has(asked) ||
      isNoise(event)
    )
      return false;
    if (['healed', 'skipped', 'lost', 'stopped'].includes(event.type)) return true;
    if (event.type === 'did' && ['exit', 'responseFault'].includes(event.deed.type)) return true;
    if (event.type !== 'fault')
      return causalPastIds.has(id) || relevantOperations.has(asked) || relevantMemberTimes.has(toMemberTimeKey(step));
    if (event.fault.type === 'partition') partitionCount++;
    // Keep a `heal` fault only if a partition came before it.
    return event.fault.type !== 'heal' || partitionCount > 0;
  });
  return omitFaultPhaseEnd(omitTimerNoise(omitDatabaseSetup(keptSteps)));
}

/**
 * Returns the operations that are irrelevant to a failed history check. If the check blamed specific operations, all
 * others are irrelevant. Otherwise, only operations that failed before reaching a program are irrelevant.
 */
function findIrrelevantOperations(steps: readonly StoryStep[], violation: StoryStep): ReadonlySet<number> {
  if (!isHistoryViolation(steps, violation)) return new Set();
  const hasBlamedOperations = violation.event.type === 'violation' && violation.event.isExact === true;
  const candidates = steps.filter(({ event }) =>
    hasBlamedOperations ? event.type === 'asked' : event.type === 'answered' && event.completion === 'fail',
  );
  const irrelevantIds = new Set(candidates.map(({ asked }) => asked));
  for (const id of violation.causes) irrelevantIds.delete(steps[id]?.asked ?? -1);
  for (const { asked, event } of hasBlamedOperations ? [] : steps)
    if (event.type === 'did' && !event.byClient) irrelevantIds.delete(asked);
  irrelevantIds.delete(-1);
  return irrelevantIds;
}

function isHistoryViolation(steps: readonly StoryStep[], violation: StoryStep): boolean {
  return violation.causes.some((id) => steps[id]?.event.type.endsWith('answered'));
}

/**
 * Whether an event is noise. Accesses to an npm package's files are noise, because those files never change. The start
 * of an fsync is noise, because it is recorded only to work out what a crash loses.
 */
function isNoise(event: StoryEvent): boolean {
  // These faults only schedule a crash. The crash itself appears in the story when it happens.
  if (event.type === 'fault') return event.fault.type === 'crashInCall' || event.fault.type === 'crashAtPoint';
  if (event.type !== 'did' || event.deed.type !== 'file') return false;
  const { action, path } = event.deed;
  return (
    action === 'begin to sync' || path.includes('node_modules/') || (action === 'read' && path.endsWith('package.json'))
  );
}

function toMemberTimeKey({ member, atUs }: StoryStep): string {
  return `${member} ${atUs}`;
}

/**
 * Returns the causal past of the violation. Any earlier action may have changed a program's memory, so an action
 * depends both on its recorded causes and on everything that its member did before. What a quiet host does is not
 * recorded, so each use of one depends on all earlier uses.
 */
function findCausalPast(steps: readonly StoryStep[], violation: StoryStep): ReadonlySet<number> {
  const causeIds = new Set(violation.causes);
  const members = new Set(isHistoryViolation(steps, violation) ? [] : steps.map(({ member }) => member));
  const operations = new Set<number>();
  const causalPastIds = new Set([violation.id]);
  let dependsOnQuietHost = false;
  for (let id = violation.id - 1; id >= 0; id--) {
    const { member, causes, asked, event } = steps[id] as StoryStep;
    const isProgramStep =
      event.type === 'changed' || event.type === 'leads' || (event.type === 'did' && !event.byClient);
    const isInCausalPast =
      causeIds.has(id) ||
      operations.has(asked) ||
      (isProgramStep && members.has(member)) ||
      (dependsOnQuietHost && usesQuietHost(event));
    if (!isInCausalPast || FRAME_EVENTS.includes(event.type)) continue;
    causalPastIds.add(id);
    dependsOnQuietHost ||= usesQuietHost(event);
    if (isProgramStep) members.add(member);
    if (asked >= 0) operations.add(asked);
    for (const cause of causes) causeIds.add(cause);
  }
  return causalPastIds;
}

/** Whether the event is a recipe's action, or a message whose other end is not recorded. */
function usesQuietHost(event: StoryEvent): boolean {
  if (event.type !== 'did' || event.byClient) return false;
  const { deed, sent, tookUs } = event;
  if (deed.type === 'request') return deed.action === 'send' && tookUs === 0;
  if (deed.type === 'response') return deed.action === 'receive' && deed.error === undefined && sent < 0;
  return deed.type === 'recipe';
}

/**
 * Omits the steps that set or clear a timer, so that only its expiry is shown. There are two exceptions:
 * - timers that are still pending at a crash or at the end of the run
 * - concurrent timers set by the same source line, because they may interfere with each other
 */
function omitTimerNoise(steps: readonly StoryStep[]): readonly StoryStep[] {
  const getTimerKey = (member: number, { lines: [line] }: ActionEvent): string =>
    `${member} ${line?.file}:${line?.line}`;
  const incarnations = new Map<number, number>();
  const pendingTimers = new Map<string, number[]>();
  const overlappingTimerKeys = new Set<string>();
  for (const { id, member, event } of steps) {
    if (event.type === 'fault' && event.fault.type === 'restart') incarnations.set(member, id);
    if (event.type !== 'did' || event.deed.type !== 'timer') continue;
    const key = `${incarnations.get(member)} ${getTimerKey(member, event)}`;
    const timerStepIds = pendingTimers.get(key) ?? [];
    pendingTimers.set(key, timerStepIds);
    if (event.deed.action === 'expire' && timerStepIds.length > 1) overlappingTimerKeys.add(getTimerKey(member, event));
    if (event.deed.action === 'set') timerStepIds.push(id);
    else timerStepIds.shift();
  }
  const pendingStepIds = new Set([...pendingTimers.values()].flat());
  return steps.filter(({ id, member, event }) => {
    if (event.type !== 'did' || event.deed.type !== 'timer') return true;
    return (
      event.deed.action === 'expire' || pendingStepIds.has(id) || overlappingTimerKeys.has(getTimerKey(member, event))
    );
  });
}

/**
 * Drops the step that marks the end of the fault phase, unless the violation is about liveness or the next step is a
 * repair. Repairs, such as restarts, are recorded as `fault` events.
 */
function omitFaultPhaseEnd(steps: readonly StoryStep[]): readonly StoryStep[] {
  const phaseEndIndex = steps.findIndex(({ event }) => event.type === 'healed');
  const lastEvent = steps.at(-1)?.event;
  const isPhaseEndRelevant =
    steps[phaseEndIndex + 1]?.event.type === 'fault' ||
    (lastEvent?.type === 'violation' && lastEvent.rule === 'Liveness');
  return isPhaseEndRelevant ? steps : steps.filter(({ event }) => event.type !== 'healed');
}
