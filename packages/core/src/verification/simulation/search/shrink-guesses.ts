/**
 * Guesses at a minimal trace, from what the violation names and from where crashes hit. Delta debugging needs dozens of
 * long replays to get as far, because each removal changes the timing of everything after it.
 */
import type { Fault } from '../faults/index.ts';
import { UNSEEN_POINT } from '../faults/named-crash-points.ts';
import type { RunReport } from './run-state.ts';
import type { ScriptStep, Trace } from './trace.ts';

type OperationStep = Extract<ScriptStep, { do: 'operation' }>;
type FaultStep = Extract<ScriptStep, { do: 'fault' }>;

/** The number of operations before a crash that are kept if the violation names none. */
const RECENT_OPERATIONS = 3;
/** The number of crashes that are tried as the only fault. */
const MAX_SUSPECTED_CRASHES = 12;
/** The part of the original fault phase that a guess keeps after its last step, so that an armed crash can hit. */
const MIN_TAIL_FRACTION = 1 / 8;

/** Lists the guesses, smallest first. `report` is the report of `trace`, with its violation. */
export function* generateGuesses(trace: Trace, report: RunReport): Generator<Trace, void> {
  const operations = trace.script.filter((step) => step.do === 'operation');
  const named = findNamedOperations(operations, report.violation?.sentence ?? '');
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
  const crashGuesses = findCrashes(trace, report).flatMap(({ step, hitUs }) => {
    const earlier = (first === undefined ? operations : named).filter(({ atUs }) => atUs <= hitUs);
    // If several points are armed at once, `hitUs` may belong to another, so it cannot rule out a named operation.
    const recent = (first !== undefined && namesPoint(step.fault) ? named : earlier).slice(-RECENT_OPERATIONS);
    if (recent[0] === undefined) return [];
    // A job reaches its points sooner in an idle cluster, so a crash that names its point is armed first.
    const atUs = namesPoint(step.fault) ? Math.min(step.atUs, recent[0].atUs) : step.atUs;
    return keepOnly([{ ...step, atUs }, ...recent]);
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

/** Returns the operations whose key or value is a word of the sentence, unless that is true of all. */
function findNamedOperations(operations: readonly OperationStep[], sentence: string): readonly OperationStep[] {
  const toWords = (text: string): string => ` ${text.replace(/[^\p{L}\p{N}]+/gu, ' ').trim()} `;
  const words = toWords(sentence);
  const isNamed = (name: unknown): boolean => typeof name === 'string' && words.includes(toWords(name));
  const named = operations.filter(({ operation }) => isNamed(operation.key) || isNamed(operation.value));
  return named.length < operations.length ? named : [];
}

/** Returns the steps that crashed a member, with the time of each crash. Those that name a point come first. */
function findCrashes({ script }: Trace, { faultTimes }: RunReport): { step: FaultStep; hitUs: number }[] {
  const faults = script.filter((step) => step.do === 'fault').reverse();
  const plainCrashes = faults.filter(({ fault }) => fault.type === 'crash');
  // The script lacks the crashes that armed faults cause.
  const hits = faultTimes.flatMap(({ atUs, fault }) =>
    fault.type === 'crash' && !plainCrashes.some((step) => step.atUs === atUs) ? { atUs, member: fault.member } : [],
  );
  const armedCrashes = faults.flatMap((step) => {
    const hit = hits.find(({ atUs, member }) => atUs >= step.atUs && isArmedFor(step.fault, member));
    return hit === undefined ? [] : { step, hitUs: hit.atUs };
  });
  return [
    ...armedCrashes.filter(({ step }) => namesPoint(step.fault)),
    ...armedCrashes.filter(({ step }) => !namesPoint(step.fault)),
    ...plainCrashes.map((step) => ({ step, hitUs: step.atUs })),
  ];
}

function namesPoint(fault: Fault): boolean {
  return fault.type === 'crashAtPoint' && fault.point !== UNSEEN_POINT;
}

function isArmedFor(fault: Fault, member: number): boolean {
  if (fault.type === 'crashAtPoint') return fault.members.includes(member);
  return fault.type === 'crashInCall' && fault.member === member;
}
