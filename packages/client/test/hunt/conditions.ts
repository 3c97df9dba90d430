/** Conditions that last for a whole run. They affect client processes and their links, but never the server. */
import type { VirtualProcess } from '../virtual-server.ts';
import type { Random } from './queue/random.ts';

const MAX_ROUND_TRIP_MS = 1_500;
const BLOCK_MS = 2_000;
const HOUR_MS = 3_600_000;

type Impairment =
  | { readonly type: 'slowLink'; readonly roundTripMs: number; readonly jitterShare: number }
  | { readonly type: 'blockedEventLoop'; readonly maxGapMs: number }
  | { readonly type: 'wrongClock'; readonly skewMs: number };

/** `affects` is the index of one process, in the order of their starts. */
export type Condition = Impairment & { readonly affects: number | 'all' };

/** `processCount` is the number of processes with which the run starts. */
export function randomCondition(random: Random, processCount: number): Condition {
  const impairment = random.pick<Impairment>([
    {
      type: 'slowLink',
      roundTripMs: random.pick([MAX_ROUND_TRIP_MS, random.between(300, MAX_ROUND_TRIP_MS)]),
      jitterShare: random.pick([0, 0.3, 1]),
    },
    { type: 'blockedEventLoop', maxGapMs: random.pick([20, 500, 3_000, 15_000]) },
    { type: 'wrongClock', skewMs: random.pick([-1, 1]) * random.between(2, 12) * HOUR_MS },
  ]);
  const affectsAll = impairment.type !== 'wrongClock' && random.chance(0.5);
  return { ...impairment, affects: affectsAll ? 'all' : random.between(0, processCount - 1) };
}

/** Returns the longest time for which the condition delays one response. */
export function maxDelayMs(condition: Condition): number {
  if (condition.type === 'slowLink') return condition.roundTripMs;
  return condition.type === 'blockedEventLoop' ? BLOCK_MS : 0;
}

/** Must be called with each new process and its index. */
export function applyCondition(condition: Condition, process: VirtualProcess, index: number, random: Random): void {
  if (condition.affects !== 'all' && condition.affects !== index) return;
  switch (condition.type) {
    case 'slowLink':
      process.maxLatencyMs = (condition.roundTripMs / 2) * condition.jitterShare;
      process.minLatencyMs = condition.roundTripMs / 2 - process.maxLatencyMs;
      break;
    case 'blockedEventLoop':
      void process.blockRepeatedly(BLOCK_MS, () => random.between(1, condition.maxGapMs));
      break;
    case 'wrongClock':
      process.skewMs = condition.skewMs;
      break;
  }
}
