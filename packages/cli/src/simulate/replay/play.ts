/** Replays a trace, and compares the run with the recorded one. */
import { PolderError } from '@polder/core/internal';
import type { ProtocolTypes, Run, RunReport, Trace } from '@polder/core/simulation';
import { EVENTS_PER_HASH } from '@polder/core/simulation/internal';
import { narrateRun, play, replay } from '@polder/testing';
import type { AnyScenario } from '../scenarios.ts';
import type { Divergence, ReplayOutcome } from '../threads/jobs.ts';

/** How many timing variations are tried when a trace no longer reproduces its violation. */
const MAX_TIMING_VARIATIONS = 100;

/** Runs the trace. Throws `TraceDoesNotFit` if it belongs to another scenario. */
export async function replayTrace(
  scenario: AnyScenario,
  trace: Trace,
  withStory: boolean,
): Promise<Omit<ReplayOutcome, 'shrunk'>> {
  if (scenario.name !== trace.scenario) {
    const message = `the trace belongs to scenario "${trace.scenario}", not to "${scenario.name}"`;
    const advice = `use --scenario with the file that recorded it, or set \`name: '${trace.scenario}'\` in that file`;
    throw new PolderError('TraceDoesNotFit', `${message}; ${advice}`);
  }
  const exactReport = await replay(scenario, trace);
  const report =
    exactReport.violation === null ? await replay(scenario, trace, { variations: MAX_TIMING_VARIATIONS }) : exactReport;
  const neededVariation = report.violation !== null && exactReport.violation === null;
  const effectiveTrace = neededVariation ? (report.trace ?? trace) : trace;
  const eventsBeforeViolation =
    withStory && report.violation !== null ? (await narrateRun(scenario, trace.seed, effectiveTrace)).story : [];
  return {
    report,
    varied: neededVariation,
    story: eventsBeforeViolation,
    divergence: await findDivergence(scenario, trace, exactReport),
  };
}

/**
 * Finds where the run diverges from the recorded one. Returns null if all hashes match. The trace has a hash only every
 * `EVENTS_PER_HASH` events, so the result is a range.
 */
async function findDivergence(scenario: AnyScenario, trace: Trace, report: RunReport): Promise<Divergence | null> {
  const commonLength = Math.min(trace.hashes.length, report.hashes.length);
  let matchingCount = 0;
  while (matchingCount < commonLength && trace.hashes[matchingCount] === report.hashes[matchingCount]) matchingCount++;
  // The recording ends at its violation. A replay that matches all of it and then keeps running has not diverged.
  if (matchingCount === commonLength && trace.hashes.length <= report.hashes.length) return null;
  const lastMatchingEvent = matchingCount * EVENTS_PER_HASH;
  const firstMismatchEvent = lastMatchingEvent + EVENTS_PER_HASH;
  const [afterUs, beforeUs] = await findEventTimes(scenario, trace, [lastMatchingEvent, firstMismatchEvent]);
  return {
    afterEvent: lastMatchingEvent,
    beforeEvent: firstMismatchEvent,
    afterUs: afterUs ?? null,
    beforeUs: beforeUs ?? null,
  };
}

/** Returns the simulated time at which the run reaches each of the given event counts. */
async function findEventTimes(
  scenario: AnyScenario,
  trace: Trace,
  eventCounts: readonly number[],
): Promise<(number | null)[]> {
  const times: (number | null)[] = eventCounts.map((event) => (event === 0 ? 0 : null));
  const onBegin = ({ simulation }: Run<ProtocolTypes>): void => {
    simulation.trace = ({ timeUs }) => {
      const index = eventCounts.indexOf(simulation.events);
      if (index >= 0) times[index] ??= timeUs;
    };
  };
  await play(scenario, trace.seed, { trace, onBegin });
  return times;
}
