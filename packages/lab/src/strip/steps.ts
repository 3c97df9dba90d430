/** Finds the next moment at which something visible happens. */
import { countUntil, type Recording } from '../run/recording.ts';

/** Returns the time of the next or previous visible event; with `isImportant`, of a notable one. */
export function nextStep(recording: Recording, atUs: number, direction: 1 | -1, isImportant: boolean): number {
  const candidates = isImportant ? importantTimes(recording) : visibleTimes(recording, atUs, direction);
  const times = [...new Set(candidates)].sort((a, b) => a - b);
  const passed = countUntil(times, atUs, (each) => each);
  if (direction === 1) return times[passed] ?? recording.endUs;
  const before = times[passed - 1] === atUs ? passed - 2 : passed - 1;
  return times[before] ?? 0;
}

function importantTimes({ moments, ending, endUs }: Recording): number[] {
  const times = moments.filter(({ type }) => type !== 'asks').map(({ atUs }) => atUs);
  return ending === null ? times : [...times, endUs];
}

/** Returns the times near this one at which messages leave or arrive, or members change. */
function visibleTimes(recording: Recording, atUs: number, direction: 1 | -1): number[] {
  const { events, flights, members } = recording;
  const now = countUntil(flights, atUs, ({ sentUs }) => sentUs);
  const near = flights.slice(Math.max(0, now - 200), now + 50);
  const sent = near.map(({ sentUs }) => sentUs);
  const arrived = near.flatMap(({ arrivesUs, lost }) => (lost === null ? arrivesUs : [lost.atUs]));
  const changed = members.flatMap((states) => {
    const index = countUntil(states, atUs, (state) => state.atUs);
    return states.slice(Math.max(0, index - 2), index + 1).map((state) => state.atUs);
  });
  const times = [...sent, ...arrived, ...changed].filter((each) => each <= recording.endUs);
  const hasCandidate = times.some((each) => (direction === 1 ? each > atUs : each < atUs));
  return hasCandidate ? times : events;
}
