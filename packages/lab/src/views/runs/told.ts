/** What is known of a run that was played again, and what the view shows of it. */

import { checkLinearizable, type HistoryEvent, pairOperations } from '@polder/core/checkers';
import { causalSlice, type StoryStep, type TracedViolation } from '@polder/core/simulation';
import { nameOf, withNames } from '../../run/scene.ts';
import { brokenBy } from './history-finding.ts';
import type { Finding, Opened, Step } from './opened.ts';
import { answerId, momentId, spansOf, storyText, traceChart } from './trace-chart.ts';

const SHOWN_MOMENTS = 5;
/** The title of what a finding tells if no order of the clients' operations explains more. */
export const LAST_MOMENTS = 'What happened last';

type Steps = readonly StoryStep[];

/** Plain data, because files contain it. `polder hunt` writes the same. */
export interface Told {
  readonly name: string;
  readonly members: number;
  readonly steps: Steps;
  readonly history: readonly HistoryEvent[];
  readonly violation: TracedViolation | null;
  /** What the trace names and did not happen, in sentences. */
  readonly unplayed: readonly string[];
  /** What the trace broke when it was made, or null. */
  readonly broken: TracedViolation | null;
}

/** Steps name each other by their places, which are others if some were left out. */
export function numbered(steps: readonly StoryStep[]): readonly StoryStep[] {
  if (steps.every(({ id }, i) => id === i)) return steps;
  const places = new Map(steps.map(({ id }, i) => [id, i]));
  return steps.map((step, id) => ({
    ...step,
    id,
    causes: step.causes.flatMap((cause) => places.get(cause) ?? []),
    asked: places.get(step.asked) ?? -1,
  }));
}

export function openedOf(told: Told): Opened {
  const { name, members, steps } = told;
  const essence = causalSlice(steps);
  const all = { name: 'Everything', chart: traceChart(steps, members) };
  const isShorter = essence.length < steps.length;
  const views = isShorter ? [{ name: 'What it depends on', chart: traceChart(essence, members) }, all] : [all];
  return { name, views, finding: findingOf(told, essence), told };
}

function findingOf({ violation, unplayed, history, steps, members, broken }: Told, essence: Steps): Finding {
  const notes = unplayed.map((sentence) => withNames(sentence));
  if (violation === null) return keptBy(broken, notes);
  const told = violation.rule === 'Linearizability' ? historyFinding(history, steps, members) : null;
  if (told !== null) return { ...told, notes };
  const title = `${capital(withNames(violation.sentence)).replace(/\.$/, '')}.`;
  const last = essence.findLast(({ event, member }) => event.type !== 'violation' && member > 0);
  return {
    result: 'broken',
    title,
    more: `This breaks "${violation.rule}".`,
    focus: last === undefined ? null : momentId(last),
    order: lastMoments(essence),
    notes,
  };
}

function keptBy(before: Told['broken'], notes: readonly string[]): Finding {
  const title = before === null ? 'This run keeps every promise.' : `This run no longer breaks "${before.rule}".`;
  const then = before === null ? '' : `When the trace was made: ${withNames(before.sentence)}.`;
  if (notes.length === 0) return { result: 'kept', title, more: then, focus: null, order: null, notes };
  const more = `${then} This does not show that the bug is gone, because some of what the trace names did not happen:`;
  return { result: 'unknown', title, more: more.trim(), focus: null, order: null, notes };
}

/** Tells a violation by the clients' history, with the places in the run. */
function historyFinding(history: readonly HistoryEvent[], steps: Steps, members: number): Finding | null {
  const { violation } = checkLinearizable(history);
  if (violation === undefined) return null;
  const finding = brokenBy(violation, pairOperations(history), 'Client');
  const ends = new Map(
    steps.flatMap((step) => {
      const { event, atUs } = step;
      return 'client' in event ? [[`${event.client} ${event.type === 'asked'} ${atUs}`, step] as const] : [];
    }),
  );
  const endOf = (position: number | null): StoryStep | undefined => {
    const event = history[position ?? -1];
    return event && ends.get(`${event.process} ${event.type === 'invoke'} ${event.time}`);
  };
  const idOf = (position: number | null): number => {
    const step = endOf(position);
    if (step === undefined) return -1;
    return step.event.type === 'asked' ? momentId(step) : answerId(step.id);
  };
  const { order } = finding;
  const moved =
    order === null ? null : { ...order, steps: order.steps.map((each) => ({ ...each, id: idOf(each.id) })) };
  const end = endOf(finding.focus);
  const more = end === undefined ? finding.more : whyAnswered(steps, end, members) || finding.more;
  return { ...finding, more, focus: idOf(finding.focus), order: moved };
}

function lastMoments(essence: Steps): Finding['order'] {
  const groups: StoryStep[][] = [];
  for (const step of essence) {
    if (step.event.type === 'violation') continue;
    const group = groups.at(-1);
    if (group !== undefined && group[0]?.atUs === step.atUs && group[0].member === step.member) group.push(step);
    else groups.push([step]);
  }
  const shown = groups.slice(-SHOWN_MOMENTS);
  const steps = shown.map((group): Step => {
    const [first] = group as [StoryStep];
    // What happens to the network has no place of its own.
    const place = essence.find(({ id, member }) => id >= first.id && member > 0) ?? first;
    return { id: momentId(place), text: storyText(group), after: `${(first.atUs / 1_000).toFixed(1)} ms` };
  });
  return { title: LAST_MOMENTS, steps, leftOut: groups.length - shown.length };
}

function capital(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** Returns one to three sentences about the replica that gave this answer. Empty if nothing is remarkable. */
function whyAnswered(steps: readonly StoryStep[], answer: StoryStep, members: number): string {
  const { member, atUs, asked } = answer;
  const begunUs = steps[asked]?.atUs ?? atUs;
  const spans = spansOf(steps, members).filter(({ fromUs, toUs }) => fromUs <= atUs && (toUs === null || atUs < toUs));
  const isCut = spans.some((span) => span.member === member && span.type === 'cut');
  const leader = spans.find((span) => span.member !== member && span.type === 'leads');
  const hasHeard = steps.some((step) => {
    return step.event.type === 'received' && step.member === member && step.atUs >= begunUs && step.atUs <= atUs;
  });
  const name = nameOf(member);
  if (!isCut && hasHeard) return '';
  const answered = hasHeard ? `${name} answered.` : `${name} answered from its own copy, without asking the others.`;
  const other = leader === undefined ? '' : ` and did not know that ${nameOf(leader.member)} had taken over`;
  if (isCut) return `${answered} It was cut off${other}.`;
  return leader === undefined ? answered : `${answered} By then, ${nameOf(leader.member)} led.`;
}
