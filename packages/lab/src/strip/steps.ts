/** Finds the time of the next visible event, for stepping through a recording. */
import { countUntil, type Recording } from '../run/recording.ts';

/**
 * Returns the time of the next or previous visible event. With `notableOnly`, it stops only at the timeline's
 * non-election markers and at the end of the run.
 */
export function findNextStepUs(recording: Recording, atUs: number, direction: 1 | -1, notableOnly: boolean): number {
  const candidates = notableOnly ? notableTimes(recording) : visibleTimes(recording, atUs, direction);
  const times = [...new Set(candidates)].sort((a, b) => a - b);
  const pastCount = countUntil(times, atUs, (each) => each);
  if (direction === 1) return times[pastCount] ?? recording.endUs;
  const previousIndex = times[pastCount - 1] === atUs ? pastCount - 2 : pastCount - 1;
  return times[previousIndex] ?? 0;
}

function notableTimes({ markers, endReason, endUs }: Recording): number[] {
  const times = markers.filter(({ type }) => type !== 'election').map(({ atUs }) => atUs);
  return endReason === null ? times : [...times, endUs];
}

/** Returns the times near `atUs` at which messages leave or arrive, or member states change. */
function visibleTimes(recording: Recording, atUs: number, direction: 1 | -1): number[] {
  const { eventTimesUs, messages, members } = recording;
  const sentCount = countUntil(messages, atUs, ({ sentUs }) => sentUs);
  const nearbyMessages = messages.slice(Math.max(0, sentCount - 200), sentCount + 50);
  const sendTimes = nearbyMessages.map(({ sentUs }) => sentUs);
  const arrivalTimes = nearbyMessages.flatMap(({ arrivesUs, lost }) => (lost === null ? arrivesUs : [lost.atUs]));
  const stateChangeTimes = members.flatMap((states) => {
    const index = countUntil(states, atUs, (state) => state.atUs);
    return states.slice(Math.max(0, index - 2), index + 1).map((state) => state.atUs);
  });
  const times = [...sendTimes, ...arrivalTimes, ...stateChangeTimes].filter((each) => each <= recording.endUs);
  const hasCandidate = times.some((each) => (direction === 1 ? each > atUs : each < atUs));
  return hasCandidate ? times : eventTimesUs;
}
