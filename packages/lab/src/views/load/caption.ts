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
  const outage = `The outage lasts ${formatSeconds(settings.outageSeconds)}.`;
  const breakerText = settings.breaker ? ' No breaker holds back a call.' : '';
  if (samples.every(({ served, goodput }) => served === goodput)) {
    const detail = `The service answers before any caller gives up.${breakerText}`;
    return { headline: `${outage} No call fails.`, detail, isFailure: false };
  }
  const recoveryTimeMs = computeRecoveryMs(samples, settings);
  if (recoveryTimeMs === null) {
    const sinceOutage = samples.filter(({ atMs }) => atMs >= OUTAGE_FROM_MS + settings.outageSeconds * 1_000);
    // The last answers of a healthy service may arrive just after a short outage.
    const isDown = sinceOutage.slice(WINDOW_SAMPLES).every(({ goodput }) => goodput < settings.load / 2);
    const elapsed = formatSeconds(Math.floor((sinceOutage.length * BROWNOUT.sampleMs) / 1_000));
    const headline = `${outage} ${isDown ? 'The service is still down' : 'Calls still fail'} ${elapsed} later.`;
    return { headline, detail: explainCollapse(sinceOutage, settings), isFailure: true };
  }
  const seconds = Math.round(recoveryTimeMs / 1_000);
  const when = seconds < 1 ? 'as soon as it ends' : `${formatSeconds(seconds)} later`;
  const detail = samples.some(({ refused }) => refused > 0)
    ? 'While most calls fail, breakers refuse new ones at once. The service gets time to catch up.'
    : `${explainRecovery(settings)}${breakerText}`;
  return { headline: `${outage} The service is back ${when}.`, detail, isFailure: false };
}

function explainCollapse(sinceOutage: readonly FleetSample[], { retries, budget }: Settings): string {
  if (retries && !budget)
    return 'Callers give up after a second and try again. The service works on answers that nobody waits for.';
  const meanLoad = sinceOutage.reduce((sum, { load }) => sum + load, 0) / sinceOutage.length;
  const spareTime = meanLoad < CAPACITY ? 'little' : 'no';
  return `About ${formatCount(10 * Math.round(meanLoad / 10))} calls a second leave the service ${spareTime} time to work off its queue.`;
}

function explainRecovery({ retries, budget, load }: Settings): string {
  if (!retries) return 'Nobody tries again, so the service works off its queue. But each failed call stays failed.';
  if (budget)
    return 'Callers first spend the retries that they have saved up. Then the budget allows about one per ten calls, and the service works off its queue.';
  return `New calls take only ${load} of the available ${formatCount(CAPACITY)} a second, which leaves room for the retries.`;
}

function formatSeconds(seconds: number): string {
  return seconds === 1 ? 'one second' : `${seconds} seconds`;
}
