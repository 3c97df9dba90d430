/**
 * Explains a failing run in a few key steps. Each step has a caption that describes what has changed since the previous
 * step.
 */

import type { TracedViolation } from '@polder/core/simulation';
import { formatTerm } from '../../comparison/named-writes.ts';
import type { SentenceParts } from '../../ring/names.tsx';
import { partitionGroups } from '../../ring/partition.ts';
import { type ClientOperation, formatKeyValue, listOperations } from '../../run/client-operations.ts';
import {
  countUntil,
  type LogEntry,
  latestAt,
  type MemberState,
  type Recording,
  type TimelineMarker,
} from '../../run/recording.ts';
import { memberName, sceneAt, termName } from '../../run/scene.ts';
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
  /** The first leader that is elected without the saved write, if this step introduces it. */
  readonly successor?: { readonly member: number; readonly term: number };
  /** The saved write and the successor's rival entry, if the text names their terms. */
  readonly comparedEntries?: readonly LogEntry[];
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

/** An election, commit or read, at which playback pauses. */
interface Milestone {
  atUs: number;
  /** The newly elected leader, or 0 if the milestone has only commits. */
  leader: number;
  committedWrites: string[];
  /** The read that is answered here, if the milestone is neither an election nor a commit. */
  read?: ClientOperation;
  /** The write that a repeated request overwrites here. */
  overwrittenWrite?: string;
}

/** The metadata that a shared URL stores along with a run. */
interface RunInfo {
  readonly bug: Pick<ZooBug, 'guarantee' | 'comparesEntryTerms'>;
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
  if (lossSteps !== null) return bug.comparesEntryTerms ? addEntryTerms(recording, lossSteps) : lossSteps;
  const last = describeEnd(recording, violation, operations);
  const evidence = last.operations.length > 1 ? last.operations[0] : undefined;
  const steps = recording.markers.some(({ type }) => type === 'elected')
    ? buildLeaderSteps(recording, operations, violation.atUs, evidence)
    : buildClientSteps(recording, operations, last.operations);
  const headline = joinParts(describeFaults(recording, steps.at(-1)?.atUs ?? 0, recording.endUs), last.headline);
  const end = { ...last, headline, atUs: recording.endUs, isEnd: true, lostWrite: '' };
  return [...steps.map((step) => ({ ...step, isEnd: false, lostWrite: '' })), end];
}

/**
 * Explains a run that continues after a write is lost, until the client that wrote it reads the key and sees the loss.
 * Returns null for any other run.
 */
function explainLossUntilRead(recording: Recording, operations: readonly ClientOperation[]): RunStep[] | null {
  const last = operations.at(-1);
  const healedUs = recording.faults.findLast(({ fault }) => fault.type === 'heal')?.atUs;
  if (last?.f !== 'read' || last.end?.atUs !== recording.endUs || healedUs === undefined) return null;
  const write = listNewerResponses(operations, last).findLast(({ f }) => f === 'write');
  if (write === undefined) return null;
  const lostWrite = `x=${String(write.value)}`;
  const earlierSteps = buildLeaderSteps(recording, operations, healedUs, write).map((step) => ({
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
    detail: joinParts(
      read.value === null ? [] : [`That is older than ${formatWrite(lostWrite)}.`],
      isUnapplied ? describeUnapplied(read.member, lostWrite) : ['A saved write is gone.'],
    ),
  };
  return [...earlierSteps, lossStep, { ...end, isEnd: true, ...loss, operations: [read] }];
}

/**
 * Adds the terms that decide against the lost write to the step that introduces the successor: the write's own, and that
 * of the entry which the successor has brought from an earlier term. That entry is often a leader's no-op.
 */
function addEntryTerms(recording: Recording, steps: readonly RunStep[]): RunStep[] {
  const lostWrite = steps.at(-1)?.lostWrite ?? '';
  return steps.map((step) => {
    const { successor, atUs } = step;
    if (successor === undefined) return step;
    const lost = recording.members
      .flat()
      .filter((state) => state.atUs < atUs)
      .sort((a, b) => a.atUs - b.atUs)
      .flatMap(({ log }) => log)
      .findLast(({ text }) => text === lostWrite);
    const rival = stateAt(recording, successor.member, atUs)?.log.findLast(
      ({ index, term }) => index <= (lost?.index ?? 0) && term < successor.term,
    );
    if (lost === undefined || rival === undefined) return step;
    const scene = sceneAt(recording, atUs, 0);
    const from = ({ term }: LogEntry): string => `from ${termName(scene)} ${term} (${formatTerm(scene, term)})`;
    const rivalText = rival.text === '' ? 'an empty entry' : formatWrite(rival.text);
    const detail = [
      successor.member,
      ` does not have ${formatWrite(lostWrite)} ${from(lost)}, but ${rivalText} ${from(rival)}.`,
    ];
    return { ...step, detail, comparedEntries: [lost, rival] };
  });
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
  const holders = findHolders(recording, lost, atUs);
  const leader = memberIds(recording).find((id) => isLeader(recording, id, atUs) && !holders.includes(id));
  const main = buildSentence(stopped, 'notices a contradiction, and stops', 'notice a contradiction, and stop');
  return [
    {
      atUs,
      title: stopped.length === 1 ? `${memberName(stopped[0] ?? 0)} stops` : `${stopped.length} replicas stop`,
      headline: joinParts(describePartitionChange(recording, fromUs, atUs), main),
      detail:
        leader === undefined
          ? []
          : [
              'The log of ',
              leader,
              ` lacks ${formatWrite(lost)}, which was saved. A replica that sees this stops itself.`,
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
  const isUnapplied = holders.includes(queriedMember);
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
  const recovered = memberIds(recording).filter((id) => !isUp(recording, id, fromUs) && isUp(recording, id, atUs));
  return {
    title: `${formatWrite(lost)} is ${holders.length === 0 ? 'replaced' : 'ignored'}`,
    headline: joinParts(
      describePartitionChange(recording, fromUs, atUs),
      buildSentence(recovered, 'starts again', 'start again'),
      isUnapplied ? describeUnapplied(queriedMember, lost) : main,
    ),
    detail: isUnapplied ? [] : describeHolders(holders, lost),
  };
}

function describeUnapplied(member: number, lost: string): SentenceParts {
  return [member, ` has ${formatWrite(lost)} in its log, but not in its data.`];
}

function describeHolders(holders: readonly number[], lost: string): SentenceParts {
  if (holders.length === 0) return [`Now no replica has ${formatWrite(lost)}.`];
  return buildSentence(holders, 'still has it, so the replicas differ', 'still have it, so the replicas differ');
}

/** Explains the run by its elections and commits. `evidence` is the operation that the last step contradicts. */
function buildLeaderSteps(
  recording: Recording,
  operations: readonly ClientOperation[],
  endUs: number,
  evidence: ClientOperation | undefined,
): readonly TimedStep[] {
  const lost = evidence === undefined ? '' : `x=${String(evidence.value)}`;
  const allMilestones = listMilestones(recording, endUs, lost);
  if (evidence?.f === 'read' && evidence.end !== null) {
    allMilestones.push({ atUs: evidence.end.atUs, leader: 0, committedWrites: [], read: evidence });
  }
  const commit = allMilestones.find(({ committedWrites }) => committedWrites.includes(lost));
  const succession = allMilestones.find(
    ({ leader, atUs }) =>
      leader !== 0 && atUs > (commit?.atUs ?? endUs) && !findHolders(recording, lost, atUs).includes(leader),
  );
  const milestones = selectMoments(
    allMilestones,
    (each) => each === commit || each === succession || each.read !== undefined || each.overwrittenWrite !== undefined,
  );
  let previousUs = 0;
  return milestones.map((milestone, i) => {
    const { leader, committedWrites, read, overwrittenWrite } = milestone;
    const text = milestone === commit ? lost : milestone === succession ? undefined : committedWrites.at(-1);
    const write = operations.find(({ f, key, value }) => f === 'write' && `${key}=${String(value)}` === text);
    const answeredUs = write?.end?.type === 'ok' ? write.end.atUs : Number.POSITIVE_INFINITY;
    // Pause playback when the client gets its response, unless the next milestone comes first.
    const atUs =
      answeredUs < (milestones[i + 1]?.atUs ?? endUs) ? Math.max(answeredUs, milestone.atUs) : milestone.atUs;
    const faultParts = describeFaults(recording, previousUs, atUs);
    previousUs = atUs;
    if (read !== undefined) return buildOperationStep(recording, read, atUs, faultParts);
    const electionParts = leader === 0 ? [] : describeElection(recording, leader, milestone.atUs, atUs);
    const step = { atUs, operations: write !== undefined && (text === lost || answeredUs <= atUs) ? [write] : [] };
    if (text === undefined) {
      const leaderLacksWrite =
        commit !== undefined && milestone.atUs > commit.atUs && !findHolders(recording, lost, atUs).includes(leader);
      const introduction = i === 0 ? ['The leader takes what clients write, and copies it to the others.'] : [];
      const detail = leaderLacksWrite ? [leader, ` does not have ${formatWrite(lost)}.`] : introduction;
      return {
        ...step,
        ...(milestone === succession && {
          successor: { member: leader, term: stateAt(recording, leader, atUs)?.term ?? 0 },
        }),
        title: `${memberName(leader)} leads`,
        headline: joinParts(faultParts, electionParts),
        detail,
      };
    }
    if (isLoggedTwice(recording, text, atUs)) {
      const headline = joinParts(faultParts, [`${formatWrite(text)} arrives again, and is written a second time.`]);
      const detail = joinParts(
        overwrittenWrite === undefined ? [] : [`It overwrites ${formatWrite(overwrittenWrite)}.`],
        ['A request is sent again if its answer takes too long.'],
      );
      return { ...step, title: `${formatWrite(text)} again`, headline, detail };
    }
    const copies = joinParts(describeReplicasWith(recording, text, atUs), [
      answeredUs <= atUs ? 'The client hears that it is saved.' : 'It counts as saved.',
    ]);
    const headline = leader === 0 ? joinParts(faultParts, copies) : joinParts(faultParts, electionParts);
    return { ...step, title: `${formatWrite(text)} is saved`, headline, detail: leader === 0 ? [] : copies };
  });
}

/**
 * Returns the moments that precede the last step, in time order: the essential ones, however much happens after them,
 * and the latest of the others.
 */
function selectMoments<Moment extends { readonly atUs: number }>(
  moments: readonly Moment[],
  isEssential: (moment: Moment) => boolean,
): Moment[] {
  return moments
    .toSorted((a, b) => Number(isEssential(a)) - Number(isEssential(b)) || a.atUs - b.atUs)
    .slice(1 - MAX_STEPS)
    .sort((a, b) => a.atUs - b.atUs)
    .filter(({ atUs }, i, all) => atUs !== all[i + 1]?.atUs);
}

/** Returns all that a step's caption says. */
export function stepText(step: RunStep | undefined): SentenceParts {
  return step === undefined ? [] : joinParts(step.headline, step.detail);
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

/** Returns the repeated commit that restores the old value which the final read returns, or null. */
function findHarmfulRepeat({ markers, history }: Recording, lost: string) {
  const answer = history.at(-1);
  if (answer?.type !== 'ok' || answer.f !== 'read') return null;
  const text = `x=${String(answer.value)}`;
  const commits = markers.filter(({ type }) => type === 'saved');
  const texts = commits.map((commit) => commit.text);
  const index = texts.findLastIndex((each, i) => each === text && texts[i - 1] !== text);
  const overwrittenWrite = texts[index - 1];
  if (overwrittenWrite === undefined || texts.indexOf(text) === index || !texts.slice(0, index).includes(lost))
    return null;
  return { marker: commits[index], overwrittenWrite };
}

function listMilestones(recording: Recording, endUs: number, lost: string): Milestone[] {
  const milestones: Milestone[] = [];
  const repeat = findHarmfulRepeat(recording, lost);
  for (const marker of markersWithCommit(recording, lost)) {
    const { atUs, type, member, text } = marker;
    if (atUs >= endUs) break;
    if (marker === repeat?.marker) {
      milestones.push({ atUs, leader: 0, committedWrites: [text], overwrittenWrite: repeat.overwrittenWrite });
      break;
    }
    // Harmless repeats would distract from the harmful one.
    const isRepeat = type === 'saved' && milestones.some(({ committedWrites }) => committedWrites.includes(text));
    if (repeat !== null && isRepeat) continue;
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

/** The last step. If a client got a wrong response, `operations` ends with its read, after the one it contradicts. */
type FinalStep = Omit<TimedStep, 'atUs'>;

/** Describes the violation. */
function describeEnd(
  recording: Recording,
  { rule, details = {} }: TracedViolation,
  operations: readonly ClientOperation[],
): FinalStep {
  const specificStep =
    rule === 'Election Safety'
      ? describeTwoLeaders(recording, details)
      : rule === 'Agreement'
        ? describeDisagreement(recording, details)
        : describeWrongAnswer(recording, operations);
  return (
    specificStep ?? {
      title: 'A broken guarantee',
      headline: [`The run violates “${rule}”.`],
      detail: [],
      operations: [],
    }
  );
}

function describeTwoLeaders(recording: Recording, { members = [], term }: Details): FinalStep {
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
    operations: [],
    headline: [first, ' and ', second, ` both lead term ${term}.`],
    detail:
      doubleVoters.length === 0
        ? voteCounts
        : [...listNames(doubleVoters), ' voted for both. They can now save different values.'],
  };
}

/** Returns null unless two honest replicas have committed different writes at the violation's sequence number. */
function describeDisagreement(recording: Recording, { index: sequence = 0 }: Details): FinalStep | null {
  const batches = sceneAt(recording, recording.endUs, 0)
    .members.filter(({ isByzantine, commitIndex }) => isByzantine !== true && commitIndex >= sequence)
    .map(({ id, log }) => {
      const writes = log.filter(({ index }) => Math.ceil(index) === sequence).map(({ text }) => formatWrite(text));
      return { id, writes: writes.join(' and ') };
    });
  const first = batches.find(({ writes }) => writes !== '');
  const second = batches.find(({ writes }) => writes !== first?.writes);
  if (first === undefined || second === undefined) return null;
  return {
    title: 'Two truths',
    operations: [],
    headline: [
      first.id,
      ` saves ${first.writes}, and `,
      second.id,
      ` saves ${second.writes || 'nothing'} in its place.`,
    ],
    detail: ['A liar has told them different things.'],
  };
}

/**
 * Builds the steps of a leaderless protocol from what its clients do. Each response is a step. So is each pending write
 * whose value one of `finalOperations` carries, because the story would otherwise not say where that value comes from.
 */
function buildClientSteps(
  recording: Recording,
  operations: readonly ClientOperation[],
  finalOperations: readonly ClientOperation[],
): readonly TimedStep[] {
  const moments = operations.flatMap((operation) => {
    const { f, value, end } = operation;
    const isEssential = finalOperations.some((each) => each.value === value && (f === 'write' || each === operation));
    const isAnswered = end !== null && end.atUs < recording.endUs && end.type !== 'info';
    const isAcknowledged = isAnswered && end.type === 'ok';
    const pendingAtUs = f === 'write' && isEssential && !isAcknowledged ? findPendingTime(recording, operation) : null;
    const times = [pendingAtUs, isAcknowledged || (isAnswered && f === 'write') ? end.atUs : null];
    return times.filter((atUs) => atUs !== null).map((atUs) => ({ atUs, operation, isEssential }));
  });
  return selectMoments(moments, ({ isEssential }) => isEssential).map(({ atUs, operation }, i, all) =>
    buildOperationStep(recording, operation, atUs, describeFaults(recording, all[i - 1]?.atUs ?? 0, atUs)),
  );
}

/**
 * Returns the time at which to show a pending write: the end of the first partition that hinders it, or else when the
 * first replica has it. Either is before anybody reads its value.
 */
function findPendingTime(recording: Recording, { value, invokedAtUs, end }: ClientOperation): number {
  const { partitions, members, history, endUs } = recording;
  const readAtUs = history.find((event) => event.type === 'ok' && event.value === value)?.time ?? endUs;
  const healing = partitions.find(({ atUs }, i) => atUs > invokedAtUs && (partitions[i - 1]?.links.length ?? 0) > 0);
  const storedAtUs = Math.min(
    ...members.flat().flatMap(({ atUs, log }) => (log.some(({ text }) => text === `x=${String(value)}`) ? [atUs] : [])),
  );
  const limitUs = Math.min(readAtUs, end?.atUs ?? endUs);
  const atUs = healing !== undefined && healing.atUs <= limitUs ? healing.atUs - 1 : storedAtUs;
  return Math.max(invokedAtUs, Math.min(atUs, limitUs - 1));
}

/** Describes an operation as it stands at this time. A read must have its response. */
function buildOperationStep(
  recording: Recording,
  operation: ClientOperation,
  atUs: number,
  faultParts: SentenceParts,
): TimedStep {
  const { member, f, value, end } = operation;
  const step = { atUs, operations: [operation] };
  const text = formatKeyValue(value);
  const locationParts: SentenceParts = member === 0 ? [] : [' at ', member];
  if (f === 'read') {
    const headline = joinParts(faultParts, ['A client reads x', ...locationParts, ` and gets ${text}.`]);
    return { ...step, title: `Somebody reads ${text}`, headline, detail: [] };
  }
  const [title, outcome] =
    end === null || end.atUs > atUs
      ? [`Somebody writes ${text}`, 'The client still waits.']
      : end.type === 'ok'
        ? [`${text} is saved`, 'The client hears that it is saved.']
        : [`${text} has failed`, 'The client hears that it has failed.'];
  return {
    ...step,
    title,
    headline: joinParts(faultParts, [`A client writes ${text}`, ...locationParts, '.']),
    detail: joinParts(describeReplicasWith(recording, `x=${String(value)}`, atUs), [outcome]),
  };
}

/** Explains why the response that ends the run is wrong. Returns null if no single earlier response shows it. */
function describeWrongAnswer(recording: Recording, operations: readonly ClientOperation[]): FinalStep | null {
  const lastOperations = operations.filter(({ end }) => end?.atUs === recording.endUs);
  const reads = operations.filter(({ f, end }) => f === 'read' && end?.type === 'ok');
  const failedWrite = lastOperations.find(({ f, end }) => f === 'write' && end?.type === 'fail');
  const earlierRead = failedWrite && reads.findLast(({ value }) => value === failedWrite.value);
  if (failedWrite !== undefined && earlierRead !== undefined) {
    const text = formatKeyValue(failedWrite.value);
    return {
      title: 'Not failed at all',
      operations: [failedWrite, earlierRead],
      headline: [`Now the client that wrote ${text} hears that this has failed.`],
      detail: [`But a client has read ${text}.`],
    };
  }
  const read = reads.findLast((each) => lastOperations.includes(each));
  if (read === undefined) return null;
  const resultText = formatKeyValue(read.value);
  const opening: SentenceParts =
    read.member === 0 ? ['Now a client reads x'] : ['Now a client asks ', read.member, ' for x'];
  const headline = [...opening, ` and gets ${resultText}.`];
  const write = operations.find(({ f, value }) => f === 'write' && value === read.value);
  if (read.value !== null && write === undefined) {
    const detail = ['But nobody has written that. One replica lies, and the client believes it.'];
    return { title: 'A lie', operations: [read], headline, detail };
  }
  if (write?.end?.type === 'fail') {
    const detail = [`But the client that wrote ${resultText} was told that this had failed.`];
    return { title: 'Not failed at all', operations: [write, read], headline, detail };
  }
  const newerResponses = listNewerResponses(operations, read);
  const newer = newerResponses.findLast(({ f }) => f === 'write') ?? newerResponses.at(-1);
  if (newer === undefined) return null;
  const newerText = formatKeyValue(newer.value);
  const contradiction = newer.f === 'read' ? `a client had read ${newerText}` : `${newerText} was saved`;
  const detail = joinParts(
    [`But ${contradiction} before. The answer is out of date.`],
    isUnappliedAtRead(recording, read, newer)
      ? [read.member, ` has ${newerText} in its log, but had not applied it to its data yet.`]
      : [],
  );
  return { title: 'An old answer', operations: [newer, read], headline, detail };
}

/** Whether the replica that answered a read has the newer write in its log, after the value that it returned. */
function isUnappliedAtRead(recording: Recording, read: ClientOperation, newer: ClientOperation): boolean {
  const { markers, faults, endUs } = recording;
  // Without a leader there is no log to apply, and with a liar the answer may come from another replica.
  if (!markers.some(({ type }) => type === 'elected') || faults.some(({ fault }) => fault.type === 'control'))
    return false;
  const texts = stateAt(recording, read.member, endUs)?.log.map(({ text }) => text) ?? [];
  return texts.lastIndexOf(`x=${String(newer.value)}`) > texts.lastIndexOf(`x=${String(read.value)}`);
}

/**
 * Returns the operations that prove a read stale, in the order of their responses: they ended before it began, and
 * carry a newer value. A value is provably newer only if some client asked for it, or to write it, after another had
 * been told of the older one. Concurrent writes may take effect in either order.
 */
function listNewerResponses(operations: readonly ClientOperation[], read: ClientOperation): ClientOperation[] {
  const endTime = ({ end }: ClientOperation): number => end?.atUs ?? Number.POSITIVE_INFINITY;
  const answered = operations
    .filter(({ key, end }) => key === read.key && end?.type === 'ok')
    .sort((a, b) => endTime(a) - endTime(b));
  const knownSinceUs = read.value === null ? 0 : endTime(answered.find(({ value }) => value === read.value) ?? read);
  const isNewer = (value: unknown): boolean =>
    value !== null &&
    value !== read.value &&
    operations.some((each) => each.value === value && each.invokedAtUs >= knownSinceUs);
  return answered.filter((each) => endTime(each) <= read.invokedAtUs && isNewer(each.value));
}

/** Describes the net effect of the faults and repairs between two times. */
function describeFaults(recording: Recording, fromUs: number, toUs: number): SentenceParts {
  const faults = recording.faults.filter(({ atUs }) => atUs > fromUs && atUs <= toUs).map(({ fault }) => fault);
  const crashed = new Set(faults.flatMap((fault) => (fault.type === 'crash' ? [fault.member] : [])));
  const members = memberIds(recording);
  const stopped = members.filter(
    (id) => (crashed.has(id) || isUp(recording, id, fromUs)) && !isUp(recording, id, toUs),
  );
  const restarted = members.filter((id) => crashed.has(id) && isUp(recording, id, toUs) && isUp(recording, id, fromUs));
  const isPowerLoss = faults.every((fault) => fault.type !== 'crash' || fault.power);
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

/** Describes how the network has changed. A partition that came and went is named too, because it is often the cause. */
function describePartitionChange(recording: Recording, fromUs: number, toUs: number): SentenceParts {
  const [before, now] = [findIsolatedMembers(recording, fromUs), findIsolatedMembers(recording, toUs)];
  if (now.length > 0)
    return before.join() === now.join() ? [] : ['The network is cut: ', ...listNames(now), ' cannot reach the others.'];
  if (before.length > 0) return ['The network works again.'];
  const meanwhile = recording.partitions
    .filter(({ atUs }) => atUs > fromUs && atUs <= toUs)
    .map(({ atUs }) => findIsolatedMembers(recording, atUs))
    .findLast((members) => members.length > 0);
  return meanwhile === undefined ? [] : ['For a while, ', ...listNames(meanwhile), ' could not reach the others.'];
}

/** Returns the smaller side of the partition, or nothing if the network is whole. */
function findIsolatedMembers({ memberCount, partitions }: Recording, atUs: number): readonly number[] {
  const groups = partitionGroups(memberCount, latestAt(partitions, atUs)?.links ?? []);
  return groups.length === 1 ? [] : (groups.toSorted((a, b) => a.length - b.length)[0] ?? []);
}

/** Describes an election as seen at `atUs`. The voters are named only if the leader still reaches them all. */
function describeElection(recording: Recording, leader: number, electedAtUs: number, atUs: number): SentenceParts {
  if (!isLeader(recording, leader, atUs)) return [leader, ' has led for a while.'];
  const votes = votersAt(recording, leader, electedAtUs).filter((id) => id !== leader);
  const { reachableIds = [], quorumRule } = sceneAt(recording, atUs, 0).members.find(({ id }) => id === leader) ?? {};
  if (votes.length === 0 || !votes.every((id) => reachableIds.includes(id))) return [leader, ' leads.'];
  const [verb, connective] = quorumRule?.electedBy === 'promise' ? ['promise', 'to follow'] : ['vote', 'for'];
  return [...listNames(votes), ` ${verb}${votes.length === 1 ? 's' : ''} ${connective} `, leader, ', which now leads.'];
}

/** Returns a sentence that lists the replicas with this write. */
function describeReplicasWith(recording: Recording, text: string, atUs: number): SentenceParts {
  const holders = findHolders(recording, text, atUs);
  if (holders.length === 0) return [`No replica has ${formatWrite(text)}.`];
  return buildSentence(holders, `has ${formatWrite(text)}`, `have ${formatWrite(text)}`);
}

/** Whether some replica has committed this write twice. */
function isLoggedTwice(recording: Recording, text: string, atUs: number): boolean {
  return sceneAt(recording, atUs, 0).members.some(
    ({ log }) => log.filter((entry) => entry.isCommitted && entry.text === text).length > 1,
  );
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

function isLeader(recording: Recording, member: number, atUs: number): boolean {
  return isUp(recording, member, atUs) && stateAt(recording, member, atUs)?.role === 'leader';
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
