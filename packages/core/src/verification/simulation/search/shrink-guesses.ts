/**
 * Guesses at a minimal trace, from what the violation names and from where crashes hit. Delta debugging needs dozens of
 * long replays to get as far, because each removal changes the timing of everything after it.
 */
import type { RunReport } from './run-state.ts';
import type { ScriptStep, Trace } from './trace.ts';

type OperationStep = Extract<ScriptStep, { do: 'operation' }>;

/** The number of operations before a crash that are kept if the violation names none. */
const RECENT_OPERATIONS = 3;
/** The number of crashes that are tried as the only fault. */
const MAX_SUSPECTED_CRASHES = 4;

/** Lists the guesses, smallest first. `report` is the report of `trace`, with its violation. */
export function* generateGuesses(trace: Trace, report: RunReport): Generator<Trace, void> {
  const operations = trace.script.filter((step) => step.do === 'operation');
  const named = findNamedOperations(operations, report.violation?.sentence ?? '');
  // A liveness violation appears only while clients keep sending.
  const complete = trace.complete === true || report.violation?.rule !== 'Liveness';
  const keepOnly = (steps: readonly ScriptStep[]): Trace => ({
    ...trace,
    complete,
    script: trace.script.filter((step) => steps.includes(step)),
    frames: [],
  });
  const [first] = named;
  if (first !== undefined) {
    yield keepOnly(named);
    // A fault often only delays one operation until it overlaps another.
    const racing = named.filter(
      ({ operation }, i) => named.findIndex((other) => other.operation.client === operation.client) === i,
    );
    if (racing.length > 1) yield { ...keepOnly([]), script: racing.map((step) => ({ ...step, atUs: first.atUs })) };
  }
  const crashGuesses = findCrashes(trace, report)
    .map(({ step, hitUs }) => {
      const earlier = (first === undefined ? operations : named).filter(({ atUs }) => atUs <= hitUs);
      return [step, ...earlier.slice(-RECENT_OPERATIONS)];
    })
    .filter((steps) => steps.length > 1)
    .slice(0, MAX_SUSPECTED_CRASHES)
    .map(keepOnly);
  for (const guess of crashGuesses) {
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

/** If a trace's only fault is an armed crash, lists the trace with that crash on each other member that clients use. */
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

/** Returns the steps that crashed a member, with the time of each crash. Armed crashes come first, then later ones. */
function findCrashes({ script }: Trace, { faultTimes }: RunReport): { step: ScriptStep; hitUs: number }[] {
  const armedCrashes = [];
  const plainCrashes = [];
  for (const { atUs: hitUs, fault } of faultTimes.toReversed()) {
    if (fault.type !== 'crash') continue;
    const findCause = (type: 'crash' | 'crashInCall'): ScriptStep | undefined =>
      script.findLast(
        (step) =>
          step.do === 'fault' && step.fault.type === type && step.fault.member === fault.member && step.atUs <= hitUs,
      );
    const plain = findCause('crash');
    const armed = findCause('crashInCall');
    if (plain?.atUs === hitUs) plainCrashes.push({ step: plain, hitUs });
    else if (armed !== undefined) armedCrashes.push({ step: armed, hitUs });
  }
  return [...armedCrashes, ...plainCrashes];
}
