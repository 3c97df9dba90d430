/**
 * Explains a failing run in a few key steps. Each step has a caption that describes what has changed since the previous
 * step.
 */

import type { HistoryEvent } from '@polder/core/checkers';
import type { TracedViolation } from '@polder/core/simulation';
import type { SentenceParts } from '../../ring/names.tsx';
import { partitionGroups } from '../../ring/partition.ts';
import { type ClientOperation, formatKeyValue, listOperations } from '../../run/client-operations.ts';
import { countUntil, latestAt, type MemberState, type Recording, type TimelineMarker } from '../../run/recording.ts';
import { memberName } from '../../run/scene.ts';
import type { ZooBug } from './bugs.ts';

interface StepText {
  /** The caption of the thumbnail. */
  readonly title: string;
  /** The main sentence. `detail` is the explanation below it. */
  readonly headline: SentenceParts;
  readonly detail: SentenceParts;
}

/** A step of the explanation. `operations` lists the client requests that its text mentions. */
interface TimedStep extends StepText {
  readonly atUs: number;
  readonly operations: readonly ClientOperation[];
}

export interface RunStep extends TimedStep {
  /** Whether the violation occurs here. */
  readonly isEnd: boolean;
  /** The committed write that is lost at this step, such as `x=1`, or empty. */
  readonly lostWrite: string;
  /** The only replica that has lost it, if the others may still return it. */
  readonly lostAt?: number;
}

/** The maximum number of steps. Earlier ones are omitted. */
const MAX_STEPS = 5;

/** An election or commit, at which playback pauses. */
interface Milestone {
  atUs: number;
  /** The newly elected leader, or 0 if the milestone has only commits. */
  leader: number;
  committedWrites: string[];
}

/** The metadata that a shared URL stores along with a run. */
interface RunInfo {
  readonly bug: Pick<ZooBug, 'guarantee'>;
  /** The replica that received each request, in order. Older URLs list only some requests, up to the last read. */
  readonly receivers: readonly number[];
}

/** Returns all client operations of a run. */
export function listRequests(
  recording: Recording,
  { receivers }: Pick<RunInfo, 'receivers'>,
): readonly ClientOperation[] {
  const countThroughLastRead = listOperations(recording, []).findLastIndex(({ f }) => f === 'read') + 1;
  return listOperations(recording, [
    ...Array<number>(Math.max(0, countThroughLastRead - receivers.length)).fill(0),
    ...receivers,
  ]);
}

/** Builds the steps that explain a failing run. Returns none until the end of the run is known. */
export function buildSteps(recording: Recording, runInfo: RunInfo): readonly RunStep[] {
  const violation = recording.endReason?.violation ?? null;
  if (violation === null) return [];
  const { bug } = runInfo;
  const operations = listRequests(recording, runInfo);
  const lossSteps = bug.guarantee === 'saved writes stay' ? explainLossUntilRead(recording, operations) : null;
  if (lossSteps !== null) return lossSteps;
  const describeEndAfter = (atUs: number): FinalStep =>
    describeEnd(recording, violation, operations, describeFaults(recording, atUs, recording.endUs));
  const steps = recording.markers.some(({ type }) => type === 'elected')
    ? buildLeaderSteps(recording, operations, violation.atUs, describeEndAfter(0).lostWrite ?? '')
    : buildResponseSteps(recording, operations, violation.atUs, MAX_STEPS - 1);
  const last = describeEndAfter(steps.at(-1)?.atUs ?? 0);
  const writes = operations.filter(({ f, value }) => f === 'write' && `x=${String(value)}` === last.lostWrite);
  const end = { lostWrite: '', operations: writes, ...last, atUs: recording.endUs, isEnd: true };
  return [...steps.map((step) => ({ ...step, isEnd: false, lostWrite: '' })), end];
}

/**
 * Explains a run that continues after a write is lost, until the client that wrote it reads the key and sees the loss.
 * Returns null for any other run.
 */
function explainLossUntilRead(recording: Recording, operations: readonly ClientOperation[]): RunStep[] | null {
  const last = operations.at(-1);
  const healedUs = recording.faults.findLast(({ fault }) => fault.type === 'heal')?.atUs;
  const write = operations
    .filter(({ f, key, end }) => f === 'write' && key === 'x' && end?.type === 'ok')
    .sort((a, b) => (a.end?.atUs ?? 0) - (b.end?.atUs ?? 0))
    .at(-1);
  if (last?.f !== 'read' || last.end?.atUs !== recording.endUs || write === undefined || healedUs === undefined)
    return null;
  const lostWrite = `x=${String(write.value)}`;
  const earlierSteps = buildLeaderSteps(recording, operations, healedUs, lostWrite).map((step) => ({
    ...step,
    isEnd: false,
    lostWrite: '',
  }));
  const atUs = last.invokedAtUs - 1;
  earlierSteps.push(...explainSelfStop(recording, lostWrite, write, earlierSteps.at(-1)?.atUs ?? 0, atUs));
  const isUnapplied = findHolders(recording, lostWrite, atUs).includes(last.member);
  const loss = { lostWrite, ...(isUnapplied && { lostAt: last.member }) };
  const lossStep = {
    ...describeCopies(recording, last.member, lostWrite, earlierSteps.at(-1)?.atUs ?? 0, atUs),
    atUs,
    isEnd: false,
    ...loss,
    operations: [write],
  };
  // Give the read the write's process number. Both come from one client, but its number changes after a timeout.
  const read = { ...last, process: write.process };
  const end = {
    atUs: recording.endUs,
    title: `${formatWrite(lostWrite)} is lost${isUnapplied ? ` at ${memberName(last.member)}` : ''}`,
    headline: [
      `The client that wrote ${formatWrite(lostWrite)} asks `,
      read.member,
      ` for x, and gets ${formatKeyValue(read.value)}.`,
    ],
    detail: [
      `Nobody wrote anything later to replace ${formatWrite(lostWrite)}. `,
      ...(isUnapplied ? [last.member, ' lists it as saved, but its data lack it.'] : ['A saved write is gone.']),
    ],
  };
  return [...earlierSteps, lossStep, { ...end, isEnd: true, ...loss, operations: [read] }];
}

/** Describes the replicas that halted because a leader contradicted their committed entries. */
function explainSelfStop(
  recording: Recording,
  lost: string,
  write: ClientOperation,
  fromUs: number,
  toUs: number,
): RunStep[] {
  const crashesAt = (id: number, atUs: number): boolean =>
    recording.faults.some((each) => each.atUs === atUs && each.fault.type === 'crash' && each.fault.member === id);
  const stops = recording.members.flatMap((states, id) => {
    const stop = states.find(({ atUs, up }, i) => atUs > fromUs && atUs < toUs && !up && states[i - 1]?.up === true);
    return stop === undefined || crashesAt(id, stop.atUs) ? [] : [{ id, atUs: stop.atUs }];
  });
  const atUs = Math.max(...stops.map((each) => each.atUs));
  const stopped = stops.map(({ id }) => id).filter((id) => !isUp(recording, id, atUs));
  if (stopped.length === 0) return [];
  const main = buildSentence(stopped, 'notices a contradiction, and stops', 'notice a contradiction, and stop');
  return [
    {
      atUs,
      title: stopped.length === 1 ? `${memberName(stopped[0] ?? 0)} stops` : `${stopped.length} replicas stop`,
      headline: joinParts(describePartitionChange(recording, fromUs, atUs), main),
      detail: [
        `The log of the leader lacks ${formatWrite(lost)}, which was saved. A replica that sees this stops itself.`,
      ],
      isEnd: false,
      lostWrite: '',
      operations: [write],
    },
  ];
}

/** Describes what has happened to the copies of a lost write. */
function describeCopies(
  recording: Recording,
  queriedMember: number,
  lost: string,
  fromUs: number,
  atUs: number,
): StepText {
  const { role, leader: knownLeader = 0 } = stateAt(recording, queriedMember, atUs) ?? {};
  const leader = role === 'leader' ? queriedMember : knownLeader;
  const holders = findHolders(recording, lost, atUs);
  const previousHolders = findHolders(recording, lost, fromUs);
  const dropped = previousHolders.filter((id) => !holders.includes(id));
  const main =
    dropped.length === 0 || leader === 0 || holders.includes(leader)
      ? [queriedMember, ` ${queriedMember === leader ? 'leads, and goes' : 'goes'} on without ${formatWrite(lost)}.`]
      : [
          ...listNames(dropped),
          dropped.length === 1 ? ' copies' : ' copy',
          ' the log of ',
          leader,
          `, which has no ${formatWrite(lost)}.`,
        ];
  const detail = describeHolders(holders, queriedMember, lost);
  const recovered = memberIds(recording).filter((id) => !isUp(recording, id, fromUs) && isUp(recording, id, atUs));
  return {
    title: `${formatWrite(lost)} is ${holders.length === 0 ? 'replaced' : 'ignored'}`,
    headline: joinParts(
      describePartitionChange(recording, fromUs, atUs),
      buildSentence(recovered, 'starts again', 'start again'),
      main,
    ),
    detail,
  };
}

function describeHolders(holders: readonly number[], queriedMember: number, lost: string): SentenceParts {
  if (holders.length === 0) return [`Now no replica has ${formatWrite(lost)}.`];
  if (holders.includes(queriedMember)) return [queriedMember, ' has the write in its log, but has not applied it.'];
  return buildSentence(holders, 'still has it, so the replicas differ', 'still have it, so the replicas differ');
}

/** Explains the run by its elections and commits, especially the commit of the `lost` write. */
function buildLeaderSteps(
  recording: Recording,
  operations: readonly ClientOperation[],
  endUs: number,
  lost: string,
): readonly TimedStep[] {
  const allMilestones = listMilestones(recording, endUs, lost);
  const commitPosition = allMilestones.findIndex(({ committedWrites }) => committedWrites.includes(lost));
  // The commit of the lost write is always included, however much happens after it.
  const first = Math.max(0, allMilestones.length + 1 - MAX_STEPS);
  const milestones = allMilestones.filter(
    (_, i) => i === commitPosition || i >= first + (commitPosition >= 0 && commitPosition < first ? 1 : 0),
  );
  let previousUs = 0;
  return milestones.map((milestone, i) => {
    const { leader, committedWrites } = milestone;
    const text = committedWrites.includes(lost) ? lost : committedWrites.at(-1);
    const write = operations.find(({ f, key, value }) => f === 'write' && `${key}=${String(value)}` === text);
    const answeredUs = write?.end?.type === 'ok' ? write.end.atUs : Number.POSITIVE_INFINITY;
    // Pause playback when the client gets its response, unless the next milestone comes first.
    const atUs =
      answeredUs < (milestones[i + 1]?.atUs ?? endUs) ? Math.max(answeredUs, milestone.atUs) : milestone.atUs;
    const faultParts = describeFaults(recording, previousUs, atUs);
    previousUs = atUs;
    const electionParts = leader === 0 ? [] : describeElection(recording, leader, milestone.atUs);
    const step = { atUs, operations: write !== undefined && (text === lost || answeredUs <= atUs) ? [write] : [] };
    if (text === undefined) {
      const leaderLacksWrite =
        commitPosition >= 0 &&
        allMilestones.indexOf(milestone) > commitPosition &&
        !findHolders(recording, lost, atUs).includes(leader);
      const introduction = i === 0 ? ['The leader takes what clients write, and copies it to the others.'] : [];
      const detail = leaderLacksWrite ? [leader, ` does not have ${formatWrite(lost)}.`] : introduction;
      return {
        ...step,
        title: `${memberName(leader)} leads`,
        headline: joinParts(faultParts, electionParts),
        detail,
      };
    }
    if (milestones.slice(0, i).some((each) => each.committedWrites.includes(text))) {
      const headline = joinParts(faultParts, [`${formatWrite(text)} arrives again, and is written a second time.`]);
      const detail = ['Its client got no answer, so it retried.'];
      return { ...step, title: `${formatWrite(text)} again`, headline, detail };
    }
    const copies = joinParts(describeReplicasWith(recording, text, atUs), [
      answeredUs <= atUs ? 'The client hears that it is saved.' : 'It counts as saved.',
    ]);
    const headline = leader === 0 ? joinParts(faultParts, copies) : joinParts(faultParts, electionParts);
    return { ...step, title: `${formatWrite(text)} is saved`, headline, detail: leader === 0 ? [] : copies };
  });
}

/** Returns the index of the first step at or after this time. */
export function findStepIndex(steps: readonly RunStep[], atUs: number): number {
  const next = steps.findIndex((step) => step.atUs >= atUs);
  return next === -1 ? steps.length - 1 : next;
}

/**
 * Returns the recording's timeline markers, and adds the commit of the `lost` write if it is missing. It can be missing
 * because the recorder logs only the first commit at each index.
 */
function markersWithCommit({ markers, history }: Recording, lost: string): readonly TimelineMarker[] {
  const acknowledged = history.find(
    ({ type, f, value }) => type === 'ok' && f === 'write' && `x=${String(value)}` === lost,
  );
  if (acknowledged === undefined || markers.some(({ type, text }) => type === 'saved' && text === lost)) return markers;
  const saved: TimelineMarker = { atUs: acknowledged.time, type: 'saved', member: 0, text: lost, index: 0 };
  return [...markers, saved].sort((a, b) => a.atUs - b.atUs);
}

function listMilestones(recording: Recording, endUs: number, lost: string): Milestone[] {
  const milestones: Milestone[] = [];
  for (const { atUs, type, member, text } of markersWithCommit(recording, lost)) {
    if (atUs >= endUs) break;
    const last = milestones.at(-1);
    const hasNoFaultSince =
      last !== undefined && !recording.faults.some((each) => each.atUs > last.atUs && each.atUs <= atUs);
    if (type === 'elected') milestones.push({ atUs, leader: member, committedWrites: [] });
    else if (type === 'saved' && last !== undefined && hasNoFaultSince) {
      last.atUs = atUs;
      last.committedWrites.push(text);
    } else if (type === 'saved') milestones.push({ atUs, leader: 0, committedWrites: [text] });
  }
  return milestones;
}

type Details = NonNullable<TracedViolation['details']>;

/** The last step. If a client got a wrong response, its read is the last element of `operations`. */
type FinalStep = StepText & Partial<Pick<RunStep, 'lostWrite' | 'operations'>>;

/** Describes the violation. `faultParts` describes the faults since the previous step. */
function describeEnd(
  recording: Recording,
  { rule, details = {} }: TracedViolation,
  operations: readonly ClientOperation[],
  faultParts: SentenceParts,
): FinalStep {
  if (rule === 'Election Safety') return describeTwoLeaders(recording, details, faultParts);
  if (rule === 'Leader Completeness') return describeLostWrite(recording, details, faultParts);
  if (rule === 'One value chosen') return describeReplacedWrite(recording, details, faultParts);
  if (rule === 'Agreement') return describeDisagreement(recording, details, faultParts);
  return describeWrongAnswer(operations, faultParts);
}

function describeTwoLeaders(
  recording: Recording,
  { members = [], term }: Details,
  faultParts: SentenceParts,
): FinalStep {
  const [first = 0, second = 0] = members;
  const votes = [first, second].map((id) => votersAt(recording, id, recording.endUs));
  const doubleVoters = (votes[0] ?? []).filter((id) => votes[1]?.includes(id));
  const voteCounts: SentenceParts = [
    first,
    ` has ${votes[0]?.length} of ${recording.memberCount} votes, and `,
    second,
    ` has ${votes[1]?.length}.`,
  ];
  return {
    title: 'Two leaders',
    headline: joinParts(faultParts, [first, ' and ', second, ` both lead term ${term}.`]),
    detail:
      doubleVoters.length === 0
        ? voteCounts
        : [...listNames(doubleVoters), ' voted for both. They can now save different values.'],
  };
}

function describeLostWrite(recording: Recording, details: Details, faultParts: SentenceParts): FinalStep {
  const { members: [leader = 0] = [], index: from = Number.POSITIVE_INFINITY } = details;
  const text = recording.markers.findLast(({ type, index }) => type === 'saved' && index >= from)?.text ?? 'a write';
  const votes = votersAt(recording, leader, recording.endUs).filter((id) => id !== leader);
  return {
    lostWrite: text,
    title: `${formatWrite(text)} is lost`,
    headline: joinParts(faultParts, [
      ...listNames(votes),
      ' vote for ',
      leader,
      `, which does not have ${formatWrite(text)}.`,
    ]),
    detail: [
      'The log of ',
      leader,
      ` now wins, and will overwrite ${formatWrite(text)} everywhere. A saved write is gone.`,
    ],
  };
}

function describeReplacedWrite(recording: Recording, { index = 0 }: Details, faultParts: SentenceParts): FinalStep {
  const text = acknowledgedAt(recording, index);
  const leader = newestLeader(recording);
  const votes = stateAt(recording, leader, recording.endUs)?.votes.filter((id) => id !== leader) ?? [];
  const electionParts =
    votes.length === 0
      ? [leader, ' leads.']
      : [...listNames(votes), votes.length === 1 ? ' promises to follow ' : ' promise to follow ', leader, '.'];
  return {
    lostWrite: text,
    title: `${formatWrite(text)} is lost`,
    headline: joinParts(faultParts, electionParts),
    detail: [leader, ` puts something else in the place of ${formatWrite(text)}. A saved write is gone.`],
  };
}

/** Returns the acknowledged write that some log had at this index. */
function acknowledgedAt({ members, history }: Recording, index: number): string {
  const saved = new Set(
    history.flatMap(({ type, f, value }) => (type === 'ok' && f === 'write' ? [`x=${value}`] : [])),
  );
  const entries = members.flatMap((states) => states.flatMap(({ log }) => log));
  return entries.find((entry) => entry.index === index && saved.has(entry.text))?.text ?? 'a write';
}

/** Returns the most recent candidate or leader. The run may end before its election is recorded. */
function newestLeader(recording: Recording): number {
  const terms = recording.members.map((_, id) => {
    const state = stateAt(recording, id, recording.endUs);
    return state === null || state.role === 'follower' ? -1 : state.term;
  });
  return Math.max(0, terms.indexOf(Math.max(...terms)));
}

function describeDisagreement(recording: Recording, details: Details, faultParts: SentenceParts): FinalStep {
  const { members: [member = 0] = [], index: sequence = 0 } = details;
  const writesOf = (id: number): string =>
    stateAt(recording, id, recording.endUs)
      ?.log.filter(({ index, text }) => index > sequence - 1 && index <= sequence && text !== '')
      .map(({ text }) => formatWrite(text))
      .join(' and ') ?? '';
  const ownWrites = writesOf(member);
  const other = recording.members.findIndex((_, id) => {
    const state = stateAt(recording, id, recording.endUs);
    return id !== member && state !== null && state.commitIndex >= sequence && writesOf(id) !== ownWrites;
  });
  return {
    title: 'Two truths',
    headline: joinParts(faultParts, [
      other,
      ` saves ${writesOf(other) || 'nothing'}, and `,
      member,
      ` ${ownWrites || 'nothing'} in its place.`,
    ]),
    detail: ['A liar has told them different things. Their data differ from here on.'],
  };
}

/** Builds the steps from the responses that clients received. Used for leaderless protocols. */
function buildResponseSteps(
  recording: Recording,
  operations: readonly ClientOperation[],
  endUs: number,
  count: number,
): readonly TimedStep[] {
  const completed = operations
    .flatMap((each) =>
      each.end === null || each.end.atUs >= endUs || each.end.type === 'info' ? [] : [{ operation: each, ...each.end }],
    )
    .sort((a, b) => a.atUs - b.atUs)
    .slice(-count);
  return completed.map(({ operation, atUs, type }, i) => {
    const faultParts = describeFaults(recording, completed[i - 1]?.atUs ?? 0, atUs);
    return { atUs, operations: [operation], ...describeResponse(recording, { ...operation, atUs, type }, faultParts) };
  });
}

type CompletedOperation = ClientOperation & { readonly atUs: number; readonly type: HistoryEvent['type'] };

function describeResponse(
  recording: Recording,
  { member, f, value, atUs, type }: CompletedOperation,
  faultParts: SentenceParts,
): StepText {
  const text = formatKeyValue(value);
  const locationParts: SentenceParts = member === 0 ? [] : [' at ', member];
  if (f === 'read') {
    const headline = joinParts(faultParts, ['A client reads x', ...locationParts, ` and gets ${text}.`]);
    return { title: `Somebody reads ${text}`, headline, detail: [] };
  }
  const headline = joinParts(faultParts, [`A client writes ${text}`, ...locationParts, '.']);
  if (type === 'fail') return { title: `${text} has failed`, headline, detail: ['It hears that this has failed.'] };
  return {
    title: `${text} is saved`,
    headline,
    detail: [...describeReplicasWith(recording, `x=${String(value)}`, atUs), ' The client hears that it is saved.'],
  };
}

/** Explains why the last response is wrong. */
function describeWrongAnswer(operations: readonly ClientOperation[], faultParts: SentenceParts): FinalStep {
  const read = operations.findLast(({ f, end }) => f === 'read' && end?.type === 'ok');
  if (read === undefined) return { title: 'A wrong answer', headline: faultParts, detail: [] };
  const resultText = formatKeyValue(read.value);
  const opening: SentenceParts =
    read.member === 0 ? ['Now a client reads x'] : ['Now a client asks ', read.member, ' for x'];
  const headline = joinParts(faultParts, [...opening, ` and gets ${resultText}.`]);
  const write = operations.find(({ f, value }) => f === 'write' && value === read.value);
  if (read.value !== null && write === undefined) {
    return {
      title: 'A lie',
      operations: [read],
      headline,
      detail: ['But nobody has written that. One replica lies, and the client believes it.'],
    };
  }
  if (write?.end?.type === 'fail') {
    return {
      title: 'Not failed at all',
      operations: [write, read],
      headline,
      detail: [`But the client that wrote ${resultText} was told that this had failed.`],
    };
  }
  const precedingOperation = operations
    .filter(({ value, end }) => value !== read.value && end?.type === 'ok' && end.atUs <= read.invokedAtUs)
    .sort((a, b) => (a.end?.atUs ?? 0) - (b.end?.atUs ?? 0))
    .at(-1);
  const earlierReadPhrase = precedingOperation?.f === 'read' ? 'another client had read' : '';
  const contradiction =
    earlierReadPhrase === ''
      ? `But ${formatKeyValue(precedingOperation?.value)} was saved before.`
      : `But ${earlierReadPhrase} ${formatKeyValue(precedingOperation?.value)} before.`;
  return {
    title: 'An old answer',
    operations: precedingOperation === undefined ? [read] : [precedingOperation, read],
    headline,
    detail: [`${contradiction} The answer is out of date.`],
  };
}

/** Describes the net effect of the faults and repairs between two times. */
function describeFaults(recording: Recording, fromUs: number, toUs: number): SentenceParts {
  const faults = recording.faults.filter(({ atUs }) => atUs > fromUs && atUs <= toUs).map(({ fault }) => fault);
  const crashed = new Set(faults.flatMap((fault) => (fault.type === 'crash' ? [fault.member] : [])));
  const members = memberIds(recording);
  const stopped = members.filter(
    (id) => (crashed.has(id) || isUp(recording, id, fromUs)) && !isUp(recording, id, toUs),
  );
  const isPowerLoss = faults.some((fault) => fault.type === 'crash' && fault.power);
  const restarted = members.filter((id) => crashed.has(id) && isUp(recording, id, toUs) && isUp(recording, id, fromUs));
  const recovered = members.filter((id) => !isUp(recording, id, fromUs) && isUp(recording, id, toUs));
  const byzantine = faults.flatMap((fault) => (fault.type === 'control' ? [fault.member] : []));
  const membersWithClockFault = [
    ...new Set(faults.flatMap((fault) => (fault.type === 'clock' ? [fault.member] : []))),
  ].sort((a, b) => a - b);
  return joinParts(
    describePartitionChange(recording, fromUs, toUs),
    isPowerLoss
      ? buildSentence(restarted, 'loses power for a moment', 'lose power for a moment')
      : buildSentence(restarted, 'restarts', 'restart'),
    buildSentence(stopped, 'stops', 'stop'),
    buildSentence(byzantine, 'begins to lie', 'begin to lie'),
    buildSentence(membersWithClockFault, 'has a wrong clock', 'have wrong clocks'),
    buildSentence(recovered, 'is back', 'are back'),
  );
}

function buildSentence(members: readonly number[], singular: string, plural: string): SentenceParts {
  return members.length === 0 ? [] : [...listNames(members), ` ${members.length === 1 ? singular : plural}.`];
}

function describePartitionChange(recording: Recording, fromUs: number, toUs: number): SentenceParts {
  const groupsAt = (atUs: number): number[][] =>
    partitionGroups(recording.memberCount, latestAt(recording.partitions, atUs)?.links ?? []);
  const [before, now] = [groupsAt(fromUs), groupsAt(toUs)];
  if (JSON.stringify(before) === JSON.stringify(now)) return [];
  if (now.length === 1) return ['The network works again.'];
  const smallest = [...now].sort((a, b) => a.length - b.length)[0] ?? [];
  return ['The network is cut: ', ...listNames(smallest), ` cannot reach the others.`];
}

function describeElection(recording: Recording, leader: number, atUs: number): SentenceParts {
  const votes = votersAt(recording, leader, atUs).filter((id) => id !== leader);
  if (votes.length === 0) return [leader, ' leads.'];
  const [verb, connective] =
    stateAt(recording, leader, atUs)?.quorumRule?.electedBy === 'promise' ? ['promise', 'to follow'] : ['vote', 'for'];
  return [...listNames(votes), ` ${verb}${votes.length === 1 ? 's' : ''} ${connective} `, leader, ', which now leads.'];
}

/** Returns a sentence that lists the replicas with this write. */
function describeReplicasWith(recording: Recording, text: string, atUs: number): SentenceParts {
  return buildSentence(findHolders(recording, text, atUs), `has ${formatWrite(text)}`, `have ${formatWrite(text)}`);
}

function findHolders(recording: Recording, text: string, atUs: number): number[] {
  return recording.members.flatMap((_, id) =>
    stateAt(recording, id, atUs)?.log.some((entry) => entry.text === text) ? [id] : [],
  );
}

function memberIds({ memberCount }: Recording): number[] {
  return Array.from({ length: memberCount }, (_, i) => i + 1);
}

function isUp(recording: Recording, member: number, atUs: number): boolean {
  return stateAt(recording, member, atUs)?.up !== false;
}

function stateAt(recording: Recording, member: number, atUs: number): MemberState | null {
  return latestAt(recording.members[member] ?? [], atUs);
}

/** Returns the members that elected this leader, itself included. */
function votersAt(recording: Recording, leader: number, atUs: number): readonly number[] {
  const states = recording.members[leader] ?? [];
  const pastStates = states.slice(
    0,
    countUntil(states, atUs, (state) => state.atUs),
  );
  return pastStates.findLast(({ role, votes }) => role === 'leader' && votes.length > 0)?.votes ?? [];
}

function joinParts(...parts: readonly SentenceParts[]): SentenceParts {
  return parts.filter((part) => part.length > 0).flatMap((part, i) => (i === 0 ? part : [' ', ...part]));
}

function listNames(members: readonly number[]): SentenceParts {
  return members.flatMap((id, i): (string | number)[] => {
    if (i === 0) return [id];
    return [i === members.length - 1 ? ' and ' : ', ', id];
  });
}

/** Formats `x=1` as `x = 1`, for sentences. */
function formatWrite(text: string): string {
  return text.replace('=', ' = ');
}
