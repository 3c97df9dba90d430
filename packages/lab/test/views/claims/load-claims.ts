/** The claims of the Load view, and its visitors. The facts are the simulations' raw samples and calls. */
import { BROWNOUT, type FleetSample, simulateFleet } from '@polder/resilience/fleet/internal';
import type { Call, Track } from '../../../src/views/lessons/pictures/timeline/timeline.ts';
import { describeOutage } from '../../../src/views/load/caption.ts';
import { type Experiment, formatExperiment, runExperiment, WORKERS } from '../../../src/views/load/experiments.ts';
import { formatSettings, type Settings, toFleetOptions } from '../../../src/views/load/settings.ts';
import { type Claim, claim, createRandom, type Oracle, parseNumber } from './oracle.ts';

interface OutageFacts {
  readonly settings: Settings;
  readonly samples: readonly FleetSample[];
}

const CAPACITY = 1_000;

const getEndMs = ({ settings }: OutageFacts): number => BROWNOUT.brownout.fromMs + settings.outageSeconds * 1_000;

/** Returns a counter's mean rate in an interval, whose bounds are seconds after the outage. */
function getMean(facts: OutageFacts, counter: keyof FleetSample, from = -Infinity, to = Infinity): number {
  const samples = facts.samples.filter(
    ({ atMs }) => atMs >= getEndMs(facts) + from * 1_000 && atMs < getEndMs(facts) + to * 1_000,
  );
  return samples.reduce((sum, sample) => sum + sample[counter], 0) / samples.length;
}

const getSuccessRate = (facts: OutageFacts, from: number, to?: number): number =>
  getMean(facts, 'goodput', from, to) / getMean(facts, 'offered', from, to);
const hasLateAnswers = (facts: OutageFacts, from?: number): boolean =>
  getMean(facts, 'served', from) > getMean(facts, 'goodput', from);
const isEndOfRun = (facts: OutageFacts, seconds: string): boolean =>
  getEndMs(facts) + Number(seconds) * 1_000 === BROWNOUT.untilMs;
const hasEmptiedQueue = ({ samples }: OutageFacts): boolean =>
  (samples.at(-1)?.latencyMs ?? Infinity) < BROWNOUT.timeoutMs;

export const OUTAGE_CLAIMS: readonly Claim<OutageFacts>[] = [
  claim(
    'The outage lasts <number> seconds?',
    ({ settings }, seconds) => parseNumber(seconds) === settings.outageSeconds,
  ),
  claim(
    'No call fails',
    (facts) => !hasLateAnswers(facts) && getMean(facts, 'refused') + getMean(facts, 'retries') === 0,
  ),
  claim('The service answers before any caller gives up', (facts) => !hasLateAnswers(facts)),
  claim('No breaker holds back a call', (facts) => facts.settings.breaker && getMean(facts, 'refused') === 0),
  claim(
    'The service is still down (\\d+) seconds later',
    (facts, seconds) => isEndOfRun(facts, seconds) && getSuccessRate(facts, 2) < 0.5,
  ),
  claim(
    'Calls still fail (\\d+) seconds later',
    (facts, seconds) => isEndOfRun(facts, seconds) && getSuccessRate(facts, Number(seconds) - 4) < 0.95,
  ),
  claim('The service is back (?:as soon as it ends|<number> seconds? later)', (facts, seconds = '0') => {
    const from = parseNumber(seconds);
    const wasFailing = from === 0 ? hasLateAnswers(facts) : getSuccessRate(facts, from - 2, from) < 0.95;
    return wasFailing && getSuccessRate(facts, from) > 0.85;
  }),
  claim('While most calls fail, breakers refuse new ones at once', (facts) => getMean(facts, 'refused') > 0),
  claim('The service gets time to catch up', hasEmptiedQueue),
  claim('Callers give up after a second and try again', (facts) => getMean(facts, 'retries', 0) > 0),
  claim('The service works on answers that nobody waits for', (facts) => hasLateAnswers(facts, 20)),
  claim(
    'About <number> calls a second leave the service (little|no) time to work off its queue',
    (facts, rate, amount) => {
      const load = getMean(facts, 'load', 0);
      return Math.abs(load - parseNumber(rate)) <= 5 && load >= (amount === 'no' ? 1 : 0.85) * CAPACITY;
    },
  ),
  claim(
    'Nobody tries again, so the service works off its queue',
    (facts) => getMean(facts, 'retries') === 0 && hasEmptiedQueue(facts),
  ),
  claim('But each failed call stays failed', (facts) => getMean(facts, 'retries') === 0 && hasLateAnswers(facts)),
  claim('Callers first spend the retries that they have saved up', ({ settings, samples }) =>
    samples.some(({ retries }) => settings.budget && retries > 0.1 * settings.load),
  ),
  claim(
    'Then the budget allows about one per ten calls, and the service works off its queue',
    (facts) =>
      facts.settings.budget &&
      getMean(facts, 'retries') > 0 &&
      getMean(facts, 'retries') < 0.11 * getMean(facts, 'offered') &&
      hasEmptiedQueue(facts),
  ),
  claim(
    'New calls take only <number> of the available 1,000 a second, which leaves room for the retries',
    (facts, rate) =>
      Math.abs(getMean(facts, 'offered') - Number(rate)) < 10 &&
      Number(rate) < CAPACITY &&
      getMean(facts, 'retries') > 0 &&
      hasEmptiedQueue(facts),
  ),
];

export function chooseSettings(seed: number): Settings {
  const random = createRandom(seed);
  return {
    retries: random.below(3) > 0,
    budget: random.below(2) === 0,
    breaker: random.below(2) === 0,
    load: 300 + 50 * random.below(15),
    outageSeconds: 1 + random.below(random.pick([3, 20])),
  };
}

export function visitOutage(oracle: Oracle, settings: Settings): void {
  const samples = simulateFleet(toFleetOptions(settings));
  const { headline, detail } = describeOutage(samples, settings);
  oracle.check(
    OUTAGE_CLAIMS,
    `${headline} ${detail}`,
    { settings, samples },
    () => `#load?view=${formatSettings(settings)}`,
  );
}

interface ExperimentFacts {
  readonly experiment: Experiment;
  readonly track: Track;
}

const listCalls = ({ track }: ExperimentFacts, kind: Call['kind'], outcome: Call['outcome']): Call[] =>
  track.calls.filter((call) => call.kind === kind && call.outcome === outcome);
const listStates = ({ track }: ExperimentFacts): string[] => track.bands[0]?.states.map(({ state }) => state) ?? [];
const hasSwitches = ({ experiment }: ExperimentFacts, ...names: string[]): boolean =>
  names.every((name) => Reflect.get(experiment, name) === true);
const countCallTimes = ({ track }: ExperimentFacts): number => new Set(track.calls.map(({ fromMs }) => fromMs)).size;

function countPeakReviews(facts: ExperimentFacts): number {
  const reviews = listCalls(facts, 'review', 'answered');
  return Math.max(
    ...reviews.map(({ fromMs: ms }) => reviews.filter(({ fromMs, toMs }) => fromMs <= ms && ms < toMs).length),
  );
}

export const EXPERIMENT_CLAIMS: readonly Claim<ExperimentFacts>[] = [
  claim(
    'The service comes back, and answers (\\d+) clients',
    (facts, count) =>
      listStates(facts).at(-1) === 'runs' && listCalls(facts, 'call', 'answered').length === Number(count),
  ),
  claim(
    'The service breaks down again and again',
    (facts) => listStates(facts).filter((state) => state === 'down').length > 2,
  ),
  claim('Jitter breaks up the waves, and back-off thins out the calls', (facts) =>
    hasSwitches(facts, 'jitter', 'backoff'),
  ),
  claim(
    'Jitter spreads the retries, but without back-off there are too many',
    (facts) => countCallTimes(facts) > 40 && !hasSwitches(facts, 'backoff'),
  ),
  claim('Without jitter, clients that fail together retry together', (facts) => countCallTimes(facts) < 40),
  claim(
    'Reviews (hang|are in demand), and payments (fail|go on)',
    (facts, cause, effect) =>
      listStates(facts).includes('hangs') === (cause === 'hang') &&
      listCalls(facts, 'payment', 'rejected').length > 0 === (effect === 'fail'),
  ),
  claim(
    '(With a limit this high|Without a bulkhead), reviews take every worker',
    (facts, condition) =>
      countPeakReviews(facts) === WORKERS && hasSwitches(facts, 'bulkhead') === condition.includes('limit'),
  ),
  claim(
    '(Exponential back-off|Constant wait), (with|without) jitter',
    (facts, growth, preposition) =>
      hasSwitches(facts, 'backoff') === (growth !== 'Constant wait') &&
      hasSwitches(facts, 'jitter') === (preposition === 'with'),
  ),
  claim(
    '8 workers(?: for everything|, at most (\\d) for reviews)',
    (facts, limit = '8') => countPeakReviews(facts) <= Number(limit),
  ),
  claim('There are enough workers for both', ({ track }) => track.calls.every(({ outcome }) => outcome === 'answered')),
  claim(
    'The bulkhead keeps workers free for payments',
    (facts) => hasSwitches(facts, 'bulkhead') && listCalls(facts, 'payment', 'rejected').length === 0,
  ),
  claim(
    'It refuses (\\d+) of the calls for reviews',
    (facts, count) => listCalls(facts, 'review', 'rejected').length === Number(count),
  ),
];

/** Visits every setting of the experiments on jitter and bulkheads. */
export function visitExperiments(oracle: Oracle): void {
  const experiments = [false, true].flatMap((first) =>
    [false, true].flatMap((second): Experiment[] => [
      { type: 'herd', backoff: first, jitter: second },
      ...Array.from(
        { length: WORKERS },
        (_, i) => ({ type: 'shop', bulkhead: first, hasLoadSpike: second, limit: i + 1 }) as const,
      ),
    ]),
  );
  for (const experiment of experiments) {
    const { timeline, summary } = runExperiment(experiment);
    const facts = { experiment, track: timeline.tracks[0] as Track };
    oracle.check(
      EXPERIMENT_CLAIMS,
      `${summary.headline} ${summary.detail} ${facts.track.title}.`,
      facts,
      () => `#load?view=${formatExperiment(experiment)}`,
    );
  }
}
