/** What clients asked and heard in a run, and how two people at the ring show it. */
import type { HistoryEvent } from '@polder/core/checkers';
import type { Recording } from './recording.ts';
import type { SceneClient } from './scene.ts';

export interface Asked {
  /** The client's number in the history. */
  readonly process: number;
  /** The replica that the client asked, or 0 if it is not known. */
  readonly member: number;
  readonly f: string;
  readonly key: string;
  /** What was written, or read. */
  readonly value: unknown;
  readonly beganUs: number;
  /** Null: the client still waits. */
  readonly end: { readonly atUs: number; readonly type: HistoryEvent['type'] } | null;
}

/** Returns what clients asked, in the order in which they began. `members` are the replicas that they asked. */
export function askedIn({ history }: Recording, members: readonly number[]): readonly Asked[] {
  const begun = history.filter(({ type }) => type === 'invoke');
  return begun.map(({ index, process, f, key, value, time }, i) => {
    const end = history.find((event) => event.index > index && event.process === process);
    return {
      process,
      member: members[i] ?? 0,
      f,
      key,
      value: f === 'read' ? end?.value : value,
      beganUs: time,
      end: end === undefined ? null : { atUs: end.time, type: end.type },
    };
  });
}

/** `x = 1`, or what a read gets before the first write. */
export function valueText(value: unknown, key = 'x'): string {
  return value === null || value === undefined ? 'nothing' : `${key} = ${JSON.stringify(value)}`;
}

/** From left to right. */
const PEOPLE = ['Ann', 'Ben'] as const;

const endOf = ({ end }: Asked): number => end?.atUs ?? Number.POSITIVE_INFINITY;

/**
 * Returns who asks each question, as a place in `PEOPLE`. A client of the run stays the same person. A new one is the
 * person on the side of its replica, unless that person still waits and the other one does not.
 */
export function peopleOf(asked: readonly Asked[], members: number): number[] {
  const people: number[] = [];
  const sideOf = (member: number): number => (member > members / 2 + 1 ? 0 : 1);
  for (const { process, member, beganUs } of asked) {
    const waits = (person: number): boolean => asked.some((other, i) => people[i] === person && endOf(other) > beganUs);
    // The first replica stands in the middle. It leaves the nearer person to a request of the same moment.
    const rival = asked.find((other) => other.beganUs === beganUs && other.member !== 1);
    const near = member !== 1 ? sideOf(member) : rival === undefined ? 0 : 1 - sideOf(rival.member);
    const known = people[asked.findIndex((other) => other.process === process)];
    people.push(known ?? (waits(near) && !waits(1 - near) ? 1 - near : near));
  }
  return people;
}

/** Returns the two people at this time. They have forgotten the answers that they had by `sinceUs`. */
export function clientsAt(
  asked: readonly Asked[],
  members: number,
  atUs: number,
  sinceUs: number,
  people = peopleOf(asked, members),
): SceneClient[] {
  return PEOPLE.map((name, person) => {
    const own = asked.filter((each, i) => people[i] === person && each.beganUs <= atUs && endOf(each) > sinceUs);
    const open = own.filter((each) => endOf(each) > atUs);
    const waiting = open.at(-1);
    if (waiting === undefined) return { name, ...heard(own.toSorted((a, b) => endOf(a) - endOf(b)).at(-1)) };
    const { f, key } = waiting;
    const values = open.filter((each) => each.f === f && each.key === key).map(({ value }) => JSON.stringify(value));
    const says = f === 'read' ? `What is ${key}?` : `Save ${key} = ${values.slice(-3).join(', ')}`;
    return { name, says, mood: 'waits', member: waiting.member };
  });
}

function heard(asked: Asked | undefined): Omit<SceneClient, 'name'> {
  if (asked === undefined) return { says: '', mood: 'heard', member: 0 };
  const { f, key, value, member, end } = asked;
  if (end?.type === 'ok' && f === 'read') return { says: `I get ${valueText(value, key)}`, mood: 'heard', member };
  if (end?.type === 'ok') return { says: `${valueText(value, key)} is saved`, mood: 'saved', member };
  const hasFailed = end?.type === 'fail' && f === 'write';
  return { says: hasFailed ? `${valueText(value, key)} has failed` : 'No answer', mood: 'heard', member: 0 };
}
