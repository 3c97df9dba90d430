/** Runs any scenario, including those whose members run asynchronous code. */
import {
  type CampaignOptions,
  type CampaignReport,
  campaign,
  createShrinkSearch,
  type Protocol,
  type ProtocolTypes,
  type ReplayOptions,
  Run,
  type RunOptions,
  type RunReport,
  type Scenario,
  type ShrinkOptions,
  type ShrinkResult,
  type ShrinkSearchOptions,
  type Spec,
  type Trace,
} from '@polder/core/simulation/internal';
import { drive, getRunState } from '../runtime/drive.ts';
import type { AsyncProtocol } from '../runtime/protocol.ts';
import { BlindSpotLocator } from './blind-spots.ts';
import { rejectIfMostlySkipped } from './skipped-seeds.ts';

/** Kept per scenario, because `polder hunt` runs a campaign as many short ranges. */
const locators = new WeakMap<object, BlindSpotLocator>();

/** Runs many seeds sequentially. Skips those that cannot be simulated, and throws `NotSimulated` if most cannot. */
export async function run<Types extends ProtocolTypes>(
  scenario: Scenario<Types>,
  options: CampaignOptions,
): Promise<CampaignReport> {
  const report = await runSeedRange(scenario, options);
  rejectIfMostlySkipped(report);
  return report;
}

/** Runs a part of a campaign. The caller must check the merged report with `isMostlySkipped`. */
export async function runSeedRange<Types extends ProtocolTypes>(
  scenario: Scenario<Types>,
  options: CampaignOptions,
): Promise<CampaignReport> {
  if (!isAsynchronous(scenario)) return scenario.run(options);
  const spec = toAsyncSpec(scenario.spec);
  const seedsByNote = new Map<string, number>();
  const trials = campaign(spec, options);
  let next = trials.next();
  while (next.done !== true) {
    next = await drive(next.value).then(
      (finishedRun) => {
        for (const note of getRunState(finishedRun).blindSpots.keys())
          seedsByNote.set(note, finishedRun.simulation.seed);
        return trials.next(finishedRun);
      },
      (error) => trials.throw(error),
    );
  }
  const report = next.value;
  const { evidence, violations } = report;
  if (evidence === undefined || violations.length > 0 || seedsByNote.size === 0) return report;
  const locator = locators.get(scenario) ?? new BlindSpotLocator();
  locators.set(scenario, locator);
  const blindSpots = [...(evidence.blindSpots ?? []), ...(await locator.locate(spec, seedsByNote))];
  return { ...report, evidence: { ...evidence, blindSpots } };
}

/** Runs one seed and records it. The report contains the trace. */
export function record<Types extends ProtocolTypes>(scenario: Scenario<Types>, seed: number): Promise<RunReport> {
  return play(scenario, seed, { record: true });
}

/**
 * Replays a trace. Throws `TraceDoesNotFit` if the trace needs members or clients that this scenario does not have.
 *
 * @param scenario The scenario in which the trace was recorded. Its code may have changed since, for example to test a
 *   fix.
 * @param trace The recorded run: the `trace` in the report of `record`, or a saved trace that `parseTrace` has read.
 * @param options How many variations of the trace to try. They are ignored for asynchronous members.
 */
export async function replay<Types extends ProtocolTypes>(
  scenario: Scenario<Types>,
  trace: Trace,
  options: ReplayOptions = {},
): Promise<RunReport> {
  if (!isAsynchronous(scenario)) return scenario.replay(trace, options);
  const report = await play(scenario, trace.seed, { trace });
  return report.skipReason === undefined ? report : { ...report, violation: null, unplayed: [report.skipReason] };
}

/** Makes a failing trace as small as possible. Throws `NothingToShrink` if it no longer fails. */
export function shrink<Types extends ProtocolTypes>(
  scenario: Scenario<Types>,
  trace: Trace,
  options: ShrinkOptions = {},
): Promise<ShrinkResult> {
  return shrinkWith((candidate) => replay(scenario, candidate), trace, options);
}

/** Shrinks a trace, running each candidate with `replayCandidate`. */
export async function shrinkWith(
  replayCandidate: (candidate: Trace) => Promise<RunReport>,
  trace: Trace,
  options: ShrinkSearchOptions,
): Promise<ShrinkResult> {
  const search = createShrinkSearch(trace, options);
  let step = search.next();
  while (step.done !== true) {
    let report: RunReport;
    try {
      report = await replayCandidate(step.value);
    } catch (error) {
      step = search.throw(error);
      continue;
    }
    step = search.next(report);
  }
  return step.value;
}

/** Options of `play`. */
export interface PlayOptions<Types extends ProtocolTypes> extends RunOptions {
  /** Called before the run's first event, for example to set `run.simulation.trace`. */
  readonly onBegin?: (run: Run<Types>) => void;
}

/** Runs one seed or one trace. A `Violation` is returned in the report, never thrown. */
export async function play<Types extends ProtocolTypes>(
  scenario: Scenario<Types>,
  seed: number,
  { onBegin, ...options }: PlayOptions<Types> = {},
): Promise<RunReport> {
  const { spec } = scenario;
  if (!isAsynchronous(scenario)) {
    const newRun = new Run(spec, seed, options);
    onBegin?.(newRun);
    return newRun.play();
  }
  const begin = (): Run<Types> => {
    const newRun = new Run(toAsyncSpec(spec, options.trace), seed, options);
    onBegin?.(newRun);
    return newRun;
  };
  return (await drive({ begin })).report();
}

/** Returns a copy of the spec that uses the asynchronous form of its protocol, as `drive` requires. */
function toAsyncSpec<Types extends ProtocolTypes>(spec: Spec<Types>, trace?: Trace): Spec<Types> {
  const frameKinds = trace?.frames.map(({ kind }) => kind) ?? [];
  const replicas = (seed: number, members?: number): Protocol<Types> =>
    (resolveProtocol(spec.options.replicas, seed, members) as AsyncProtocol<Types>).asynchronous(frameKinds);
  return { ...spec, options: { ...spec.options, replicas } };
}

/** Whether the members run asynchronous code. Avoids `instanceof`, because this package may be loaded twice. */
function isAsynchronous<Types extends ProtocolTypes>({ spec }: Scenario<Types>): boolean {
  return 'asynchronous' in resolveProtocol(spec.options.replicas, 1);
}

function resolveProtocol<Types extends ProtocolTypes>(
  replicas: Scenario<Types>['spec']['options']['replicas'],
  seed: number,
  members?: number,
): Protocol<Types> {
  return typeof replicas === 'function' ? replicas(seed, members) : replicas;
}
