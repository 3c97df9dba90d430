/**
 * Computes the causal slice of a failed run: the steps that its violation depends on. The steps come from the run's
 * story, its step-by-step report. In a story, `asked` stands for a client's invocation and `answered` for the response.
 */
import { plural } from '../../checkers/drawing/describe.ts';
import type { HistoryEvent } from '../../checkers/index.ts';
import type { Check } from '../search/check.ts';
import type { StoryMoment } from './format.ts';
import { hasProgramActions, sliceProgramStory } from './program-slice.ts';
import type { StoryStep } from './step.ts';

/**
 * Returns the steps needed to understand the violation, in their original order. These are its causal past, the
 * members' reactions to that past, and the faults. Returns all steps if there is no violation.
 */
export function causalSlice(steps: readonly StoryStep[]): readonly StoryStep[] {
  const violation = steps.find(({ event }) => event.type === 'violation');
  if (violation === undefined) return steps;
  if (hasProgramActions(steps)) return sliceProgramStory(steps, violation, findPostHealSuccesses(steps));
  const causalPastIds = findCausalPast(steps, violation);
  const irrelevantStarts = findIrrelevantStarts(steps, causalPastIds);
  const postHealSuccesses = findPostHealSuccesses(steps);
  const candidates = steps.filter(({ id, causes, asked }) => {
    const isStartupNoise = irrelevantStarts.has(id) || causes.some((cause) => irrelevantStarts.has(cause));
    return !isStartupNoise && !postHealSuccesses.has(asked);
  });
  return filterRelevant(steps, candidates, causalPastIds);
}

/** Returns the candidates that help to explain the violation. */
function filterRelevant(
  steps: readonly StoryStep[],
  candidates: readonly StoryStep[],
  causalPastIds: ReadonlySet<number>,
): readonly StoryStep[] {
  const inputStepIds = new Set([...causalPastIds].filter((id) => isInputStep(steps[id])));
  const isEffectOfInput = ({ causes }: StoryStep): boolean => causes.some((cause) => inputStepIds.has(cause));
  const deliveredSendIds = new Set(
    steps.flatMap(({ event, causes }) => (event.type === 'received' ? causes.slice(0, 1) : [])),
  );
  let partitionCount = 0;
  return candidates.filter((step) => {
    const { id, event, causes } = step;
    switch (event.type) {
      case 'changed':
      case 'leads':
      case 'storing':
        return causalPastIds.has(id) || isEffectOfInput(step);
      // A delivered message matters only if its effect does. A lost message may itself be the cause of the violation.
      case 'sent':
        return causalPastIds.has(id) || (isEffectOfInput(step) && !deliveredSendIds.has(id));
      case 'missed':
        return causes.some(
          (sendStepId) => causalPastIds.has(sendStepId) || isEffectOfInput(steps[sendStepId] as StoryStep),
        );
      case 'started':
        return causalPastIds.has(id) || Object.keys(event.lost).length > 0;
      case 'fault':
        if (event.fault.type === 'partition') partitionCount++;
        // Omit a heal that no partition precedes, because it repairs nothing.
        return event.fault.type !== 'heal' || partitionCount > 0;
      case 'healed':
      case 'skipped':
        return true;
      default:
        return causalPastIds.has(id);
    }
  });
}

/** Returns the IDs of a step and of its causal past. */
function findCausalPast(steps: readonly StoryStep[], lastStep: StoryStep): Set<number> {
  const past = new Set<number>();
  const stack = [lastStep.id];
  for (let id = stack.pop(); id !== undefined; id = stack.pop()) {
    if (past.has(id)) continue;
    past.add(id);
    stack.push(...(steps[id]?.causes ?? []));
  }
  return past;
}

/**
 * Returns the step ID of each member's first start, unless that start caused the member to become leader or to send a
 * message in the violation's causal past.
 */
function findIrrelevantStarts(steps: readonly StoryStep[], causalPastIds: ReadonlySet<number>): ReadonlySet<number> {
  const startedMembers = new Set<number>();
  const initialStarts = new Set<number>();
  for (const { id, member, event } of steps) {
    if (event.type !== 'started' || startedMembers.has(member)) continue;
    startedMembers.add(member);
    initialStarts.add(id);
  }
  for (const { id, event, causes } of steps) {
    const isRelevantEffect = event.type === 'leads' || (event.type === 'sent' && causalPastIds.has(id));
    if (isRelevantEffect) for (const cause of causes) initialStarts.delete(cause);
  }
  return initialStarts;
}

/**
 * Returns the invocation step IDs of the operations that began and succeeded after the fault phase. Such operations do
 * not help to explain a liveness violation.
 */
function findPostHealSuccesses(steps: readonly StoryStep[]): ReadonlySet<number> {
  const lastEvent = steps.at(-1)?.event;
  const healIndex = steps.findIndex(({ event }) => event.type === 'healed');
  if (lastEvent?.type !== 'violation' || lastEvent.rule !== 'Liveness' || healIndex < 0) return new Set();
  const successes = steps
    .slice(healIndex)
    .filter(({ event }) => event.type === 'answered' && event.completion === 'ok');
  return new Set(successes.map(({ asked }) => asked).filter((asked) => asked > healIndex));
}

/** Whether a member handled an input in this step. Its effects are separate steps. */
function isInputStep(step: StoryStep | undefined): boolean {
  return step !== undefined && ['asked', 'received', 'timer', 'stored', 'started'].includes(step.event.type);
}

/** Only histories up to this length are minimized, because checks get slow on longer ones. */
const MAX_MINIMIZED_EVENTS = 400;

/**
 * Minimizes an invalid history. An operation is dropped if the check gives the same verdict without it. Returns the
 * position at which each remaining operation was invoked, or null if no check finds the history invalid.
 */
export function minimizeHistory(
  history: readonly HistoryEvent[],
  checks: readonly Check[],
  model: string,
): ReadonlySet<number> | null {
  const operations = groupByOperation(history);
  const check = checks.find((each) => getMaskedError(history, each, model) !== null);
  if (check === undefined) return null;
  if (history.length > MAX_MINIMIZED_EVENTS) return new Set(operations.map(([invocation]) => invocation));
  const originalError = getMaskedError(history, check, model);
  let keptOperations = operations;
  // Try to remove chunks, and halve the chunk size in each pass.
  for (let size = keptOperations.length >> 1; size >= 1; size >>= 1) {
    for (let end = keptOperations.length; end > 0; end -= size) {
      const candidate = [...keptOperations.slice(0, Math.max(0, end - size)), ...keptOperations.slice(end)];
      const positions = new Set(candidate.flat());
      const candidateHistory = history.filter((_, position) => positions.has(position));
      if (getMaskedError(candidateHistory, check, model) === originalError) keptOperations = candidate;
    }
  }
  return new Set(keptOperations.map(([invocation]) => invocation));
}

/**
 * Finds the operations that contain an event with one of these `indexes`, and returns the positions of their
 * invocations.
 */
export function findInvocations(history: readonly HistoryEvent[], indexes: readonly number[]): ReadonlySet<number> {
  const wantedIndexes = new Set(indexes);
  const matchingOperations = groupByOperation(history).filter((positions) =>
    positions.some((position) => wantedIndexes.has(history[position]?.index ?? -1)),
  );
  return new Set(matchingOperations.map(([invocation]) => invocation));
}

/**
 * Returns a check's error message for a history, with event numbers masked so that messages can be compared. Returns
 * null if the check passes, is inconclusive or throws.
 */
function getMaskedError(history: readonly HistoryEvent[], check: Check, model: string): string | null {
  const checker = check.begin(model);
  let message: string | null = null;
  try {
    for (const event of history) message ??= checker.add(event);
    const verdict = message === null ? checker.judge() : null;
    if (verdict?.result === 'invalid') message = verdict.sentence;
  } catch {
    // A user's check may throw because it relies on operations that were left out, or on the members' states.
    return null;
  }
  return message === null ? null : message.replace(/\bevents? \d+( to \d+)?/g, 'event');
}

/** Returns the positions of each operation's events. */
function groupByOperation(history: readonly HistoryEvent[]): (readonly [number, ...number[]])[] {
  const pendingByProcess = new Map<number, number>();
  const operations: [number, ...number[]][] = [];
  for (const [position, { process, type }] of history.entries()) {
    if (type === 'invoke') {
      pendingByProcess.set(process, operations.length);
      operations.push([position]);
      continue;
    }
    operations[pendingByProcess.get(process) ?? -1]?.push(position);
    pendingByProcess.delete(process);
  }
  return operations;
}

/** How many similar lines a report shows. The rest are only counted. */
const MAX_SIMILAR_LINES = 3;
/** This many lines at the end are never collapsed. */
const UNCOLLAPSED_TAIL_LINES = 6;

/** Collapses report lines that differ from earlier ones only in their numbers, except for `faultLines`. */
export function abridge(lines: readonly StoryMoment[], faultLines: ReadonlySet<StoryMoment>): StoryMoment[] {
  const countByPattern = new Map<string, number>();
  const abridged: StoryMoment[] = [];
  let skipped: StoryMoment[] = [];
  const flushSkipped = (): void => {
    const last = skipped.at(-1);
    if (last !== undefined)
      abridged.push({
        atUs: last.atUs,
        text: `Until here, ${plural(skipped.length, 'more moment')} like those before.`,
      });
    skipped = [];
  };
  for (const [i, line] of lines.entries()) {
    const pattern = line.text.replace(/\d+/g, '#');
    const count = (countByPattern.get(pattern) ?? 0) + 1;
    countByPattern.set(pattern, count);
    if (count > MAX_SIMILAR_LINES && i < lines.length - UNCOLLAPSED_TAIL_LINES && !faultLines.has(line)) {
      skipped.push(line);
      continue;
    }
    flushSkipped();
    abridged.push(line);
  }
  flushSkipped();
  return abridged;
}
