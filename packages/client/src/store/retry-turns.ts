/** Retries of one store's transactions that update the same key take turns, because all but one would conflict again. */
import type { Clock } from '../support/clock.ts';
import { LinkedController } from '../support/linked-controller.ts';
import type { BasicStore } from './types.ts';

interface Line {
  /** In order of arrival. The first has the turn. A controller is aborted when its turn begins. */
  readonly retries: Set<AbortController>;
  endedTurns: number;
  /** How long the attempts of the last retry in line have taken. */
  attemptMs: number;
}

interface WaitLimits {
  readonly signal: AbortSignal | undefined;
  /** How long this transaction's slowest attempt took. */
  readonly attemptMs: number;
  /** The retry does not wait for turns that take longer, because it would win a race against them. */
  readonly maxTurnMs: number;
  readonly maxWaitMs: number;
}

const linesByStore = new WeakMap<BasicStore, Map<string, Line>>();

/** Resolves at this retry's turn, or when a limit is reached. The caller runs the returned function after its attempt. */
export async function waitForTurn(
  { store, clock }: { readonly store: BasicStore; readonly clock: Clock },
  key: string,
  { signal, attemptMs, maxTurnMs, maxWaitMs }: WaitLimits,
): Promise<() => void> {
  const lines = linesByStore.get(store) ?? new Map<string, Line>();
  const line = lines.get(key) ?? { retries: new Set(), endedTurns: 0, attemptMs };
  if (line.attemptMs > maxTurnMs) return () => undefined;
  line.attemptMs = attemptMs;
  linesByStore.set(store, lines.set(key, line));
  const { retries } = line;
  const turn = new LinkedController(signal);
  const hasTurn = (): boolean => retries.values().next().value === turn;
  const leave = (): void => {
    if (hasTurn()) line.endedTurns++;
    if (retries.delete(turn) && retries.size === 0) lines.delete(key);
    retries.values().next().value?.abort(null);
  };
  retries.add(turn);
  for (
    let leftMs = maxWaitMs, seenTurns = -1;
    !hasTurn() && leftMs > 0 && seenTurns < line.endedTurns;
    leftMs -= maxTurnMs
  ) {
    seenTurns = line.endedTurns;
    await clock.sleep(Math.min(maxTurnMs, leftMs), turn.signal);
  }
  turn.release();
  if (!hasTurn()) leave();
  return leave;
}
