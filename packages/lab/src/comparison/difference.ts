/** Finds the first visible event that occurs in only one of two side-by-side runs. */
import type { SentenceParts } from '../ring/names.tsx';
import { type ClientOperation, formatKeyValue, listOperations } from '../run/client-operations.ts';
import { latestAt, type MemberState, type RecordedMessage, type Recording } from '../run/recording.ts';

/** Two runs with the same clients and faults. The replicas follow a protocol rule in one and break it in the other. */
export interface RunPair<Value> {
  readonly withRule: Value;
  readonly withoutRule: Value;
}

export interface Difference {
  /** The time at which the difference becomes visible. */
  readonly atUs: number;
  readonly sentence: SentenceParts;
  /** The replica that acts differently, or 0. */
  readonly member: number;
  /** If the replica replies differently to a candidate, that candidate. */
  readonly receiver: number | undefined;
  /** If a client gets a different response, the 0-based index of its request; otherwise null. */
  readonly requestIndex: number | null;
}

/** A visible event of a run. */
export interface VisibleEvent {
  /** `saved` is a commit, or its acknowledgement to the client. `yes` and `no` are replies to a candidate. */
  readonly type: 'response' | 'saved' | 'elected' | 'stepDown' | 'yes' | 'no' | 'append' | 'repeat';
  readonly atUs: number;
  /** The time at which the event is easiest to see in the picture, if that is later than `atUs`. */
  readonly displayAtUs?: number;
  /** What the event is about, such as one request. Events are matched across the two runs by this key. */
  readonly matchKey: string;
  readonly member: number;
  /** The candidate that gets a reply. */
  readonly receiver?: number;
  /** The write that is saved or appended, such as `x=1`. */
  readonly write?: string;
  readonly requestIndex?: number;
  /** The grammatical subject of the sentence that describes the event. */
  readonly actor: SentenceParts;
  readonly verbPhrase: SentenceParts;
  /** Details that may differ between the runs without counting as a difference. */
  readonly detail?: string;
  /** The verb phrase to use for the run in which this event does not occur. */
  readonly absentVerbPhrase: string;
}

/** Selects the events that a difference may be about. `run` is the run in which the event occurs. */
export type EventFilter = (event: VisibleEvent, run: keyof RunPair<unknown>) => boolean;

/**
 * Returns the first relevant difference up to `untilUs`, or null. Two matching events count as the same if they are at
 * most one message latency apart, because breaking a rule shifts many events by a few milliseconds. Both recordings must
 * therefore extend a little beyond `untilUs`.
 */
export function findFirstDifference(
  recordings: RunPair<Recording>,
  untilUs: number,
  isRelevant: EventFilter = () => true,
): Difference | null {
  const memberCount = Math.min(recordings.withRule.memberCount, recordings.withoutRule.memberCount);
  const endUs = recordings.withoutRule.endReason === null ? Number.POSITIVE_INFINITY : recordings.withoutRule.endUs;
  const [withRule = [], withoutRule = []] = [recordings.withRule, recordings.withoutRule].map((recording) =>
    listVisibleEvents(recording).filter(({ atUs, member }) => atUs <= endUs && member <= memberCount),
  );
  const toleranceUs = initialLatencyUs(recordings.withRule);
  // Responses and commits stay in the picture, so an earlier one in the other run is a counterpart, too.
  const findNearby = (event: VisibleEvent, others: readonly VisibleEvent[]): VisibleEvent[] =>
    others.filter(
      ({ matchKey, atUs, type }) =>
        matchKey === event.matchKey &&
        (type === 'response' || type === 'saved' ? atUs - event.atUs : Math.abs(atUs - event.atUs)) <= toleranceUs,
    );
  const isUnmatched = (event: VisibleEvent, others: readonly VisibleEvent[]): boolean =>
    !findNearby(event, others).some(({ verbPhrase }) => verbPhrase.join() === event.verbPhrase.join());
  const onlyWith = withRule.find((event) => isRelevant(event, 'withRule') && isUnmatched(event, withoutRule));
  const onlyWithout = withoutRule.find((event) => isRelevant(event, 'withoutRule') && isUnmatched(event, withRule));
  const isInRunWithRule =
    (onlyWith?.atUs ?? Number.POSITIVE_INFINITY) < (onlyWithout?.atUs ?? Number.POSITIVE_INFINITY);
  const first = isInRunWithRule ? onlyWith : onlyWithout;
  if (first === undefined || first.atUs > untilUs) return null;
  const [counterpart] = findNearby(first, isInRunWithRule ? withoutRule : withRule);
  const displayAtUs = Math.max(...[first, counterpart ?? first].map((each) => each.displayAtUs ?? each.atUs));
  // The violation that ends a run has a picture of its own, which must not cover an earlier difference.
  const latestUs = Math.min(untilUs, Math.max(first.atUs, counterpart?.atUs ?? 0) < endUs ? endUs - 1 : endUs);
  const otherVerbPhrase =
    counterpart !== undefined && counterpart.atUs <= latestUs ? counterpart.verbPhrase : [first.absentVerbPhrase];
  const [preposition, secondPreposition] = isInRunWithRule ? ['With', 'without'] : ['Without', 'with'];
  const clause = [...first.actor, ' ', ...first.verbPhrase, first.detail ?? ''];
  const sentence = [
    `${preposition} the rule, `,
    ...clause,
    `; ${secondPreposition} the rule, it `,
    ...otherVerbPhrase,
    '.',
  ];
  return {
    atUs: Math.min(displayAtUs, latestUs),
    sentence,
    member: first.member,
    receiver: first.receiver,
    requestIndex: first.requestIndex ?? null,
  };
}

/**
 * Returns the longest latency of a run's first messages. Unlike `typicalLatencyUs`, this value does not change as the
 * recording grows.
 */
function initialLatencyUs({ messages }: Recording): number {
  return Math.max(0, ...messages.slice(0, 8).map(({ sentUs, arrivesUs: [atUs = sentUs] }) => atUs - sentUs));
}

/** Returns the visible events in time order. Simultaneous ones are sorted by relevance. */
function listVisibleEvents(recording: Recording): VisibleEvent[] {
  const all = [
    ...listOperations(recording, []).flatMap((operation, requestIndex) =>
      responseEvents(operation, requestIndex, initialLatencyUs(recording)),
    ),
    ...decisionEvents(recording),
    ...recording.members.flatMap(stepDownEvents),
    ...voteEvents(recording),
    ...recording.members.flatMap(appendEvents),
  ];
  return all.sort((a, b) => a.atUs - b.atUs);
}

function responseEvents(
  { f, key, value, end }: ClientOperation,
  requestIndex: number,
  latencyUs: number,
): VisibleEvent[] {
  if (end === null) return [];
  const text = formatKeyValue(value, key);
  const readResult = value === null ? `hears that ${key} has no value` : `reads ${text}`;
  const result = end.type === 'ok' ? 'is saved' : 'has failed';
  const writeResult = end.type === 'info' ? 'gets no answer' : `hears that ${text} ${result}`;
  const verbPhrase = f !== 'read' ? writeResult : end.type === 'ok' ? readResult : 'gets no answer';
  // Show a read slightly later. In the other run, the replica may query its peers first, and those messages should be
  // visible.
  const displayAtUs = end.atUs + (f === 'read' ? Math.round(latencyUs / 2) : 0);
  const wording = { actor: ['a client'], verbPhrase: [verbPhrase], absentVerbPhrase: 'still waits' };
  const type = f === 'write' && end.type === 'ok' ? 'saved' : 'response';
  const write = `${key}=${String(value)}`;
  return [
    {
      type,
      write,
      atUs: end.atUs,
      displayAtUs,
      matchKey: `request ${requestIndex}`,
      member: 0,
      requestIndex,
      ...wording,
    },
  ];
}

/** Returns the events for elections won and entries committed. */
function decisionEvents({ markers, members, memberCount }: Recording): VisibleEvent[] {
  return markers.flatMap(({ atUs, type, member, text }): VisibleEvent[] => {
    const common = { atUs, member, actor: [member], matchKey: `${type} ${type === 'saved' ? text : member}` };
    if (type === 'saved')
      return [
        {
          ...common,
          type,
          write: text,
          verbPhrase: [`calls ${formatWrite(text)} saved`],
          absentVerbPhrase: 'does not',
        },
      ];
    if (type !== 'elected') return [];
    const { votes = [], quorumRule } = latestAt(members[member] ?? [], atUs) ?? {};
    const tallyText =
      votes.length === 0 ? '' : ` with ${votes.length} of ${memberCount} ${quorumRule?.electedBy ?? 'vote'}s`;
    return [{ ...common, type, verbPhrase: ['becomes the leader'], detail: tallyText, absentVerbPhrase: 'does not' }];
  });
}

function stepDownEvents(states: readonly MemberState[], member: number): VisibleEvent[] {
  const stepDown = { matchKey: `resigns ${member}`, member, actor: [member], verbPhrase: ['stops leading'] };
  return states.flatMap(({ atUs, up, role }, i) =>
    up && role !== 'leader' && states[i - 1]?.role === 'leader'
      ? [{ type: 'stepDown', atUs, ...stepDown, absentVerbPhrase: 'does not' }]
      : [],
  );
}

/** Whether a message grants or denies a vote, a pre-vote or a promise. */
export function isVoteReply({ label, category }: RecordedMessage): boolean {
  return label === category ? label === 'yes' || label === 'no' : label === 'you may';
}

/** Returns the granted and rejected votes. The picture shows each while its message is in flight. */
function voteEvents({ messages, members }: Recording): VisibleEvent[] {
  return messages.filter(isVoteReply).map(({ from, to, label, sentUs, arrivesUs, lost }) => {
    const displayAtUs = Math.round((sentUs + (lost?.atUs ?? arrivesUs[0] ?? sentUs)) / 2);
    const { quorumRule } = latestAt(members[to] ?? [], sentUs) ?? {};
    const isVote = label === 'yes' && quorumRule?.electedBy !== 'promise';
    const wording = {
      actor: [from],
      verbPhrase: [isVote ? 'votes for ' : `says “${label}” to `, to],
      absentVerbPhrase: 'does not',
    };
    const type = label === 'no' ? 'no' : 'yes';
    return { type, atUs: sentUs, displayAtUs, matchKey: `reply ${from} ${to}`, member: from, receiver: to, ...wording };
  });
}

/** Returns a replica's log appends. */
function appendEvents(states: readonly MemberState[], member: number): VisibleEvent[] {
  return states.flatMap(({ atUs, log }, i) => {
    const previousLog = states[i - 1]?.log ?? [];
    const added = log.filter(
      ({ index, text }) => text !== '' && !previousLog.some((entry) => entry.index === index && entry.text === text),
    );
    return added.map(({ index, text }) => {
      const isRepeat = log.some((entry) => entry.text === text && entry.index < index);
      const wording = {
        actor: [member],
        verbPhrase: [`puts ${formatWrite(text)} into its log${isRepeat ? ' a second time' : ''}`],
        absentVerbPhrase: 'does not',
      };
      return {
        type: isRepeat ? 'repeat' : 'append',
        write: text,
        atUs,
        matchKey: `copy ${member} ${index}`,
        member,
        ...wording,
      };
    });
  });
}

function formatWrite(text: string): string {
  return text.replace('=', ' = ');
}
