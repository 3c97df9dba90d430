/**
 * Two experiments that run the lessons' models with the user's settings. A thundering herd demonstrates jitter. A shop,
 * whose workers call a payment service and a review service, demonstrates bulkheads.
 */
import { buildTimeline, type Setting } from '../lessons/pictures/calls/recording.ts';
import { countAt, type Timeline, type Track } from '../lessons/pictures/timeline/timeline.ts';
import type { CaptionText } from './caption.ts';

export interface HerdExperiment {
  readonly type: 'herd';
  readonly backoff: boolean;
  readonly jitter: boolean;
}

export interface ShopExperiment {
  readonly type: 'shop';
  readonly bulkhead: boolean;
  /** If true, the review service gets a temporary load spike. If false, it hangs. */
  readonly hasLoadSpike: boolean;
  /** Maximum number of workers that the bulkhead lets call the review service concurrently. */
  readonly limit: number;
}

export type Experiment = HerdExperiment | ShopExperiment;

export const WORKERS = 8;
export const LIMIT_RANGE = { min: 1, max: WORKERS } as const;
const DEFAULT_LIMIT = 3;

/** Formats an experiment for the page's URL, such as `herd.jitter` or `shop.bulkhead.3`. */
export function formatExperiment(experiment: Experiment): string {
  const parts =
    experiment.type === 'herd'
      ? [experiment.backoff && 'backoff', experiment.jitter && 'jitter']
      : [experiment.bulkhead && 'bulkhead', experiment.hasLoadSpike && 'rush', experiment.limit];
  return [experiment.type, ...parts.filter(Boolean)].join('.');
}

/**
 * Parses an experiment from a URL. Returns null if it is neither `herd` nor `shop`. The view then shows its default, a
 * service outage.
 */
export function parseExperiment(text: string): Experiment | null {
  const [type, ...parts] = text.split('.');
  if (type === 'herd') return { type, backoff: parts.includes('backoff'), jitter: parts.includes('jitter') };
  if (type !== 'shop') return null;
  const limit = Number(parts.find((part) => /^\d+$/.test(part)) ?? DEFAULT_LIMIT);
  return {
    type,
    bulkhead: parts.includes('bulkhead'),
    hasLoadSpike: parts.includes('rush'),
    limit: Math.max(LIMIT_RANGE.min, Math.min(LIMIT_RANGE.max, limit)),
  };
}

/** Runs the experiment to its end, and describes the result. */
export function runExperiment(experiment: Experiment): { readonly timeline: Timeline; readonly summary: CaptionText } {
  const timeline = buildTimeline([toSetting(experiment)]);
  const track = timeline.tracks[0] as Track;
  const summary = experiment.type === 'herd' ? describeHerd(track, experiment) : describeShop(track, experiment);
  return { timeline, summary };
}

function toSetting(experiment: Experiment): Setting {
  if (experiment.type === 'herd') {
    const { backoff, jitter } = experiment;
    const title = `${backoff ? 'Exponential back-off' : 'Constant wait'}, ${jitter ? 'with' : 'without'} jitter`;
    const growth = backoff ? 'exponential' : 'constant';
    return { type: 'herd', seed: 1, title, growth, jitter: jitter ? 'full' : 'none' };
  }
  const { bulkhead, hasLoadSpike, limit } = experiment;
  const shop = { type: 'shop', workers: WORKERS, fault: hasLoadSpike ? 'spike' : 'hangs' } as const;
  return bulkhead
    ? { ...shop, title: `${WORKERS} workers, at most ${limit} for reviews`, reviewLimit: limit }
    : { ...shop, title: `${WORKERS} workers for everything` };
}

function describeHerd(track: Track, { jitter }: HerdExperiment): CaptionText {
  const answeredCount = countAt(track, Infinity, 'call', 'answered');
  if (answeredCount > 0) {
    const headline = `The service comes back, and answers ${answeredCount} clients.`;
    return { headline, detail: 'Jitter breaks up the waves, and back-off thins out the calls.', isFailure: false };
  }
  const detail = jitter
    ? 'Jitter spreads the retries, but without back-off there are too many.'
    : 'Without jitter, clients that fail together retry together.';
  return { headline: 'The service breaks down again and again.', detail, isFailure: true };
}

function describeShop(track: Track, { bulkhead, hasLoadSpike }: ShopExperiment): CaptionText {
  const cause = hasLoadSpike ? 'Reviews are in demand' : 'Reviews hang';
  if (countAt(track, Infinity, 'payment', 'rejected') > 0) {
    const condition = bulkhead ? 'With a limit this high' : 'Without a bulkhead';
    return {
      headline: `${cause}, and payments fail.`,
      detail: `${condition}, reviews take every worker.`,
      isFailure: true,
    };
  }
  const rejectedCount = countAt(track, Infinity, 'review', 'rejected');
  const detail =
    rejectedCount === 0
      ? 'There are enough workers for both.'
      : `The bulkhead keeps workers free for payments. It refuses ${rejectedCount} of the calls for reviews.`;
  return { headline: `${cause}, and payments go on.`, detail, isFailure: false };
}
