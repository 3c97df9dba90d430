/** Counts the attempts in this process, so that they can be ordered by start time. */
let attemptCounter = 0;

export function nextAttemptSerial(): number {
  return ++attemptCounter;
}

export function lastAttemptSerial(): number {
  return attemptCounter;
}
