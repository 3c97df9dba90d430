/**
 * Formats the failure report (`Story`) of a Node program in the program's terms: requests, files, timers, and the
 * source lines that caused them. Program actions are events of type `did`, and the action itself is in their `deed`
 * field.
 */

import { formatList } from '../../../base/format-list.ts';
import { formatDuration, formatMilliseconds, plural, toPrintable } from '../../checkers/drawing/describe.ts';
import type { ProgramAction, SourceLine } from '../program-action.ts';
import type { Json } from '../protocol.ts';
import { isCall, type NarrowedStory, narrowToCulprits, type Thread } from './culprits.ts';
import { capitalize, describeChanges, formatOperation, formatProtocolSteps, type StoryMoment } from './format.ts';
import { findMentions } from './mentions.ts';
import { hasProgramActions } from './program-slice.ts';
import { getRecipe, isFaultStep, type StoryEvent, type StoryStep } from './step.ts';

type ActionEvent = Extract<StoryEvent, { type: 'did' }>;
type ActionOfType<Type extends ProgramAction['type']> = Extract<ProgramAction, { type: Type }>;

/** A message that takes longer than this was delayed by something, such as a lost frame or a paused member. */
const LATE_THRESHOLD_US = 20_000;
const MAX_JSON_CHARACTERS = 400;
/** Enough for a job with as many steps as a queue allows, and several attempts. */
const MAX_CULPRIT_ENTRIES = 500;
/** A few entries of other jobs may be the race that explains the violation, so all of them are shown. */
const MAX_UNCOLLAPSED_OTHERS = 12;
/** An entry has one time and is one sentence, so it covers only a few steps of a thread, which follow closely. */
const MAX_ENTRY_STEPS = 8;
const MAX_ENTRY_US = 1_000_000;

interface ReportEntry extends StoryMoment {
  /** The text without durations, used to detect recurring entries. Null if the entry is never collapsed. */
  readonly dedupText: string | null;
  /** The members, source lines and HTTP statuses involved. Entries that differ in these are never merged. */
  readonly origin: string;
  readonly isFault: boolean;
  /** Whether the entry is about a lost lease, an unknown outcome, a leader, or a job that started more than once. */
  readonly isNotable?: boolean;
  /** Whether the entry is about the job or the operation that the violation names. */
  readonly isCulprit: boolean;
  readonly lines: readonly SourceLine[];
}

/**
 * Formats the steps as sentences, in order. Consecutive steps of one member become one entry of the report. If there
 * are more than `maxEntries`, recurring entries are collapsed. If that is not enough, some entries are omitted, but
 * never the faults or the last entries.
 */
export function narrateStory(
  steps: readonly StoryStep[],
  maxEntries: number = Number.POSITIVE_INFINITY,
): StoryMoment[] {
  if (!hasProgramActions(steps)) return formatProtocolSteps(steps, maxEntries);
  return formatProgramSteps(steps, maxEntries).map(({ atUs, text }) => ({ atUs, text }));
}

/**
 * Formats a program's steps. Programs are repetitive, so recurring entries are collapsed whenever `maxEntries` is
 * finite.
 */
function formatProgramSteps(steps: readonly StoryStep[], maxEntries: number): ReportEntry[] {
  const narrowed = maxEntries === Number.POSITIVE_INFINITY ? null : narrowToCulprits(steps);
  return narrowed === null
    ? abridgeEntries(groupIntoEntries(steps), steps, maxEntries)
    : formatNarrowed(narrowed, maxEntries);
}

/** The culprits' entries do not count towards `maxEntries`, unless a culprit loops. */
function formatNarrowed(story: NarrowedStory, maxEntries: number): ReportEntry[] {
  const allEntries = groupIntoEntries(story.steps, story);
  const culpritCount = allEntries.filter(({ isCulprit }) => isCulprit).length;
  const otherCount = allEntries.filter(({ isCulprit, isFault }) => !isCulprit && !isFault).length;
  const collapsed =
    otherCount <= MAX_UNCOLLAPSED_OTHERS
      ? allEntries
      : collapseRecurring(
          allEntries.map((entry) => (entry.isCulprit || entry.isFault ? { ...entry, dedupText: null } : entry)),
          (entry) => keyIgnoringValues({ ...entry, origin: '' }),
        );
  const entries =
    culpritCount > MAX_CULPRIT_ENTRIES
      ? abridgeEntries(allEntries, story.steps, maxEntries)
      : omitMiddle(
          collapsed.map((entry) => (entry.isCulprit ? { ...entry, isNotable: true } : entry)),
          maxEntries + culpritCount,
        );
  const counts = (['job', 'operation'] as const).flatMap((type) => {
    const count = story.threads.filter((thread) => thread.type === type && !story.culprits.has(thread)).length;
    return count === 0 ? [] : plural(count, `other ${type}`);
  });
  const note = counts.length === 0 ? '' : ` The story leaves out ${formatList(counts)}.`;
  return entries.map((entry) => (entry === entries.at(-1) ? { ...entry, text: entry.text + note } : entry));
}

function abridgeEntries(entries: ReportEntry[], steps: readonly StoryStep[], maxEntries: number): ReportEntry[] {
  const notable = new Set(entries.filter(({ isNotable }) => isNotable).slice(-maxEntries));
  const allEntries = entries.map((entry) =>
    entry.isFault || notable.has(entry) ? { ...entry, dedupText: null } : { ...entry, isNotable: false },
  );

  let visibleEntries =
    maxEntries === Number.POSITIVE_INFINITY
      ? allEntries
      : collapseRecurring(allEntries, ({ dedupText }, faultCount) => `${faultCount} ${dedupText}`);
  if (visibleEntries.length > maxEntries) visibleEntries = collapseRecurring(allEntries, keyIgnoringConnections);
  if (visibleEntries.length > maxEntries) {
    const texts = allEntries.map(({ dedupText }) => dedupText ?? '');
    const mentions = findMentions(texts, steps.at(-1)?.event, maxEntries / 4);
    const keptEntries = allEntries.map((entry, index) =>
      mentions.has(index) ? { ...entry, dedupText: null, isNotable: true } : entry,
    );
    visibleEntries = collapseRecurring(keptEntries, keyIgnoringValues);
  }
  return omitMiddle(visibleEntries, maxEntries);
}

/** Keeps the faults and the notable entries. The first and last other entries get what remains of `maxEntries`. */
function omitMiddle(entries: ReportEntry[], maxEntries: number): ReportEntry[] {
  if (entries.length <= maxEntries) return entries;
  const others = entries.filter(({ isFault, isNotable }) => !isFault && isNotable !== true);
  const keptCount = Math.max(maxEntries - (entries.length - others.length), Math.ceil(maxEntries / 4));
  const omitted = others.slice(keptCount >> 2, (keptCount >> 2) - keptCount);
  const omittedSet = new Set(omitted);
  const text = `Until here, ${plural(omitted.length, 'moment')} left out.`;
  return entries.flatMap((entry, index) => {
    if (entry === omitted.at(-1)) return { ...entry, atUs: (entries[index + 1] ?? entry).atUs, text, lines: [] };
    return omittedSet.has(entry) ? [] : entry;
  });
}

/** Returns the source lines that the output of `narrateStory` mentions, sorted by file and line. */
export function getMentionedLines(steps: readonly StoryStep[], maxEntries: number): SourceLine[] {
  const mentionedLines = formatProgramSteps(steps, maxEntries).flatMap(({ lines }) => lines);
  const uniqueLines = [...new Map(mentionedLines.map((line) => [formatLocation(line), line])).values()];
  return uniqueLines.sort((a, b) => (a.file === b.file ? a.line - b.line : a.file < b.file ? -1 : 1));
}

export function formatLocation({ file, line }: SourceLine): string {
  return `${toPrintable(file)}:${line}`;
}

// ── Entries ───────────────────────────────────────────────────────────────────────────────────────────────────────

/** In a narrowed `story`, an entry lasts as long as its thread goes on undisturbed, up to the thread's next step or wait. */
function groupIntoEntries(steps: readonly StoryStep[], story?: NarrowedStory): ReportEntry[] {
  const belongsTo = (group: readonly [StoryStep, ...StoryStep[]], step: StoryStep): boolean => {
    const thread = story?.threadOf(step);
    if (thread !== story?.threadOf(group[0])) return false;
    return thread === undefined ? belongsToSameEntry(group, step) : continuesThread(group, step);
  };
  const groups: [StoryStep, ...StoryStep[]][] = [];
  for (const step of steps) {
    if (step.event.type === 'did' && isRedundant(step.event)) continue;
    const group = groups.at(-1);
    if (group !== undefined && belongsTo(group, step)) group.push(step);
    else groups.push([step]);
  }
  const repeatedJobs = findRepeatedJobs(steps);
  const isNotable = ({ event }: StoryStep): boolean =>
    event.type === 'did' &&
    (repeatedJobs.has(event.attemptOf) ||
      (event.deed.type === 'recipe' && (event.deed.isLoss ?? event.deed.isNotable) === true));
  return groups.map((group) => {
    const [first] = group;
    const thread = story?.threadOf(first);
    const text = isProgramStep(first)
      ? withJobName(formatActions(group), thread)
      : (formatOtherStep(first) ?? formatProtocolSteps(group)[0]?.text ?? '');
    const dedupText = isProgramStep(first) ? formatActions(group, () => '') : null;
    const lines = group.flatMap(({ event }) => ('lines' in event ? event.lines : []));
    const origin = group.map(describeOrigin).join();
    return {
      atUs: first.atUs,
      text,
      dedupText,
      origin,
      lines,
      isFault: group.some(isFaultStep),
      isNotable: group.some(isNotable),
      isCulprit: thread !== undefined && story?.culprits.has(thread) === true,
    };
  });
}

/** Where the steps of several jobs interleave, a sentence may not say by itself which one it is about. */
function withJobName(text: string, thread: Thread | undefined): string {
  const start = thread?.type === 'job' ? getRecipe(thread.steps[0] as StoryStep) : undefined;
  const name = toPrintable(start?.job === undefined ? (start?.attemptOf ?? '') : `job ${start.job.id}`);
  return text.includes(name) ? text : `For ${name}, ${text.replace(/^M/, 'm')}`;
}

/** Returns the jobs and scheduled runs that start more than once. */
function findRepeatedJobs(steps: readonly StoryStep[]): ReadonlySet<string | undefined> {
  const started = new Set<string>();
  const repeated = new Set<string>();
  for (const { event } of steps) {
    const job = event.type === 'did' && event.deed.type === 'recipe' ? event.deed.attemptOf : undefined;
    if (job !== undefined) (started.has(job) ? repeated : started).add(job);
  }
  return repeated;
}

/**
 * Whether another step already covers this action:
 * - A client's request is shown on arrival at the server.
 * - The response is shown as the operation's result.
 * - A database's file writes are represented by the SQL statement.
 */
function isRedundant({ deed, byClient, tookUs }: ActionEvent): boolean {
  if (deed.type === 'file') return deed.isInternal === true;
  if (!byClient) return false;
  if (deed.type === 'request') return tookUs !== null;
  return deed.type === 'response' && deed.error === undefined;
}

/** Whether the step is an action or a state change of a program or a client. */
function isProgramStep({ event }: StoryStep): boolean {
  return event.type === 'did' || event.type === 'changed' || event.type === 'leads';
}

function belongsToSameEntry(group: readonly [StoryStep, ...StoryStep[]], next: StoryStep): boolean {
  const [first] = group;
  if (next.atUs !== first.atUs) return false;
  if (first.event.type === 'healed') return next.event.type === 'fault';
  if (!isProgramStep(first) || !isProgramStep(next) || next.member !== first.member) return false;
  const actionStep = group.find(({ event }) => event.type === 'did');
  if (next.event.type !== 'did') return actionStep?.event.type !== 'did' || !actionStep.event.byClient;
  if (beginsEntry(next.event.deed)) return false;
  return actionStep === undefined ? !next.event.byClient : formatSubject(actionStep) === formatSubject(next);
}

function continuesThread(group: readonly [StoryStep, ...StoryStep[]], next: StoryStep): boolean {
  const [first] = group;
  if (first.event.type !== 'did' || next.event.type !== 'did' || beginsEntry(next.event.deed)) return false;
  if (formatSubject(first) !== formatSubject(next)) return false;
  // A call that follows the end of a job's step must not read as a part of that step.
  const stepTopic = group.map(getRecipe).find((recipe) => recipe?.startsStep)?.topic;
  const hasStepEnded =
    stepTopic !== undefined && group.filter((step) => getRecipe(step)?.topic === stepTopic).length > 1;
  if (hasStepEnded && isCall(next)) return false;
  if (group.length === MAX_ENTRY_STEPS || next.atUs - first.atUs > MAX_ENTRY_US) return false;
  return getRecipe(next)?.startsStep !== true || group.every((step) => getRecipe(step)?.attemptOf !== undefined);
}

function beginsEntry(action: ProgramAction): boolean {
  if (action.type === 'recipe') return action.attemptOf !== undefined;
  return action.type === 'timer' && action.action === 'expire';
}

function formatSubject({ member, event }: StoryStep): string {
  if (event.type !== 'did') return `Member ${member}`;
  if (event.deed.type === 'recipe' && event.deed.subject !== undefined) return toPrintable(event.deed.subject);
  const name = toPrintable(event.name);
  if (event.forClient === undefined) return capitalize(name);
  return event.byClient ? `Client p${event.forClient}` : `For p${event.forClient}, ${name}`;
}

/** Formats the actions of one entry. `formatDelay` formats the latency of a late message. */
function formatActions(steps: readonly StoryStep[], formatDelay: (us: number) => string = formatDuration): string {
  let [receivedRequestLine, lastCallChain]: string[] = [];
  const parts = steps.flatMap(({ event }, index) => {
    if (event.type === 'leads') return event.leads ? 'becomes the leader' : 'stops leading';
    if (event.type === 'changed') {
      const initialization = event.changes.find(({ field, before }) => field === '' && before === null);
      return initialization === undefined
        ? describeChanges(event.changes, formatJson)
        : `has the state ${formatJson(initialization.after)}`;
    }
    if (event.type !== 'did') return [];
    // Avoid repetition. If a request is answered immediately, name it only once. If a source line causes several
    // actions, cite it only once.
    if (event.deed.type === 'request' && event.deed.action === 'receive') receivedRequestLine = event.deed.line;
    const briefPhrase = formatBriefly(event, steps.slice(0, index));
    if (briefPhrase !== null) return briefPhrase;
    const callChain = formatCallChain(event.lines);
    const isNewCallChain = callChain !== lastCallChain;
    lastCallChain = callChain;
    return formatAction(event, receivedRequestLine, formatDelay) + (isNewCallChain ? callChain : '');
  });
  const subject = steps.find(({ event }) => event.type === 'did') ?? (steps[0] as StoryStep);
  return `${formatSubject(subject)} ${formatList(parts)}.`;
}

/** Returns a short phrase for the outcome of something that the same entry has begun, or null. */
function formatBriefly({ deed, tookUs }: ActionEvent, earlierSteps: readonly StoryStep[]): string | null {
  if (deed.type === 'recipe' && deed.brief !== undefined)
    return earlierSteps.some((step) => getRecipe(step)?.topic === deed.topic) ? toPrintable(deed.brief) : null;
  const previous = earlierSteps.at(-1)?.event;
  if (previous?.type !== 'did') return null;
  const isPromptResponse =
    deed.type === 'response' &&
    deed.action === 'receive' &&
    deed.error === undefined &&
    (tookUs ?? 0) < LATE_THRESHOLD_US;
  if (!isPromptResponse || previous.deed.type !== 'request' || previous.deed.line !== deed.line) return null;
  return `gets ${deed.status}${deed.data === '' ? '' : ` ${formatData(deed.data)}`}`;
}

/** Formats client operations and data lost in a crash. Returns null for steps that `formatProtocolSteps` handles. */
function formatOtherStep({ member, event }: StoryStep): string | null {
  switch (event.type) {
    case 'asked':
      return `Client p${event.client} invokes ${formatOperation(event.operation, formatJson)} on member ${member}.`;
    case 'answered': {
      const value = formatJson(event.value);
      if (event.completion === 'ok') return `Client p${event.client} has its result: ${value}.`;
      const outcome = event.completion === 'fail' ? 'has failed' : 'may or may not have happened';
      return `The operation of client p${event.client} ${outcome}: ${value}.`;
    }
    case 'lost':
      return formatLoss(member, event);
    default:
      return null;
  }
}

function formatLoss(member: number, event: Extract<StoryEvent, { type: 'lost' }>): string {
  const { path, before, after, sync, lines } = event;
  const beforeText = before === null ? 'did not exist' : `held ${formatData(before)}`;
  const afterText = after === null ? 'is gone' : `holds ${formatData(after)}`;
  const change = `Its last change${formatCallChain(lines)}`;
  const reason = {
    none: `${change} was not synced`,
    begun: `${change} was being synced at that moment`,
    done: `${change} was synced, but its directory was not`,
  }[sync];
  return `Member ${member}'s file ${toPrintable(path)} ${beforeText}, and now ${afterText}. ${reason}.`;
}

/** Keeps only the first of the entries that have the same key, and notes how often it recurs. */
function collapseRecurring(
  entries: readonly ReportEntry[],
  getKey: (entry: ReportEntry, faultsBefore: number) => string,
): ReportEntry[] {
  const groups = new Map<string, ReportEntry[]>();
  let faultCount = 0;
  const groupsInOrder = entries.map((entry) => {
    if (entry.isFault) faultCount++;
    if (entry.dedupText === null) return [entry];
    const key = getKey(entry, faultCount);
    const group = groups.get(key) ?? [];
    groups.set(key, group);
    group.push(entry);
    return group;
  });
  return entries.flatMap((entry, i) => {
    const group = groupsInOrder[i] as ReportEntry[];
    const [first, last] = [group[0], group.at(-1)] as [ReportEntry, ReportEntry];
    if (group.length <= 2) return entry;
    if (entry !== first && entry !== last) return [];
    const areIdentical = group.every(({ dedupText }) => dedupText === first.dedupText);
    // Keep the last occurrence if it differs from the others, because it shows the latest values.
    if (entry === last) return areIdentical ? [] : entry;
    const repeatNote = `${areIdentical ? 'The same' : 'With other values'} ${group.length - 1} more times`;
    return { ...entry, text: `${entry.text} ${repeatNote}, until ${formatMilliseconds(last.atUs)}.` };
  });
}

/** Returns a grouping key made of the entry's origin and text, ignoring data and numbers. */
function keyIgnoringValues({ origin, dedupText }: ReportEntry): string {
  return `${origin} ${dedupText?.replace(/`[^`]*`|\d+/g, '')}`;
}

function describeOrigin({ member, event }: StoryStep): string {
  if (event.type !== 'did') return String(member);
  const { deed: action, lines } = event;
  return JSON.stringify([
    member,
    lines.map(formatLocation),
    'peer' in action && action.peer,
    'status' in action && action.status,
  ]);
}

// ── Actions ───────────────────────────────────────────────────────────────────────────────────────────────────────

/** Returns the verb phrase for an action, without its subject. */
function formatAction(
  actionEvent: ActionEvent,
  receivedRequestLine: string | undefined,
  formatDelay: (us: number) => string,
): string {
  const { deed } = actionEvent;
  switch (deed.type) {
    case 'file':
      return formatFileAction(deed);
    case 'request':
    case 'response':
    case 'socket':
      return formatMessageAction(deed, actionEvent, receivedRequestLine, formatDelay);
    case 'timer': {
      const timer = `timer of ${formatDuration(Math.round(deed.afterMs * 1_000))}`;
      return { set: `sets a ${timer}`, clear: `clears a ${timer}`, expire: `is woken by its ${timer}` }[deed.action];
    }
    case 'print':
      return `prints ${formatData(deed.data)}`;
    case 'exit': {
      const exitPhrase = deed.signal === null ? `exits with code ${deed.code}` : `is ended by ${deed.signal}`;
      return deed.child === null ? exitPhrase : `loses its process ${deed.child}, which ${exitPhrase}`;
    }
    case 'responseFault':
      return deed.pauseUs === null
        ? `loses a response from ${deed.peer} (an injected fault)`
        : `pauses for ${formatDuration(deed.pauseUs)} before it reads a response from ${deed.peer}`;
    case 'recipe':
      return toPrintable(deed.data);
    case 'throw':
      return `throws ${formatData(deed.data)}`;
    case 'command': {
      if (deed.cutBefore !== undefined) {
        return `begins ${formatData(deed.data)} on ${toPrintable(deed.target)}, which is about to ${toPrintable(deed.cutBefore)}`;
      }
      const result = deed.error ?? deed.result;
      const outcome = result === undefined ? '' : `, which ${deed.error === undefined ? 'returns' : 'fails with'} `;
      const connection = deed.connection === undefined ? '' : ` connection ${deed.connection}`;
      return `runs ${formatData(deed.data)} on ${toPrintable(deed.target)}${connection}${outcome}${result === undefined ? '' : formatData(result)}`;
    }
    case 'mark':
      return `reaches ${formatData(deed.name)}`;
    default:
      return deed satisfies never;
  }
}

function formatFileAction({ action, data, offset, error, ...paths }: ActionOfType<'file'>): string {
  const [path, to] = [toPrintable(paths.path), toPrintable(paths.to ?? '')];
  if (error === 'ENOENT' && action === 'read') return `finds no file ${path}`;
  if (error !== undefined)
    return `fails to ${action === 'append' ? 'append to' : action} ${path} with ${toPrintable(error)}`;
  const content = formatData(data ?? '');
  const offsetSuffix = offset === undefined ? '' : ` at byte ${offset}`;
  return {
    read: `reads ${content} from ${path}${offsetSuffix}`,
    write: `writes ${content} to ${path}${offsetSuffix}`,
    append: `appends ${content} to ${path}`,
    truncate: offset === undefined || offset === 0 ? `empties ${path}` : `cuts ${path} to ${plural(offset, 'byte')}`,
    sync: path.endsWith('/') ? `syncs the directory ${path}` : `syncs ${path}`,
    'begin to sync': `begins to sync ${path}`,
    rename: `renames ${path} to ${to}`,
    remove: `removes ${path}`,
  }[action];
}

function formatMessageAction(
  message: ActionOfType<'request' | 'response' | 'socket'>,
  { tookUs }: ActionEvent,
  receivedRequestLine: string | undefined,
  formatDelay: (us: number) => string,
): string {
  const peer = toPrintable(message.peer);
  const data = message.data === undefined || message.data === '' ? '' : ` ${formatData(message.data)}`;
  const requestLine = message.type === 'socket' ? '' : toPrintable(message.line);
  const error = 'error' in message && message.error !== undefined ? toPrintable(message.error) : null;
  if (message.action === 'close') return `${error === null ? 'closes' : `loses (${error})`} its connection to ${peer}`;
  if (error !== null) return `gets no answer to ${requestLine} from ${peer}: ${error}`;
  const delayText = tookUs === null || tookUs < LATE_THRESHOLD_US ? null : formatDelay(tookUs);
  const messageText = message.type === 'response' ? `${message.status}${data}` : `${requestLine}${data}`.trim();
  if (message.action === 'receive') {
    const receivePhrase =
      message.type === 'response' ? `gets ${messageText} for ${requestLine}` : `receives ${messageText}`;
    return `${receivePhrase} from ${peer}${delayText === null ? '' : ` (sent ${delayText} earlier)`}`;
  }
  const sendPhrase =
    message.type === 'response'
      ? `answers ${message.line === receivedRequestLine ? '' : `${requestLine} `}with ${messageText}`
      : `sends ${messageText} to ${peer}`;
  if (tookUs === null)
    return `${sendPhrase}, which ${message.type === 'request' ? 'has not arrived by the end' : 'nobody receives'}`;
  return delayText === null ? sendPhrase : `${sendPhrase}, which arrives ${delayText} later`;
}

/** Formats a call chain, such as ` (store.js:8, called in line 30, called in service.js:21)`. */
function formatCallChain(lines: readonly SourceLine[]): string {
  const locations = lines.map((line, i) =>
    line.file === lines[i - 1]?.file ? `line ${line.line}` : formatLocation(line),
  );
  return lines.length === 0 ? '' : ` (${locations.join(', called in ')})`;
}

/** Quotes data so that line breaks and the bytes of a torn write are visible. */
function formatData(data: string): string {
  if (data === '') return 'nothing';
  const escaped = data.replaceAll('\n', '\\n').replaceAll('\r', '\\r').replaceAll('`', "'");
  const formatZeros = (run: string): string =>
    run.length < 4 ? '\\0'.repeat(run.length) : `[${run.length} zero bytes]`;
  // biome-ignore lint/suspicious/noControlCharactersInRegex: a torn write leaves zeros.
  return `\`${toPrintable(escaped.replace(/\0+/g, formatZeros).replace(/[\p{Cc}\ufffd]/gu, '·'))}\``;
}

function formatJson(value: Json): string {
  const text = toPrintable(JSON.stringify(value));
  const half = MAX_JSON_CHARACTERS >> 1;
  return text.length <= MAX_JSON_CHARACTERS ? text : `${text.slice(0, half)}…${text.slice(-half)}`;
}

/** A pool spreads the repetitions of a statement over its connections. */
function keyIgnoringConnections({ dedupText }: { readonly dedupText: string | null }): string {
  return dedupText?.replace(/ connection \d+/g, '') ?? '';
}
