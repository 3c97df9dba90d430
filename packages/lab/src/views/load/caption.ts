/** Builds the Load view's caption, which says whether and when the service recovered. */
import { BROWNOUT, type FleetSample } from '@polder/resilience/fleet/internal';
import { formatCount } from '../format-numbers.ts';
import { CAPACITY, OUTAGE_FROM_MS, type Settings } from './settings.ts';

export interface CaptionText {
  readonly headline: string;
  readonly detail: string;
  readonly isFailure: boolean;
}

/** The service has recovered when this fraction of new calls is answered in time. */
const HEALTHY_GOODPUT_RATIO = 0.85;
/** The number of samples in the moving average, which smooths out noise. */
const WINDOW_SAMPLES = 4;

/** Returns the time from the end of the outage to a lasting recovery, or null if the samples show none. */
export function computeRecoveryMs(samples: readonly FleetSample[], { load, outageSeconds }: Settings): number | null {
  const endMs = OUTAGE_FROM_MS + outageSeconds * 1_000;
  for (let i = samples.length - 1; i >= 0; i--) {
    const { atMs } = samples[i] as FleetSample;
    if (atMs < endMs) return 0;
    const window = samples.slice(Math.max(0, i - WINDOW_SAMPLES + 1), i + 1);
    const averageGoodput = window.reduce((sum, { goodput }) => sum + goodput, 0) / window.length;
    if (averageGoodput < HEALTHY_GOODPUT_RATIO * load)
      return i > samples.length - 1 - WINDOW_SAMPLES ? null : atMs - endMs;
  }
  return 0;
}

export function describeOutage(samples: readonly FleetSample[], settings: Settings): CaptionText {
  const recoveryTimeMs = computeRecoveryMs(samples, settings);
  const outage = `The outage lasts ${formatSeconds(settings.outageSeconds)}.`;
  if (recoveryTimeMs === null) {
    const sinceOutage = samples.filter(({ atMs }) => atMs >= OUTAGE_FROM_MS + settings.outageSeconds * 1_000);
    const headline = `${outage} The service is still down ${formatSeconds(Math.floor((sinceOutage.length * BROWNOUT.sampleMs) / 1_000))} later.`;
    return { headline, detail: explainCollapse(sinceOutage, settings), isFailure: true };
  }
  const seconds = Math.round(recoveryTimeMs / 1_000);
  const when = seconds < 1 ? 'as soon as it ends' : `${formatSeconds(seconds)} later`;
  return { headline: `${outage} The service is back ${when}.`, detail: explainRecovery(settings), isFailure: false };
}

function explainCollapse(sinceOutage: readonly FleetSample[], { retries, budget }: Settings): string {
  const meanLoad = sinceOutage.reduce((sum, { load }) => sum + load, 0) / sinceOutage.length;
  if (!retries || budget) {
    const spareTime = meanLoad < CAPACITY ? 'little' : 'no';
    return `About ${formatCount(10 * Math.round(meanLoad / 10))} calls a second leave the service ${spareTime} time to work off its queue.`;
  }
  return 'Callers give up after a second and try again. The service stays busy with answers that nobody waits for.';
}

function explainRecovery({ retries, budget, breaker, load }: Settings): string {
  if (breaker) return 'While most calls fail, breakers refuse new ones at once. The service gets time to catch up.';
  if (!retries) return 'Nobody tries again, so the service works off its queue. But each failed call stays failed.';
  if (budget) return 'The budget allows one retry per ten calls, so the service can work off its queue.';
  return `Only ${load} of the available ${CAPACITY} calls a second were in use, so the service had spare capacity for the retries.`;
}

function formatSeconds(seconds: number): string {
  return seconds === 1 ? 'one second' : `${seconds} seconds`;
}
