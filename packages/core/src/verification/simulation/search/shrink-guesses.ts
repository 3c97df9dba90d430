/**
 * Guesses at a minimal trace, from what the violation names and from where crashes hit. Delta debugging needs dozens of
 * long replays to get as far, because each removal changes the timing of everything after it.
 */
import type { HistoryEvent } from '../../checkers/index.ts';
import type { RunReport } from './run-state.ts';
import type { ScriptStep, Trace } from './trace.ts';

type OperationStep = Extract<ScriptStep, { do: 'operation' }>;
type FaultStep = Extract<ScriptStep, { do: 'fault' }>;

/** The number of operations before a crash that are kept if the violation names none. */
const RECENT_OPERATIONS = 3;
/** The number of crashes that are tried as the only fault. */
const MAX_SUSPECTED_CRASHES = 24;
/** The part of the original fault phase that a guess keeps after its last step, so that an armed crash can hit. */
const MIN_TAIL_FRACTION = 1 / 8;

/** Lists the guesses, smallest first. `report` is the report of `trace`, with its violation. */
export function* generateGuesses(trace: Trace, report: RunReport): Generator<Trace, void> {
  const operations = trace.script.filter((step) => step.do === 'operation');
  const named = findNamedOperations(operations, report.history, report.violation?.sentence ?? '');
  // A liveness violation appears only while clients keep sending.
  const complete = trace.complete === true || report.violation?.rule !== 'Liveness';
  // A guess starts as soon as the original cluster had served an operation, because idle time has a cost too.
  const readyUs = report.history.find(({ type }) => type === 'ok')?.time ?? trace.troubleUs;
  const keepOnly = (steps: readonly ScriptStep[]): Trace => {
    const shiftUs = Math.max(0, Math.min(...steps.map(({ atUs }) => atUs)) - readyUs);
    const script = steps.map((step) => ({ ...step, atUs: step.atUs - shiftUs })).sort((a, b) => a.atUs - b.atUs);
    const minTroubleUs = (script.at(-1)?.atUs ?? 0) + Math.ceil(trace.troubleUs * MIN_TAIL_FRACTION);
    return { ...trace, complete, script, frames: [], troubleUs: Math.max(minTroubleUs, trace.troubleUs - shiftUs) };
  };
  const [first] = named;
  if (first !== undefined) {
    yield keepOnly(named);
    // A fault often only delays one operation until it overlaps another.
    const racing = named.filter(
      ({ operation }, i) => named.findIndex((other) => other.operation.client === operation.client) === i,
    );
    if (racing.length > 1) yield keepOnly(racing.map((step) => ({ ...step, atUs: first.atUs })));
  }
  const crashGuesses = findCrashes(trace, report).flatMap(({ step, hitUs, subject }) => {
    const earlier = operations.filter(({ atUs }) => atUs <= hitUs);
    const causes = findNamedOperations(earlier, report.history, subject);
    // The violation is about other work than the crash has hit.
    if (first !== undefined && causes.length > 0 && !causes.some((cause) => named.includes(cause))) return [];
    const recent = (first === undefined ? earlier : named.filter(({ atUs }) => atUs <= hitUs)).slice(
      -RECENT_OPERATIONS,
    );
    const kept = causes.length > 0 ? (first === undefined ? causes : named) : recent;
    if (kept[0] === undefined) return [];
    // A job reaches its points sooner in an idle cluster, so a crash that names its point is armed first.
    return keepOnly([step.fault.type === 'crashAtPoint' ? { ...step, atUs: kept[0].atUs } : step, ...kept]);
  });
  for (const guess of crashGuesses.slice(0, MAX_SUSPECTED_CRASHES)) {
    yield guess;
    yield* retargetCrash(guess);
  }
  const last = named.at(-1);
  if (last === undefined) return;
  const keepOperations = (isKept: (step: OperationStep) => boolean): Trace => ({
    ...trace,
    complete,
    script: trace.script.filter((step) => step.do === 'fault' || isKept(step)),
  });
  yield keepOperations((step) => named.includes(step));
  yield keepOperations(({ atUs }) => atUs <= last.atUs);
}

/** If a trace's only fault is a `crashInCall`, lists the trace with that crash on each other member. */
export function* retargetCrash(trace: Trace): Generator<Trace, void> {
  const [crash, ...otherFaults] = trace.script.filter((step) => step.do === 'fault');
  if (crash?.fault.type !== 'crashInCall' || otherFaults.length > 0) return;
  for (let member = 1; member <= trace.members; member++) {
    if (member === crash.fault.member) continue;
    const retargeted = { ...crash, fault: { ...crash.fault, member } };
    yield { ...trace, script: trace.script.map((step) => (step === crash ? retargeted : step)) };
  }
}

/** Returns the operations whose key, value or result is a word of the text, unless that is true of all. */
function findNamedOperations(
  operations: readonly OperationStep[],
  history: readonly HistoryEvent[],
  text: string,
): readonly OperationStep[] {
  const toWords = (each: string): string => ` ${each.replace(/[^\p{L}\p{N}]+/gu, ' ').trim()} `;
  const words = toWords(text);
  const isWord = (name: unknown): boolean => typeof name === 'string' && name !== '' && words.includes(toWords(name));
  const findResult = ({ atUs, operation }: OperationStep): unknown => {
    const start = history.findIndex(({ type, time, f }) => type === 'invoke' && time === atUs && f === operation.f);
    return history.find(({ process }, index) => index > start && process === history[start]?.process)?.value;
  };
  const byWord = operations.filter((step) => [step.operation.key, step.operation.value, findResult(step)].some(isWord));
  // A service often makes an id such as "t14" from a number.
  const numbers = new Set(text.match(/\d+/g)?.map(Number));
  const named =
    byWord.length > 0 ? byWord : operations.filter(({ operation }) => numbers.has(operation.value as number));
  return named.length < operations.length ? named : [];
}

interface SuspectedCrash {
  readonly step: FaultStep;
  readonly hitUs: number;
  /** Identifies the work that the crash has hit, if that is known. */
  readonly subject: string;
}

/** Returns the crashes of the run, the latest first. Those at named points come before the others. */
function findCrashes({ script }: Trace, { faultTimes, aimedCrashes = [] }: RunReport): SuspectedCrash[] {
  const faults = script.filter((step) => step.do === 'fault').reverse();
  const atPoints = aimedCrashes.toReversed().map(({ atUs, subject, ...crash }): SuspectedCrash => {
    return { step: { atUs, do: 'fault', fault: { type: 'crashAtPoint', ...crash } }, hitUs: atUs, subject };
  });
  const inCalls = faults.flatMap((step) => {
    const { fault: armed } = step;
    if (armed.type !== 'crashInCall') return [];
    const hit = faultTimes.find(
      ({ atUs, fault }) => atUs >= step.atUs && fault.type === 'crash' && fault.member === armed.member,
    );
    return hit === undefined ? [] : { step, hitUs: hit.atUs, subject: '' };
  });
  const plain = faults.flatMap((step) => (step.fault.type === 'crash' ? { step, hitUs: step.atUs, subject: '' } : []));
  // One crash at each point comes first, because a point either exposes the bug or does not.
  const points = aimedCrashes.map(({ point }) => point).toReversed();
  const firstAtPoints = atPoints.filter((_, index) => points.indexOf(points[index] as string) === index);
  return [...new Set([...firstAtPoints, ...atPoints]), ...inCalls, ...plain];
}
