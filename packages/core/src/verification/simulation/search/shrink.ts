/**
 * Shrinks a failing trace by delta debugging (Zeller and Hildebrandt, 2002). It removes frame overrides (the recorded
 * network faults of single frames), faults, operations and members, and then shortens the run. Each candidate is
 * replayed, and kept if it violates the same invariant as the original. If replays are expensive, the search starts
 * with a few guesses at the result, because a small candidate is cheap even when it is rejected.
 */
import { PolderError } from '../../../base/error.ts';
import { defaultFaultBudget, FAULTS } from '../faults/index.ts';
import type { RunReport } from './run-state.ts';
import { generateGuesses, retargetCrash } from './shrink-guesses.ts';
import { generateVariations, type ScriptStep, type Trace, type TracedFrame } from './trace.ts';

/**
 * Number of timing variations to try per candidate:
 * - `perRemovedGroup`: after removing one group of operations
 * - `lastQuarterOnly`: after removing all but the last quarter of the operations
 */
const VARIATION_COUNTS = { perRemovedGroup: 8, lastQuarterOnly: 30 } as const;
/** The event budget for all variations of one candidate. As a result, only short runs get many variations. */
const MAX_VARIATION_EVENTS = 1_000;
/** A run with this many events is expensive: a time limit allows dozens of its replays, not thousands. */
const EXPENSIVE_RUN_EVENTS = 5_000;
/** Shorter gaps between steps are not halved. */
const MIN_GAP_US = 2_000;
/** In an expensive run, neither are gaps below this fraction of the original run. */
const MIN_EXPENSIVE_GAP_FRACTION = 1 / 16;

/** Options of `Scenario.shrink`. */
export interface ShrinkOptions {
  /** Maximum number of candidates to try. Default: 2,000. */
  readonly maxRuns?: number;
  /** Called after each candidate that still fails. Return `false` to stop. */
  readonly onProgress?: (progress: ShrinkProgress) => boolean | undefined;
  /** Called before each candidate. Return `true` to stop, for example when time is up. */
  readonly isOver?: () => boolean;
  /** Called when replaying a candidate throws. The candidate is then skipped. By default, the error is rethrown. */
  readonly onError?: (error: unknown) => void;
  /** The report of the run that recorded or replayed the trace. It can save the first replay, which is the longest. */
  readonly report?: RunReport;
}

/** Options of `createShrinkSearch`. */
export interface ShrinkSearchOptions extends ShrinkOptions {
  /**
   * Called before a candidate is yielded, with that candidate and all that follow if each is rejected. The caller may
   * replay them ahead of time. The search still takes their reports in order, so its result is the same. The list
   * is valid until the search is resumed.
   */
  readonly onUpcoming?: (candidates: Iterable<Trace>) => void;
}

/** The size of the smallest trace so far, and how many candidates were tried. */
export interface ShrinkSize {
  readonly runs: number;
  readonly operations: number;
  readonly faults: number;
  readonly frames: number;
}

/** The smallest trace so far, with its size. */
export interface ShrinkProgress extends ShrinkSize {
  readonly best: Trace;
}

/** The result of shrinking a trace. */
export interface ShrinkResult {
  readonly trace: Trace;
  /** The report from replaying the shrunk trace. */
  readonly report: RunReport;
  readonly runs: number;
  /** Whether nothing more can be removed. False if `maxRuns` was reached or the caller stopped the search. */
  readonly minimal: boolean;
}

/**
 * A generator that yields traces to replay. The caller replays each trace however it likes (asynchronously, or in
 * another thread), and resumes the generator with the report. If a replay throws, pass the error to the
 * generator's `throw()`. `TraceDoesNotFit` skips the trace; any other error is rethrown.
 */
type ShrinkSearch<Result> = Generator<Trace, Result, RunReport>;

/** Searches for a smaller trace. Throws `NothingToShrink` if the trace no longer fails with the current code. */
export function* createShrinkSearch(trace: Trace, options: ShrinkSearchOptions = {}): ShrinkSearch<ShrinkResult> {
  const report = options.report?.violation ? options.report : yield* replayOriginal(trace);
  const shrinker = new Shrinker(trace, report, options);
  const isGuessed = yield* shrinker.guess();
  // A replay can differ from the recording, so the given report does not prove that the trace fails.
  if (!isGuessed && report === options.report) shrinker.accept(trace, yield* replayOriginal(trace));
  return yield* shrinker.shrink();
}

function* replayOriginal(trace: Trace): ShrinkSearch<RunReport> {
  const report = yield trace;
  if (report.violation !== null) return report;
  throw new PolderError(
    'NothingToShrink',
    'the trace no longer violates an invariant: the code has changed since it was recorded',
  );
}

/** Shrinks a trace synchronously, running each candidate with `replay`. */
export function shrink(replay: (trace: Trace) => RunReport, trace: Trace, options: ShrinkOptions = {}): ShrinkResult {
  const search = createShrinkSearch(trace, options);
  let step = search.next();
  while (step.done !== true) {
    let report: RunReport;
    try {
      report = replay(step.value);
    } catch (error) {
      step = search.throw(error);
      continue;
    }
    step = search.next(report);
  }
  return step.value;
}

/**
 * One way to make the best trace smaller. It lists its candidates as if each were rejected, and has no side effect, so
 * the search can look ahead.
 */
type Pass = () => Iterable<Candidate>;

interface Candidate {
  readonly trace: Trace;
  /** The passes that take the place of this candidate's pass if the candidate is accepted. */
  readonly remainingPasses: readonly Pass[];
}

/** The items of a trace that a pass removes. */
interface Reduction<Item> {
  readonly getItems: () => readonly Item[];
  readonly withItems: (items: readonly Item[]) => Trace;
  readonly maxVariations: number;
}

class Shrinker {
  readonly #options: ShrinkSearchOptions;
  readonly #violatedInvariant: string | undefined;
  readonly #originalTimeouts: ReadonlySet<string>;
  readonly #isExpensive: boolean;
  readonly #minGapUs: number;
  /** The candidates that were replayed, as JSON. Only filled for expensive runs. */
  readonly #triedKeys = new Set<string>();
  #bestTrace: Trace;
  #bestReport: RunReport;
  #runCount = 0;
  #isStopped = false;

  constructor(trace: Trace, report: RunReport, options: ShrinkSearchOptions) {
    this.#options = options;
    this.#violatedInvariant = report.violation?.rule;
    this.#originalTimeouts = new Set(report.unanswered);
    this.#isExpensive = report.events >= EXPENSIVE_RUN_EVENTS;
    this.#minGapUs = Math.max(MIN_GAP_US, this.#isExpensive ? report.simulatedUs * MIN_EXPENSIVE_GAP_FRACTION : 0);
    this.#bestReport = report;
    this.#bestTrace = toReplayedTrace(trace, report);
    if (this.#isExpensive) this.#triedKeys.add(toCandidateKey(this.#bestTrace));
  }

  /** Tries the guesses for an expensive run. Returns whether one was accepted. */
  *guess(): ShrinkSearch<boolean> {
    const original = this.#bestTrace;
    if (this.#isExpensive)
      yield* this.#runPasses([() => toFinalCandidates(generateGuesses(original, this.#bestReport))]);
    return this.#bestTrace !== original;
  }

  *shrink(): ShrinkSearch<ShrinkResult> {
    yield* this.#runPasses([() => this.#completeTrace(), () => this.#shortenTime()]);
    let previousSize: string;
    do {
      previousSize = this.#sizeSignature();
      yield* this.#runPasses([
        () => this.#reduceFrames(),
        () => this.#reduce(this.#createScriptReduction('fault')),
        () => this.#keepLastOperations(),
        () => this.#reduce(this.#createScriptReduction('operation')),
        () => this.#reduceMembers(),
        () => this.#shortenTime(),
        () => this.#shrinkGaps(0),
      ]);
    } while (this.#sizeSignature() !== previousSize && !this.#shouldStop);
    return { trace: this.#bestTrace, report: this.#bestReport, runs: this.#runCount, minimal: !this.#shouldStop };
  }

  /** Makes a replayed trace the best one. */
  accept(trace: Trace, report: RunReport): void {
    this.#bestTrace = toReplayedTrace(trace, report);
    this.#bestReport = report;
  }

  /** Changes when another round is worth its replays. For an expensive run, a shorter time alone is not. */
  #sizeSignature(): string {
    const { script, frames, members, troubleUs } = this.#bestTrace;
    return [script.length, frames.length, members, this.#isExpensive ? 0 : troubleUs].join(' ');
  }

  *#runPasses(passes: readonly Pass[]): ShrinkSearch<void> {
    let candidates = new LookaheadQueue(this.#listCandidates(passes));
    for (let [next] = candidates; next !== undefined; [next] = candidates) {
      this.#isStopped ||= this.#options.isOver?.() === true;
      if (this.#shouldStop) return;
      const upcoming = candidates;
      this.#options.onUpcoming?.({
        *[Symbol.iterator]() {
          for (const { trace } of upcoming) yield trace;
        },
      });
      const isAccepted = yield* this.#tryCandidate(next.trace);
      if (isAccepted) candidates = new LookaheadQueue(this.#listCandidates(next.remainingPasses));
      else candidates.shift();
    }
  }

  /** Lists the candidates of several passes, without the repeats of an expensive run. */
  *#listCandidates(passes: readonly Pass[]): Generator<Candidate, void> {
    const listedKeys = new Set(this.#triedKeys);
    for (const [index, pass] of passes.entries()) {
      for (const { trace, remainingPasses } of pass()) {
        if (this.#isExpensive) {
          const key = toCandidateKey(trace);
          if (listedKeys.has(key)) continue;
          listedKeys.add(key);
        }
        yield { trace, remainingPasses: [...remainingPasses, ...passes.slice(index + 1)] };
      }
    }
  }

  get #shouldStop(): boolean {
    return this.#isStopped || this.#runCount >= (this.#options.maxRuns ?? 2_000);
  }

  /**
   * Whether the candidate introduces a timeout or an unknown outcome that the original run did not have. Such a
   * candidate is rejected, because its violation might come from a check that mishandles unknown outcomes rather than
   * from the original bug.
   */
  #hasNewTimeout({ unanswered = [] }: RunReport): boolean {
    return unanswered.some((name) => !this.#originalTimeouts.has(name));
  }

  /** Runs a candidate. If it violates the same invariant, it becomes the best trace so far. */
  *#tryCandidate(candidate: Trace): ShrinkSearch<boolean> {
    this.#runCount++;
    if (this.#isExpensive) this.#triedKeys.add(toCandidateKey(candidate));
    let report: RunReport;
    try {
      report = yield candidate;
    } catch (error) {
      if (error instanceof PolderError && error.code === 'TraceDoesNotFit') return false;
      if (this.#options.onError === undefined) throw error;
      this.#options.onError(error);
      return false;
    }
    if (report.violation?.rule !== this.#violatedInvariant || this.#hasNewTimeout(report)) return false;
    this.accept(candidate, report);
    const { script, frames } = this.#bestTrace;
    const countSteps = (kind: ScriptStep['do']): number => script.filter((step) => step.do === kind).length;
    const progress = {
      runs: this.#runCount,
      operations: countSteps('operation'),
      faults: countSteps('fault'),
      frames: frames.length,
      best: this.#bestTrace,
    };
    if (this.#options.onProgress?.(progress) === false) this.#isStopped = true;
    return true;
  }

  /**
   * Lists a trace, and then variations of it with jittered timing. Removing an operation shifts the random numbers of
   * all later operations. Without jitter, a timing-sensitive violation would seem to depend on many unrelated
   * operations. An armed crash hits whatever its member does next, and without the other operations, the work that it
   * must hit may go to another member.
   */
  *#vary(trace: Trace, maxVariations: number): Generator<Trace, void> {
    yield trace;
    const affordableVariations = Math.floor(MAX_VARIATION_EVENTS / Math.max(1, this.#bestReport.events));
    yield* generateVariations(trace, Math.min(affordableVariations, maxVariations));
    if (maxVariations > 0 && this.#isExpensive) yield* retargetCrash(trace);
  }

  /**
   * Extends the trace with the operations that ran after the fault phase, so that it no longer depends on the workload.
   * The trace of a liveness violation stays unchanged, because that violation appears only while clients keep sending.
   */
  #completeTrace(): Iterable<Candidate> {
    const { trace } = this.#bestReport;
    return toFinalCandidates(this.#bestTrace.complete !== true && trace !== null ? [trace] : []);
  }

  #reduceFrames(): Iterable<Candidate> {
    return this.#reduce({
      getItems: () => this.#bestTrace.frames,
      withItems: (frames) => ({ ...this.#bestTrace, frames }),
      maxVariations: 0,
    });
  }

  #createScriptReduction(kind: ScriptStep['do']): Reduction<ScriptStep> {
    return {
      getItems: () => this.#bestTrace.script.filter((step) => step.do === kind),
      withItems: (stepsToKeep) => {
        const keptSteps = new Set(stepsToKeep);
        const script = this.#bestTrace.script.filter((step) => step.do !== kind || keptSteps.has(step));
        return { ...this.#bestTrace, script };
      },
      maxVariations: kind === 'fault' ? 0 : VARIATION_COUNTS.perRemovedGroup,
    };
  }

  #keepLastOperations(): Iterable<Candidate> {
    const { getItems, withItems } = this.#createScriptReduction('operation');
    const lastQuarter = getItems().slice(-(getItems().length >> 2));
    if (lastQuarter.length <= 1) return [];
    return toFinalCandidates(this.#vary(withItems(lastQuarter), VARIATION_COUNTS.lastQuarterOnly));
  }

  /** Tries to remove all items, and then groups of them. */
  *#reduce<Item>(reduction: Reduction<Item>): Iterable<Candidate> {
    const { length } = reduction.getItems();
    if (length === 0) return;
    yield* toFinalCandidates([reduction.withItems([])]);
    yield* this.#removeGroups(reduction, length >> 1, length);
  }

  /**
   * Tries to remove groups of items, from large groups to small ones. It starts at the end, because late items are the
   * least likely to matter.
   */
  *#removeGroups<Item>(reduction: Reduction<Item>, size: number, firstEnd: number): Iterable<Candidate> {
    if (size === 0) return;
    const items = reduction.getItems();
    for (let end = firstEnd; end > 0; end -= size) {
      const start = Math.max(0, end - size);
      const remainingPasses = [() => this.#removeGroups(reduction, size, start)];
      for (const trace of this.#vary(reduction.withItems(items.toSpliced(start, end - start)), reduction.maxVariations))
        yield { trace, remainingPasses };
    }
    yield* this.#removeGroups(reduction, size >> 1, items.length);
  }

  /** Removes members, highest ID first, along with every step and frame that refers to them. */
  *#reduceMembers(): Iterable<Candidate> {
    const removedId = this.#bestTrace.members;
    const members = removedId - 1;
    if (members < 1) return;
    const script = this.#bestTrace.script.map((step) => removeMember(step, removedId)).filter((step) => step !== null);
    const frames = this.#bestTrace.frames.filter((frame) => frame.from !== removedId && frame.to !== removedId);
    // A smaller cluster tolerates less disk damage, and a violation beyond the fault budget proves nothing.
    if (getDamagedMembers(script).size > defaultFaultBudget(members).damagedMembers) return;
    yield { trace: { ...this.#bestTrace, members, script, frames }, remainingPasses: [() => this.#reduceMembers()] };
  }

  /** Removes everything after the violation, and shortens the fault phase (`troubleUs`) to what the script needs. */
  #shortenTime(): Iterable<Candidate> {
    const { violation, script, troubleUs } = this.#bestTrace;
    const atUs = violation?.atUs ?? troubleUs;
    if (atUs < troubleUs) {
      const earlierSteps = script.filter((step) => step.atUs <= atUs);
      return toFinalCandidates([{ ...this.#bestTrace, troubleUs: atUs + 1, script: earlierSteps }]);
    }
    const lastUs = Math.max(1, ...script.map((step) => step.atUs));
    return toFinalCandidates(
      [lastUs, lastUs + ((troubleUs - lastUs) >> 2), lastUs + ((troubleUs - lastUs) >> 1)]
        .filter((shorterUs) => shorterUs < troubleUs)
        .map((shorterUs) => ({ ...this.#bestTrace, troubleUs: shorterUs })),
    );
  }

  /** Repeatedly halves the time between consecutive steps, as long as the trace still fails. */
  *#shrinkGaps(firstIndex: number): Iterable<Candidate> {
    const { script, frames, troubleUs } = this.#bestTrace;
    for (let i = firstIndex; i < script.length; i++) {
      const previousUs = script[i - 1]?.atUs ?? 0;
      const gapUs = (script[i]?.atUs ?? 0) - previousUs;
      if (gapUs < this.#minGapUs) continue;
      const shiftUs = gapUs >> 1;
      const trace = {
        ...this.#bestTrace,
        script: script.map((step, j) => (j < i ? step : { ...step, atUs: step.atUs - shiftUs })),
        frames: frames.map((frame) => shiftFrameEarlier(frame, previousUs + gapUs, shiftUs)),
        troubleUs: troubleUs - shiftUs,
      };
      yield { trace, remainingPasses: [() => this.#shrinkGaps(i)] };
    }
  }
}

/** A queue that takes items from its source only when they are read. Iteration does not remove them. */
class LookaheadQueue<Item> {
  readonly #source: Iterator<Item, void>;
  readonly #items: Item[] = [];

  constructor(source: Iterator<Item, void>) {
    this.#source = source;
  }

  shift(): void {
    this.#items.shift();
  }

  *[Symbol.iterator](): Generator<Item, void> {
    yield* this.#items;
    for (let next = this.#source.next(); next.done !== true; next = this.#source.next()) {
      this.#items.push(next.value);
      yield next.value;
    }
  }
}

/** Returns candidates whose pass ends as soon as one of them is accepted. */
function* toFinalCandidates(traces: Iterable<Trace>): Iterable<Candidate> {
  for (const trace of traces) yield { trace, remainingPasses: [] };
}

function toCandidateKey({ script, frames, members, troubleUs, complete }: Trace): string {
  return JSON.stringify([script, frames, members, troubleUs, complete]);
}

/** Returns the trace as it was actually replayed, for example without frames that were never sent. */
function toReplayedTrace(trace: Trace, { trace: replayedTrace, violation, hashes }: RunReport): Trace {
  if (replayedTrace === null) return { ...trace, violation, hashes };
  return trace.complete === true ? replayedTrace : { ...trace, frames: replayedTrace.frames, violation, hashes };
}

/** Adjusts a frame's `sinceUs` after all steps at or after `stepUs` were moved earlier by `shiftUs`. */
function shiftFrameEarlier(frame: TracedFrame, stepUs: number, shiftUs: number): TracedFrame {
  const { sinceUs = 0 } = frame;
  return { ...frame, sinceUs: sinceUs < stepUs ? Math.min(sinceUs, stepUs - shiftUs) : sinceUs - shiftUs };
}

function getDamagedMembers(script: readonly ScriptStep[]): Set<number> {
  const damagedMembers = new Set<number>();
  for (const step of script) {
    if (step.do !== 'fault' || FAULTS[step.fault.type].costs === 'nothing' || !('member' in step.fault)) continue;
    damagedMembers.add(step.fault.member);
  }
  return damagedMembers;
}

/** Returns the step for a cluster without the member `removedId`, or null if nothing of the step is left. */
function removeMember(step: ScriptStep, removedId: number): ScriptStep | null {
  if (step.do === 'operation') return step.operation.member === removedId ? null : step;
  const { fault } = step;
  if ('member' in fault) return fault.member === removedId ? null : step;
  if (fault.type !== 'partition') return step;
  const links = fault.links.filter((link) => !link.includes(removedId));
  return links.length === 0 ? null : { ...step, fault: { ...fault, links } };
}
