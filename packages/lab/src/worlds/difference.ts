/** Finds the first thing that people can see happen in one of two worlds, and not in the other. */
import type { Words } from '../ring/names.tsx';
import { type ClientOperation, operationsIn, valueText } from '../run/client-operations.ts';
import { latest, type MemberState, type Recording } from '../run/recording.ts';

/** Two runs with the same clients and the same faults. The replicas of one keep a rule, and those of the other do not. */
export interface Worlds<Each> {
  readonly withRule: Each;
  readonly withoutRule: Each;
}

export interface Difference {
  /** The moment at which it can be seen. */
  readonly atUs: number;
  readonly words: Words;
  /** The replica that acts differently, or 0. */
  readonly member: number;
  /** If a client hears something different, the number of its request among all requests, from 0; otherwise null. */
  readonly request: number | null;
}

/** Something that people can see in a run. */
interface Happening {
  readonly atUs: number;
  /** When the picture shows it best, if that is later. */
  readonly seenUs?: number;
  /** What it is about, such as one request. Two happenings with the same subject exclude each other. */
  readonly subject: string;
  readonly member: number;
  readonly request?: number;
  /** Who acts, and what it does. */
  readonly who: Words;
  readonly does: Words;
  /** More about it, which may differ between two worlds in which the same happens. */
  readonly detail?: string;
  /** What it does in a world in which this does not happen. */
  readonly otherwise: string;
}

/**
 * Returns the first difference until `untilUs`, or null. What happens in both worlds within the time of one
 * message is no difference: a rule shifts many events by a few milliseconds, and nobody can see that. So both
 * recordings must be known a little beyond `untilUs`.
 */
export function firstDifference(recordings: Worlds<Recording>, untilUs: number): Difference | null {
  const size = Math.min(recordings.withRule.size, recordings.withoutRule.size);
  const endUs = recordings.withoutRule.ending === null ? Number.POSITIVE_INFINITY : recordings.withoutRule.endUs;
  const [kept = [], broken = []] = [recordings.withRule, recordings.withoutRule].map((recording) =>
    happeningsOf(recording).filter(({ atUs, member }) => atUs <= endUs && member <= size),
  );
  const toleranceUs = flightUs(recordings.withRule);
  const near = (one: Happening, others: readonly Happening[]): Happening[] =>
    others.filter(({ subject, atUs }) => subject === one.subject && Math.abs(atUs - one.atUs) <= toleranceUs);
  const firstOf = (own: readonly Happening[], others: readonly Happening[]): Happening | undefined =>
    own.find((one) => !near(one, others).some(({ does }) => does.join() === one.does.join()));
  const [onlyKept, onlyBroken] = [firstOf(kept, broken), firstOf(broken, kept)];
  const isKept = (onlyKept?.atUs ?? Number.POSITIVE_INFINITY) < (onlyBroken?.atUs ?? Number.POSITIVE_INFINITY);
  const first = isKept ? onlyKept : onlyBroken;
  if (first === undefined || first.atUs > untilUs) return null;
  const [other] = near(first, isKept ? broken : kept);
  const seenUs = Math.max(...[first, other ?? first].map((each) => each.seenUs ?? each.atUs));
  const instead = other?.does ?? [first.otherwise];
  const [one, two] = isKept ? ['With', 'without'] : ['Without', 'with'];
  const does = [...first.who, ' ', ...first.does, first.detail ?? ''];
  const words = [`${one} the rule, `, ...does, `; ${two} the rule, it `, ...instead, '.'];
  return { atUs: Math.min(seenUs, untilUs), words, member: first.member, request: first.request ?? null };
}

/** Returns how long the first messages of a run take. Unlike `typicalUs`, this does not change while a recording grows. */
function flightUs({ flights }: Recording): number {
  return Math.max(0, ...flights.slice(0, 8).map(({ sentUs, arrivesUs: [atUs = sentUs] }) => atUs - sentUs));
}

/** Returns them in the order of time. Of those at the same moment, what matters most to people comes first. */
function happeningsOf(recording: Recording): Happening[] {
  const all = [
    ...operationsIn(recording, []).flatMap((asked, request) => answerOf(asked, request, flightUs(recording))),
    ...decisionsOf(recording),
    ...recording.members.flatMap(resignationsOf),
    ...repliesOf(recording),
    ...recording.members.flatMap(copiesOf),
  ];
  return all.sort((a, b) => a.atUs - b.atUs);
}

function answerOf({ f, key, value, end }: ClientOperation, request: number, messageUs: number): Happening[] {
  if (end === null) return [];
  const text = valueText(value, key);
  const read = value === null ? `hears that ${key} has no value` : `reads ${text}`;
  const result = end.type === 'ok' ? 'is saved' : 'has failed';
  const written = end.type === 'info' ? 'gets no answer' : `hears that ${text} ${result}`;
  const does = f !== 'read' ? written : end.type === 'ok' ? read : 'gets no answer';
  // A replica that does not answer a read at once asks the others. The picture shall show these messages.
  const seenUs = end.atUs + (f === 'read' ? Math.round(messageUs / 2) : 0);
  const answer = { who: ['a client'], does: [does], otherwise: 'still waits' };
  return [{ atUs: end.atUs, seenUs, subject: `request ${request}`, member: 0, request, ...answer }];
}

/** Who wins an election, and who calls a write saved. */
function decisionsOf({ moments, members, size }: Recording): Happening[] {
  return moments.flatMap(({ atUs, type, member, text }): Happening[] => {
    const common = { atUs, member, who: [member], subject: `${type} ${type === 'saved' ? text : member}` };
    if (type === 'saved') return [{ ...common, does: [`calls ${spaced(text)} saved`], otherwise: 'does not' }];
    if (type !== 'elected') return [];
    const { votes = [], decides } = latest(members[member] ?? [], atUs) ?? {};
    const count = votes.length === 0 ? '' : ` with ${votes.length} of ${size} ${decides?.by ?? 'vote'}s`;
    return [{ ...common, does: ['becomes the leader'], detail: count, otherwise: 'does not' }];
  });
}

function resignationsOf(states: readonly MemberState[], member: number): Happening[] {
  const resignation = { subject: `resigns ${member}`, member, who: [member], does: ['stops leading'] };
  return states.flatMap(({ atUs, up, role }, i) =>
    up && role !== 'leader' && states[i - 1]?.role === 'leader'
      ? [{ atUs, ...resignation, otherwise: 'does not' }]
      : [],
  );
}

/** Who says yes or no to a replica that wants to lead. The picture shows that while the message is on its way. */
function repliesOf({ flights, members }: Recording): Happening[] {
  return flights.flatMap(({ from, to, word, tone, sentUs, arrivesUs, lost }) => {
    if (word !== tone || (tone !== 'yes' && tone !== 'no')) return [];
    const seenUs = Math.round((sentUs + (lost?.atUs ?? arrivesUs[0] ?? sentUs)) / 2);
    const { role, decides } = latest(members[to] ?? [], sentUs) ?? {};
    // Before an election of Raft, replicas also say “yes” to the question whether there may be one.
    const isVote = word === 'yes' && role === 'candidate' && decides?.by !== 'promise';
    const reply = { who: [from], does: [isVote ? 'votes for ' : `says “${word}” to `, to], otherwise: 'does not' };
    return [{ atUs: sentUs, seenUs, subject: `reply ${from} ${to}`, member: from, ...reply }];
  });
}

/** Which writes a replica puts into its log. */
function copiesOf(states: readonly MemberState[], member: number): Happening[] {
  return states.flatMap(({ atUs, log }, i) => {
    const before = states[i - 1]?.log ?? [];
    const added = log.filter(
      ({ index, text }) => text !== '' && !before.some((entry) => entry.index === index && entry.text === text),
    );
    return added.map(({ index, text }) => {
      const again = log.some((entry) => entry.text === text && entry.index < index) ? ' a second time' : '';
      const copy = { who: [member], does: [`puts ${spaced(text)} into its log${again}`], otherwise: 'does not' };
      return { atUs, subject: `copy ${member} ${index}`, member, ...copy };
    });
  });
}

function spaced(text: string): string {
  return text.replace('=', ' = ');
}
