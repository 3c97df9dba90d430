/** The result of replaying a run, and its conversion to the Runs view's charts and verdict. */

import { checkLinearizable, type HistoryEvent, pairOperations } from '@polder/core/checkers';
import { causalSlice, type StoryStep, type TracedViolation } from '@polder/core/simulation';
import type { ShownRun } from '../../page/views.ts';
import type { RecordingPart } from '../../run/recording.ts';
import { memberName, replaceIdsWithNames } from '../../run/scene.ts';
import { capitalize } from '../capitalize.ts';
import { describeViolation } from './history-finding.ts';
import type { Finding, OpenedFile, Step } from './opened-file.ts';
import { computeSpans, describeSteps, responseMarkId, stepMarkId, traceChart } from './trace-chart.ts';

const SHOWN_EVENTS = 5;
/** The title of the list of last events. That list is shown if client operations alone do not explain the violation. */
export const LAST_EVENTS_TITLE = 'What happened last';

type Steps = readonly StoryStep[];

/** A replay's result. It must be serializable, because reports store it. `polder hunt` writes the same format. */
export interface ReplayedRun {
  readonly name: string;
  readonly members: number;
  readonly steps: Steps;
  readonly history: readonly HistoryEvent[];
  readonly violation: TracedViolation | null;
  /** Descriptions of the trace's steps that did not occur in the replay. */
  readonly unplayed: readonly string[];
  /** The violation that the trace had when it was first recorded, or null. `violation` is the result of the replay. */
  readonly broken: TracedViolation | null;
  /** The only invariants that the run checks, if it does not check all. */
  readonly checkedRules?: readonly string[];
  /** What the view said from which the run was saved. */
  readonly verdict?: ShownRun['verdict'];
  /** The writes that this view drew as lost. */
  readonly lost?: ShownRun['lost'];
  /** The replicas as that view drew them. The steps hold no logs. */
  readonly memberStates?: RecordingPart['members'];
}

/** Renumbers the steps. They refer to each other by index, and omitting steps shifts the indexes. */
export function renumberSteps(steps: readonly StoryStep[]): readonly StoryStep[] {
  if (steps.every(({ id }, i) => id === i)) return steps;
  const newIds = new Map(steps.map(({ id }, i) => [id, i]));
  return steps.map((step, id) => ({
    ...step,
    id,
    causes: step.causes.flatMap((cause) => newIds.get(cause) ?? []),
    asked: newIds.get(step.asked) ?? -1,
  }));
}

export function toOpenedFile(replayedRun: ReplayedRun): OpenedFile {
  const { name, members, steps } = replayedRun;
  const slice = causalSlice(steps);
  const fullView = { name: 'Everything', chart: traceChart(steps, members) };
  const isShorter = slice.length < steps.length;
  const views = isShorter ? [{ name: 'What it depends on', chart: traceChart(slice, members) }, fullView] : [fullView];
  return { name, views, finding: describeRun(replayedRun, slice), told: replayedRun };
}

function describeRun(replayedRun: ReplayedRun, slice: Steps): Finding {
  const { violation, unplayed, history, steps, members, broken, checkedRules, verdict } = replayedRun;
  const notes = unplayed.map((sentence) => replaceIdsWithNames(sentence));
  const bare = { more: '', focus: null, order: null, notes };
  if (violation === null && verdict !== undefined)
    return { ...bare, result: verdict.isBroken ? 'broken' : 'read', title: verdict.title };
  if (violation === null && checkedRules !== undefined)
    return { ...bare, result: 'unknown', title: `This run checks only ${checkedRules.join(' and ')}, which holds.` };
  if (violation === null) return passingFinding(broken, notes);
  const clientFinding = violation.rule === 'Linearizability' ? historyFinding(history, steps, members) : null;
  if (clientFinding !== null) return { ...clientFinding, notes };
  const title = `${capitalize(replaceIdsWithNames(violation.sentence)).replace(/\.$/, '')}.`;
  const lastMemberStep = slice.findLast(({ event, member }) => event.type !== 'violation' && member > 0);
  return {
    result: 'broken',
    title,
    more: `This breaks "${violation.rule}".`,
    focus: lastMemberStep === undefined ? null : stepMarkId(lastMemberStep),
    order: describeLastEvents(slice),
    notes,
  };
}

function passingFinding(originalViolation: ReplayedRun['broken'], notes: readonly string[]): Finding {
  const title =
    originalViolation === null
      ? 'This run satisfies every invariant.'
      : `This run no longer violates "${originalViolation.rule}".`;
  const originalViolationText =
    originalViolation === null
      ? ''
      : `When the trace was made: ${replaceIdsWithNames(originalViolation.sentence).replace(/\.$/, '')}.`;
  if (notes.length === 0)
    return { result: 'kept', title, more: originalViolationText, focus: null, order: null, notes };
  const more = `${originalViolationText} This does not show that the bug is gone, because some of the trace’s steps did not happen:`;
  return { result: 'unknown', title, more: more.trim(), focus: null, order: null, notes };
}

/** Explains a violation in terms of the clients' history, with references to the run's steps. */
function historyFinding(history: readonly HistoryEvent[], steps: Steps, members: number): Finding | null {
  const { violation, model } = checkLinearizable(history);
  if (violation === undefined) return null;
  const finding = describeViolation({ violation, model }, pairOperations(history), 'Client');
  const clientSteps = new Map(
    steps.flatMap((step) => {
      const { event, atUs } = step;
      return 'client' in event ? [[`${event.client} ${event.type === 'asked'} ${atUs}`, step] as const] : [];
    }),
  );
  const findStep = (position: number | null): StoryStep | undefined => {
    const event = history[position ?? -1];
    return event && clientSteps.get(`${event.process} ${event.type === 'invoke'} ${event.time}`);
  };
  const findMarkId = (position: number | null): number => {
    const step = findStep(position);
    if (step === undefined) return -1;
    return step.event.type === 'asked' ? stepMarkId(step) : responseMarkId(step.id);
  };
  const { order } = finding;
  const remappedOrder =
    order === null ? null : { ...order, steps: order.steps.map((each) => ({ ...each, id: findMarkId(each.id) })) };
  const responseStep = findStep(finding.focus);
  const more =
    responseStep === undefined ? finding.more : explainResponse(steps, responseStep, members) || finding.more;
  return { ...finding, more, focus: findMarkId(finding.focus), order: remappedOrder };
}

function describeLastEvents(slice: Steps): Finding['order'] {
  const groups: StoryStep[][] = [];
  for (const step of slice) {
    if (step.event.type === 'violation') continue;
    const group = groups.at(-1);
    if (group !== undefined && group[0]?.atUs === step.atUs && group[0].member === step.member) group.push(step);
    else groups.push([step]);
  }
  const shownGroups = groups.slice(-SHOWN_EVENTS);
  const steps = shownGroups.map((group): Step => {
    const [first] = group as [StoryStep];
    // Network events have no mark (dot) on the chart, so link to the next event of a member instead.
    const anchor = slice.find(({ id, member }) => id >= first.id && member > 0) ?? first;
    return { id: stepMarkId(anchor), text: describeSteps(group), after: `${(first.atUs / 1_000).toFixed(1)} ms` };
  });
  return { title: LAST_EVENTS_TITLE, steps, leftOut: groups.length - shownGroups.length };
}

/** Returns one to three sentences about the replica that gave this response, or '' if there is nothing notable. */
function explainResponse(steps: readonly StoryStep[], response: StoryStep, members: number): string {
  const { member, atUs, asked } = response;
  const requestUs = steps[asked]?.atUs ?? atUs;
  const spans = computeSpans(steps, members).filter(
    ({ fromUs, toUs }) => fromUs <= atUs && (toUs === null || atUs < toUs),
  );
  const isPartitioned = spans.some((span) => span.member === member && span.type === 'cut');
  const leader = spans.find((span) => span.member !== member && span.type === 'leads');
  const hasReceivedMessage = steps.some((step) => {
    return step.event.type === 'received' && step.member === member && step.atUs >= requestUs && step.atUs <= atUs;
  });
  const name = memberName(member);
  if (!isPartitioned && hasReceivedMessage) return '';
  const responseText = hasReceivedMessage
    ? `${name} answered.`
    : `${name} answered from its own copy, without asking the others.`;
  const leaderClause = leader === undefined ? '' : ` and did not know that ${memberName(leader.member)} had taken over`;
  if (isPartitioned) return `${responseText} It was cut off${leaderClause}.`;
  return leader === undefined ? responseText : `${responseText} By then, ${memberName(leader.member)} led.`;
}
