/**
 * Runs one seed of a campaign (a series of seeds). Also tests the scenario itself, which must be deterministic and must
 * check something.
 */
import { firstDivergence } from '../divergence.ts';
import type { ProtocolTypes } from '../protocol.ts';
import { Timeline } from '../timeline.ts';
import { EventOrderSketch, type Evidence, listCheckedProperties } from './evidence.ts';
import { NO_MUTATIONS, tryMutations } from './history-checks.ts';
import { EVENTS_PER_HASH, Run } from './run.ts';
import type { RunReport } from './run-state.ts';
import type { FoundViolation } from './search.ts';
import type { Spec } from './spec.ts';

/** The invariant that a scenario violates if two runs of one seed differ. */
export const DETERMINISM = 'Determinism';
const NO_CHECKS_MESSAGE =
  'the scenario checks nothing, so only a crash can fail a seed. Give it a `check` and a `workload`, an `always` or an `eventually`';

export interface SelfTestedRun {
  readonly report: RunReport;
  /** Problems with the scenario itself, as opposed to the protocol. */
  readonly scenarioErrors: readonly FoundViolation[];
  /** The run's coverage, such as the properties that were checked and the event orders that occurred. */
  readonly evidence: Evidence;
}

/**
 * A generator that yields runs instead of executing them, so that the caller can await asynchronous members. The caller
 * resumes the generator with each finished run.
 */
export type Trials<Types extends ProtocolTypes, Result> = Generator<Trial<Types>, Result, Run<Types>>;

/** A run to execute. `begin` is called again if the run has to be restarted. */
export interface Trial<Types extends ProtocolTypes> {
  readonly begin: () => Run<Types>;
  /** The number of events after which the run may be stopped. By default, it runs to completion. */
  readonly events?: number;
}

/**
 * Runs a seed and the scenario's self-tests. `priorEvidence` holds the coverage that the campaign has collected so far.
 */
export function* runWithSelfTests<Types extends ProtocolTypes>(
  spec: Spec<Types>,
  seed: number,
  priorEvidence: Evidence | undefined,
): Trials<Types, SelfTestedRun> {
  let sketch = new EventOrderSketch({ kindOf: () => 0, members: 0 }, []);
  const run = yield {
    begin: () => {
      const newRun = new Run(spec, seed);
      sketch = new EventOrderSketch(newRun.simulation.protocol, priorEvidence?.orders ?? []);
      newRun.simulation.trace = (event) => sketch.record(event);
      return newRun;
    },
  };
  const { protocol } = run.simulation;
  const runReport = run.report();
  const isSkipped = runReport.skipReason !== undefined;
  const report = isSkipped ? { ...runReport, violation: null, counts: {} } : runReport;
  const { violation, unknown, history } = report;
  const isSelfTest = isSelfTestSeed(seed) && !isSkipped;
  const checkedProperties = listCheckedProperties(spec, protocol);
  // Always rerun a failing seed, because a violation can be explained only if it is reproducible.
  const difference = isSelfTest || violation !== null ? yield* rerunAndCompare(spec, report) : null;
  const isValid = violation === null && unknown === null;
  return {
    report,
    scenarioErrors: [
      ...(checkedProperties.length === 0 ? [createScenarioError(seed, 'Checks', NO_CHECKS_MESSAGE)] : []),
      ...(difference === null ? [] : [createScenarioError(seed, DETERMINISM, difference)]),
    ],
    evidence: {
      judged: checkedProperties,
      ...(protocol.blindSpots?.length ? { blindSpots: protocol.blindSpots } : {}),
      // Mutation test: corrupts responses in a valid history, to see whether the scenario's checks detect that.
      alterations: isSelfTest && isValid ? tryMutations(spec, seed, history, run.finalStates()) : NO_MUTATIONS,
      seeds: [seed, seed],
      orders: sketch.sample(seed),
    },
  };
}

/**
 * Whether the scenario's self-tests run with this seed. The answer depends only on the seed, not on how seeds are
 * spread over threads.
 */
function isSelfTestSeed(seed: number): boolean {
  return seed === 1 || seed === 8 || seed % 64 === 0;
}

function createScenarioError(seed: number, invariant: string, message: string): FoundViolation {
  return { seed, rule: invariant, sentence: message, atUs: 0, ofScenario: true };
}

/** The maximum number of events to rerun. A prefix of the run is enough, because nondeterminism shows up early. */
const RERUN_EVENTS = 2 * EVENTS_PER_HASH;

const DIVERGED_MESSAGE = 'it diverged';
/** Error hint for asynchronous members. It does not mention clocks or random numbers, because those are simulated. */
const ASYNC_CAUSES_HINT = 'Usual causes are variables that members or seeds share, and promises resolved by real I/O';

/** Reruns the seed. Returns how the second run differs from `firstReport`, or null if it does not. */
export function* rerunAndCompare<Types extends ProtocolTypes>(
  spec: Spec<Types>,
  firstReport: RunReport,
): Trials<Types, string | null> {
  const run = yield { begin: () => new Run(spec, firstReport.seed), events: RERUN_EVENTS };
  const secondReport = run.report();
  const historyChange = describeHistoryChange(firstReport, secondReport);
  const isSameRun = run.hasEnded
    ? secondReport.hash === firstReport.hash
    : secondReport.hashes.every((hash, i) => hash === firstReport.hashes[i]);
  if (isSameRun && historyChange === null) return null;
  const { canBeSaved = true } = run.simulation.protocol;
  const explanation = canBeSaved
    ? explainDivergence(spec, firstReport.seed, historyChange)
    : `${historyChange ?? DIVERGED_MESSAGE}\n  ${ASYNC_CAUSES_HINT}`;
  return `the same seed gave a different run: ${explanation}`;
}

/** Compares the client histories, which the hashes of a run do not cover. */
function describeHistoryChange({ history }: RunReport, secondReport: RunReport): string | null {
  const index = secondReport.history.findIndex((event, i) => JSON.stringify(event) !== JSON.stringify(history[i]));
  const [firstEvent, secondEvent] = [history[index], secondReport.history[index]];
  if (secondEvent === undefined) return null;
  const operation = secondEvent.key === '' ? secondEvent.f : `${secondEvent.f} ${secondEvent.key}`;
  const [firstValue, secondValue] = [firstEvent?.value, secondEvent.value].map((value) => JSON.stringify(value));
  if (firstValue === secondValue || firstEvent?.type !== 'ok') return `a client's operation "${operation}" diverged`;
  return `the operation "${operation}" returned ${firstValue} in the first run and ${secondValue} in the second`;
}

/** Runs the seed twice more, to find the first differing event and any calls of nondeterministic functions. */
function explainDivergence<Types extends ProtocolTypes>(
  spec: Spec<Types>,
  seed: number,
  historyChange: string | null,
): string {
  const [a, b] = [0, 1].map(() => new Timeline(() => new Run(spec, seed))) as [Timeline<Types>, Timeline<Types>];
  let difference = historyChange ?? DIVERGED_MESSAGE;
  const calls = findNondeterministicCalls(() => {
    difference = firstDivergence(a, b)?.sentence ?? difference;
  });
  const causes =
    calls.length === 0
      ? 'Usual causes are variables outside `state` that members or seeds share, and functions such as Math.random and Date.now'
      : `The run calls ${calls.slice(0, 3).join(', and ')}. Use the clocks and \`draw\` of \`self\` instead`;
  return `${difference}\n  ${causes}`;
}

type Callable = (...args: never[]) => unknown;
type Scope = Record<string, unknown>;

/** Nondeterministic functions, grouped by the object that has them. `''` is the global scope. */
const NONDETERMINISTIC_FUNCTIONS: readonly (readonly [object: string, names: readonly string[]])[] = [
  ['Math', ['random']],
  ['Date', ['now']],
  ['performance', ['now']],
  ['crypto', ['getRandomValues', 'randomUUID']],
  ['', ['Date', 'setTimeout', 'setInterval', 'setImmediate', 'queueMicrotask']],
];

/**
 * Runs `body` and returns the nondeterministic functions that it calls, each with its first call site. The functions
 * are patched temporarily, which is safe because `body` is synchronous.
 */
export function findNondeterministicCalls(body: () => void): readonly string[] {
  const locations = new Map<string, string>();
  const recordCall = (name: string): void => {
    if (!locations.has(name)) locations.set(name, findCallSite(new Error().stack ?? ''));
  };
  const undoActions: (() => void)[] = [];
  for (const [object, names] of NONDETERMINISTIC_FUNCTIONS) {
    const scope = (object === '' ? globalThis : (globalThis as unknown as Scope)[object]) as Scope | undefined;
    for (const name of names) {
      const original = scope?.[name];
      if (scope === undefined || typeof original !== 'function') continue;
      const isInherited = !Object.hasOwn(scope, name);
      const qualifiedName = object === '' ? name : `${object}.${name}`;
      if (
        !Reflect.set(
          scope,
          name,
          spyOn(original as Callable, () => recordCall(qualifiedName)),
        )
      )
        continue;
      // `performance` inherits its functions from its prototype, so deleting the patch restores the original.
      undoActions.push(() => (isInherited ? Reflect.deleteProperty(scope, name) : Reflect.set(scope, name, original)));
    }
  }
  try {
    body();
  } finally {
    for (const undo of undoActions.reverse()) undo();
  }
  return [...locations].map(([name, location]) => `${name}${location}`);
}

function spyOn(original: Callable, recordCall: () => void): Callable {
  return new Proxy(original, {
    apply: (target, self, args) => {
      recordCall();
      return Reflect.apply(target, self, args);
    },
    // `new Date(0)` is deterministic; only `new Date()` is not.
    construct: (target, args, newTarget) => {
      if (args.length === 0) recordCall();
      return Reflect.construct(target as never, args, newTarget);
    },
  });
}

/** Returns the innermost stack frame outside this file, as ` at Store.onStart (store.ts:7:3)`. */
function findCallSite(stack: string): string {
  const frames = stack.split('\n').filter((line) => /:\d+:\d+\)?$/.test(line));
  const getFile = (frame = ''): string => frame.replace(/^.*?\(?([^\s(]+):\d+:\d+\)?$/, '$1');
  const thisFile = getFile(frames[0]);
  // Test runners add a query to a module's URL.
  const frame = frames.find((line) => getFile(line) !== thisFile)?.replace(/\?[^\s/:]*(?=:\d+:\d+\)?$)/, '');
  return frame === undefined ? '' : ` ${frame.trim().replace(/(file:\/\/)?[^\s(]*[/\\]/, '')}`;
}
