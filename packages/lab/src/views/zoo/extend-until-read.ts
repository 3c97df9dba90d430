/**
 * Extends a run in which a write was lost. In the added steps, the client reads the key `x` and finds its write
 * missing.
 */
import { type Fault, Run, type RunReport, type ScriptStep, type Trace } from '@polder/core/simulation';
import type { AnyScenario } from '../../engine/engine.ts';
import type { BugScenario, WriteIndexes } from './bug-scenario.ts';
import type { ZooBug } from './bugs.ts';

type Script = readonly ScriptStep[];

/**
 * The delays to try between losing the write and healing the network. If the network heals too soon, the lost write may
 * reappear.
 */
const HEAL_DELAYS_US = [40_000, 600_000] as const;
/**
 * The schedule after the network heals. A replica halts if it detects the inconsistency, so halted replicas are
 * restarted before the client reads.
 */
const AFTER_HEALING = { restartUs: 160_000, readDelaysUs: [360_000, 1_160_000], timeoutUs: 1_000_000 } as const;

/** Returns a longer trace, which ends with a read that the checker rejects. Returns null if no read proves the loss. */
export function extendUntilRead(bugScenario: BugScenario, bug: ZooBug, trace: Trace): Trace | null {
  const writeIndexes: WriteIndexes = new Map();
  const report = new Run(bugScenario.createScenario(bug, () => null, writeIndexes, false).spec, trace.seed, {
    trace,
  }).play();
  if (report.violation === null || report.trace === null) return null;
  const { spec } = bugScenario.createScenario(bug, () => null, new Map(), true);
  const lostValues = bugScenario.findLostWrites?.(report, writeIndexes) ?? [];
  const scripts = candidateScripts(report, lostValues);
  for (const delayUs of HEAL_DELAYS_US) {
    const healedUs = report.violation.atUs + delayUs;
    for (const steps of scripts) {
      const script = [...steps, faultStep(healedUs, { type: 'heal' })];
      const extended = appendRead(spec, { ...report.trace, scenario: spec.name, script }, healedUs, lostValues);
      if (extended !== null) return extended;
    }
  }
  return null;
}

/**
 * Returns the run's script, followed by variants in which fewer operations use `x`. The variants are needed because
 * other writes to `x` can mask the loss: a write with an unknown outcome may take effect at any time, and a later write
 * may overwrite the value.
 */
function candidateScripts(
  { trace, faultTimes, healedAtUs, history }: RunReport,
  lostValues: readonly unknown[],
): Script[] {
  // Add the repairs that the simulator makes at the end of the fault phase. Some traces omit them.
  const healedUs = healedAtUs ?? Number.POSITIVE_INFINITY;
  const fullScript = [
    ...(trace?.script ?? []).filter((step) => step.do === 'operation' || step.atUs < healedUs),
    ...faultTimes.filter(({ atUs }) => atUs >= healedUs).map((each) => faultStep(each.atUs, each.fault)),
  ].sort((a, b) => a.atUs - b.atUs);
  const acknowledgedValues = history.flatMap(({ type, f, value }) => (type === 'ok' && f === 'write' ? [value] : []));
  const isFaultOrWriteOf = (step: ScriptStep, values: readonly unknown[]): boolean =>
    step.do === 'fault' || (step.operation.f === 'write' && values.includes(step.operation.value));
  const scripts = [
    fullScript,
    fullScript.filter((step) => isFaultOrWriteOf(step, acknowledgedValues)),
    ...(lostValues.length > 0 ? lostValues : acknowledgedValues.slice(-1)).map((value) =>
      fullScript.map((step) => (isFaultOrWriteOf(step, [value]) ? step : moveToOtherKey(step))),
    ),
  ];
  return [...new Map(scripts.map((script) => [JSON.stringify(script), script])).values()];
}

/** Moves an operation to the key `y`. The replicas send the same messages at the same times as before. */
function moveToOtherKey(step: ScriptStep): ScriptStep {
  return step.do === 'operation' ? { ...step, operation: { ...step.operation, key: 'y' } } : step;
}

function faultStep(atUs: number, injectedFault: Fault): ScriptStep {
  return { atUs, do: 'fault', fault: injectedFault };
}

/**
 * Adds a read by the client that made the last acknowledged write of `x`. Returns the trace if the checker rejects the
 * result, or else null. That write must be among `lostValues`, if they are known: a read can also miss a later write
 * that every log holds, and the story would then be about the wrong value.
 */
function appendRead(
  spec: AnyScenario['spec'],
  lostWriteTrace: Trace,
  healedUs: number,
  lostValues: readonly unknown[],
): Trace | null {
  const runUntil = (script: Script, endUs: number) => {
    // Extend the fault phase (`troubleUs`), because the simulator repairs all faults when that phase ends.
    const troubleUs = endUs + AFTER_HEALING.timeoutUs;
    const trace: Trace = { ...lostWriteTrace, script, troubleUs, complete: true, hashes: [] };
    const run = new Run(spec, trace.seed, { trace });
    while (run.simulation.nowUs < endUs && run.step());
    return { trace, run, history: run.clients?.history ?? [] };
  };
  const restartAtUs = healedUs + AFTER_HEALING.restartUs;
  const { simulation } = runUntil(lostWriteTrace.script, restartAtUs).run;
  const haltedMembers = simulation.ids.filter((id) => !simulation.member(id).alive);
  const scriptWithRestarts = [
    ...lostWriteTrace.script,
    ...haltedMembers.map((member) => faultStep(restartAtUs, { type: 'restart', member })),
  ];
  for (const readDelayUs of AFTER_HEALING.readDelaysUs) {
    const atUs = healedUs + readDelayUs;
    const beforeRead = runUntil(scriptWithRestarts, atUs);
    const acknowledgedValue = beforeRead.history.findLast(
      ({ f, key, type }) => f === 'write' && key === 'x' && type === 'ok',
    )?.value;
    const write = scriptOperations(lostWriteTrace).find(({ f, value }) => f === 'write' && value === acknowledgedValue);
    if (write === undefined || beforeRead.run.hasEnded) return null;
    if (lostValues.length > 0 && !lostValues.includes(write.value)) return null;
    const leaders = simulation.ids.filter((id) => beforeRead.run.simulation.member(id).status()?.leads === true);
    // Paxos replicas may diverge permanently. Then the leader can have the write while another replica lacks it, so try
    // reading from each replica.
    for (const member of leaders.length === 0 ? [] : new Set([...leaders, ...simulation.ids])) {
      const operation = { ...write, member, f: 'read', value: null, timeoutUs: AFTER_HEALING.timeoutUs };
      const script: Script = [...scriptWithRestarts, { atUs, do: 'operation', operation }];
      const { trace, run, history } = runUntil(script, atUs + AFTER_HEALING.timeoutUs);
      if (run.violation !== null && history.at(-1)?.f === 'read') return { ...trace, violation: run.violation };
    }
  }
  return null;
}

export function scriptOperations({ script }: Trace) {
  return script.flatMap((step) => (step.do === 'operation' ? [step.operation] : []));
}
