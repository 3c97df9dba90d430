/**
 * Converts the steps of a simulation report to a recording, so that the lab can show a run that was simulated
 * elsewhere.
 */
import type { Json, StoryStep } from '@polder/core/simulation';
import {
  type Link,
  type MemberState,
  type MessageCategory,
  NEW_MEMBER,
  type PartitionState,
  type RecordedMessage,
  type RecordingPart,
  type Role,
  type TimelineMarker,
} from '../run/recording.ts';
import type { ReplayedRun } from '../views/runs/replayed-run.ts';

const ROLES: readonly string[] = ['follower', 'precandidate', 'candidate', 'leader'] satisfies Role[];
/** How far a lost message travels on screen before it disappears, as a fraction of the link's length. */
const LOST_AT_FRACTION = 0.4;

type Fields = { readonly [name: string]: Json };

export function stepsToRecording({ steps, members, history, violation, memberStates }: ReplayedRun): RecordingPart {
  const ids = Array.from({ length: members }, (_, i) => i + 1);
  // For protocols without roles, the members' states are shown as text.
  const hasRoles = steps.some(
    ({ event }) =>
      event.type === 'changed' && event.changes.some(({ field, after }) => field === 'role' && isRole(after)),
  );
  return {
    endUs: Math.max(1, steps.at(-1)?.atUs ?? 0, violation?.atUs ?? 0),
    eventTimesUs: [...new Set(steps.map(({ atUs }) => atUs))],
    hashes: [],
    members:
      memberStates ??
      ids.flatMap((member) => extractStates(steps, member, hasRoles).map((state) => [member, state] as const)),
    timers: [],
    messages: extractMessages(steps, hasRoles),
    rescheduled: [],
    partitions: extractPartitions(steps),
    markers: steps.flatMap(toMarkers),
    faults: steps.flatMap(({ atUs, event }) => (event.type === 'fault' ? [{ atUs, fault: event.fault }] : [])),
    history,
    ending: { violation },
  };
}

function extractMessages(steps: readonly StoryStep[], hasRoles: boolean): RecordedMessage[] {
  const latencies = steps.flatMap(({ atUs, event }) => (event.type === 'received' ? atUs - event.sentUs : []));
  const medianLatencyUs = latencies.sort((a, b) => a - b)[latencies.length >> 1] ?? 1_000;
  return steps.flatMap(({ atUs, member, event }, id) => {
    if (event.type !== 'sent') return [];
    const { to, message, arrivesUs } = event;
    const lost =
      arrivesUs.length > 0
        ? null
        : { atUs: atUs + Math.round(LOST_AT_FRACTION * medianLatencyUs), progress: LOST_AT_FRACTION };
    const [label, category] = labelMessage(message.kind, message.content, hasRoles);
    return {
      id,
      from: member,
      to,
      sentUs: atUs,
      arrivesUs,
      lost,
      rescheduledAt: null,
      kind: message.kind,
      label,
      category,
      fields: [],
    };
  });
}

/**
 * The label and colour of each message kind, as in the lab's cluster view. Only election messages are labelled, because
 * the others are routine.
 */
const LABELS: Readonly<Record<string, readonly [label: string, category: MessageCategory]>> = {
  requestVote: ['vote?', 'ask'],
  prepare: ['promise?', 'ask'],
  voteReply: ['vote', 'yes'],
  promise: ['yes', 'yes'],
  append: ['', 'lead'],
  accept: ['', 'lead'],
  appended: ['', 'quiet'],
  accepted: ['', 'quiet'],
  register: ['', 'quiet'],
  registered: ['', 'quiet'],
};

function labelMessage(
  kind: string,
  content: Json,
  hasRoles: boolean,
): readonly [label: string, category: MessageCategory] {
  const hasEntries = typeof content === 'object' && content !== null && 'entries' in content;
  return (hasRoles && !hasEntries ? LABELS[kind] : undefined) ?? [kind, 'entry'];
}

function extractPartitions(steps: readonly StoryStep[]): PartitionState[] {
  const partitions: PartitionState[] = [];
  for (const { atUs, event } of steps) {
    if (event.type !== 'fault') continue;
    const { fault } = event;
    const previousLinks: readonly Link[] = partitions.at(-1)?.links ?? [];
    if (fault.type === 'heal') partitions.push({ atUs, links: [] });
    if (fault.type === 'partition') partitions.push({ atUs, links: [...previousLinks, ...fault.links] });
  }
  return partitions;
}

function toMarkers({ atUs, member, event }: StoryStep): TimelineMarker[] {
  const marker = { atUs, member, index: 0 };
  if (event.type === 'leads' && event.leads) return [{ ...marker, type: 'elected', text: '' }];
  if (event.type === 'fault') return [{ ...marker, type: 'fault', text: event.fault.type }];
  return event.type === 'violation' ? [{ ...marker, type: 'violation', text: event.sentence }] : [];
}

// ── States ────────────────────────────────────────────────────────────────────────────────────────────────────────

function extractStates(steps: readonly StoryStep[], member: number, hasRoles: boolean): MemberState[] {
  const memberSteps = steps.filter((step) => step.member === member);
  let fields = inferInitialFields(memberSteps);
  let state = applyFields(NEW_MEMBER, fields, hasRoles);
  const states = [state];
  for (const [i, { atUs, event }] of memberSteps.entries()) {
    if (event.type === 'changed')
      fields = event.changes.reduce((all, { field, after }) => withField(all, field, after), fields);
    else if (event.type === 'leads') fields = { ...fields, role: event.leads ? 'leader' : 'follower' };
    else if (event.type === 'fault') {
      const { type } = event.fault;
      if (type === 'crash' || type === 'wipe') state = { ...state, up: false, role: 'follower' };
      else if (type === 'restart') {
        fields = inferInitialFields(memberSteps.slice(i + 1));
        state = { ...state, up: true, paused: false };
      } else if (type === 'pause' || type === 'resume') state = { ...state, paused: type === 'pause' };
      else continue;
    } else if (event.type === 'stopped') state = { ...state, up: false };
    else continue;
    state = { ...applyFields(state, fields, hasRoles), atUs };
    states.push(state);
  }
  return states;
}

const isRole = (value: Json | undefined): value is Role => typeof value === 'string' && ROLES.includes(value);

function applyFields(state: MemberState, fields: Fields, hasRoles: boolean): MemberState {
  const role = isRole(fields['role']) ? fields['role'] : 'follower';
  const term = Number(fields['term'] ?? 0) || 0;
  if (hasRoles) return { ...state, role: state.up ? role : 'follower', term };
  const { role: _, ...rest } = fields;
  const lines = Object.entries(rest).map(
    ([name, value]) => `${name}: ${typeof value === 'string' ? value : JSON.stringify(value)}`,
  );
  return { ...state, role: state.up && role === 'leader' ? role : 'follower', state: lines };
}

/** Infers each field's initial value from its first change, because the steps record only changes. */
function inferInitialFields(steps: readonly StoryStep[]): Fields {
  const seen = new Set<string>();
  let fields: Fields = {};
  for (const { event } of steps) {
    if (event.type === 'fault' && event.fault.type === 'crash') break;
    for (const { field, before } of event.type === 'changed' ? event.changes : []) {
      if (!seen.has(field) && before !== null) fields = withField(fields, field, before);
      seen.add(field);
    }
  }
  return fields;
}

/** Returns a copy of `fields` with one value set. `field` is a path such as `transactions.5.decision`. */
function withField(fields: Fields, field: string, value: Json): Fields {
  const [name = '', ...rest] = field === '' ? ['state'] : field.split('.');
  if (rest.length === 0) return { ...fields, [name]: value };
  const inner = fields[name];
  const isObject = typeof inner === 'object' && inner !== null && !Array.isArray(inner);
  return { ...fields, [name]: withField(isObject ? (inner as Fields) : {}, rest.join('.'), value) };
}
