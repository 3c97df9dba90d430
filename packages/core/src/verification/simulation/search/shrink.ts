/**
 * Shrinks a failing trace by delta debugging (Zeller and Hildebrandt, 2002). It removes frame overrides (the recorded
 * network faults of single frames), faults, operations and members, and then shortens the run. Each candidate is
 * replayed, and kept if it violates the same invariant as the original.
 */
import { PolderError } from '../../../base/error.ts';
import { defaultFaultBudget, FAULTS } from '../faults/index.ts';
import type { RunReport } from './run-state.ts';
import { generateVariations, type ScriptStep, type Trace, type TracedFrame } from './trace.ts';

/**
 * Number of timing variations to try per candidate:
 * - `perRemovedGroup`: after removing one group of operations
 * - `lastQuarterOnly`: after removing all but the last quarter of the operations
 */
const VARIATION_COUNTS = { perRemovedGroup: 8, lastQuarterOnly: 30 } as const;
/** The event budget for all variations of one candidate. As a result, only short runs get many variations. */
const MAX_VARIATION_EVENTS = 1_000;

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
 * A generator that yields traces to replay, starting with the original. The caller replays each trace however it likes
 * (asynchronously, or in another thread), and resumes the generator with the report. If a replay throws, pass the error
 * to the generator's `throw()`. `TraceDoesNotFit` skips the trace; any other error is rethrown.
 */
type ShrinkSearch<Result> = Generator<Trace, Result, RunReport>;

/** Searches for a smaller trace. Throws `NothingToShrink` if the trace no longer fails with the current code. */
export function* createShrinkSearch(trace: Trace, options: ShrinkOptions = {}): ShrinkSearch<ShrinkResult> {
  const report = yield trace;
  if (report.violation === null) {
    throw new PolderError(
      'NothingToShrink',
      'the trace no longer violates an invariant: the code has changed since it was recorded',
    );
  }
  return yield* new Shrinker(trace, report, options).shrink();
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

class Shrinker {
  readonly #options: ShrinkOptions;
  readonly #violatedInvariant: string | undefined;
  readonly #originalTimeouts: ReadonlySet<string>;
  #bestTrace: Trace;
  #bestReport: RunReport;
  #runCount = 0;
  #isStopped = false;

  constructor(trace: Trace, report: RunReport, options: ShrinkOptions) {
    this.#options = options;
    this.#violatedInvariant = report.violation?.rule;
    this.#originalTimeouts = new Set(report.unanswered);
    this.#bestReport = report;
    this.#bestTrace = toReplayedTrace(trace, report);
  }

  *shrink(): ShrinkSearch<ShrinkResult> {
    yield* this.#completeTrace();
    yield* this.#shortenTime();
    let previousSize: string;
    do {
      previousSize = sizeSignature(this.#bestTrace);
      yield* this.#reduceFrames();
      yield* this.#reduceScript('fault');
      yield* this.#reduceScript('operation');
      yield* this.#reduceMembers();
      yield* this.#shortenTime();
      yield* this.#shrinkGaps();
    } while (sizeSignature(this.#bestTrace) !== previousSize && !this.#shouldStop);
    return { trace: this.#bestTrace, report: this.#bestReport, runs: this.#runCount, minimal: !this.#shouldStop };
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
    this.#isStopped ||= this.#options.isOver?.() === true;
    if (this.#shouldStop) return false;
    this.#runCount++;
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
    this.#bestTrace = toReplayedTrace(candidate, report);
    this.#bestReport = report;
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
   * Tries a candidate, and then variations of it with jittered timing. Removing an operation shifts the random numbers
   * of all later operations. Without jitter, a timing-sensitive violation would seem to depend on many unrelated
   * operations.
   */
  *#tryWithJitter(candidate: Trace, maxVariations: number): ShrinkSearch<boolean> {
    if (yield* this.#tryCandidate(candidate)) return true;
    const affordableVariations = Math.floor(MAX_VARIATION_EVENTS / Math.max(1, this.#bestReport.events));
    for (const variation of generateVariations(candidate, Math.min(affordableVariations, maxVariations))) {
      if (yield* this.#tryCandidate(variation)) return true;
    }
    return false;
  }

  /**
   * Extends the trace with the operations that ran after the fault phase, so that it no longer depends on the workload.
   * The trace of a liveness violation stays unchanged, because that violation appears only while clients keep sending.
   */
  *#completeTrace(): ShrinkSearch<void> {
    const { trace } = this.#bestReport;
    if (this.#bestTrace.complete !== true && trace !== null) yield* this.#tryCandidate(trace);
  }

  *#reduceFrames(): ShrinkSearch<void> {
    yield* this.#reduce(
      () => this.#bestTrace.frames,
      (frames: readonly TracedFrame[]) => ({ ...this.#bestTrace, frames }),
    );
  }

  *#reduceScript(kind: ScriptStep['do']): ShrinkSearch<void> {
    const getSteps = (): ScriptStep[] => this.#bestTrace.script.filter((step) => step.do === kind);
    const withSteps = (stepsToKeep: readonly ScriptStep[]): Trace => {
      const keptSteps = new Set(stepsToKeep);
      return {
        ...this.#bestTrace,
        script: this.#bestTrace.script.filter((step) => step.do !== kind || keptSteps.has(step)),
      };
    };
    if (kind === 'fault') return yield* this.#reduce(getSteps, withSteps);
    const lastQuarter = getSteps().slice(-(getSteps().length >> 2));
    if (lastQuarter.length > 1) yield* this.#tryWithJitter(withSteps(lastQuarter), VARIATION_COUNTS.lastQuarterOnly);
    yield* this.#reduce(getSteps, withSteps, VARIATION_COUNTS.perRemovedGroup);
  }

  /**
   * Tries to remove groups of items, from large groups to small ones. It starts at the end, because late items are the
   * least likely to matter.
   */
  *#reduce<Item>(
    getItems: () => readonly Item[],
    withItems: (items: readonly Item[]) => Trace,
    maxVariations = 0,
  ): ShrinkSearch<void> {
    if (getItems().length === 0 || (yield* this.#tryCandidate(withItems([])))) return;
    for (let size = getItems().length >> 1; size >= 1; size = size >> 1) {
      for (let end = getItems().length; end > 0 && !this.#shouldStop; end -= size) {
        const currentItems = getItems();
        const start = Math.max(0, end - size);
        yield* this.#tryWithJitter(
          withItems([...currentItems.slice(0, start), ...currentItems.slice(end)]),
          maxVariations,
        );
      }
    }
  }

  /** Removes members, highest ID first, along with every step and frame that refers to them. */
  *#reduceMembers(): ShrinkSearch<void> {
    while (this.#bestTrace.members > 1) {
      const removedId = this.#bestTrace.members;
      const members = removedId - 1;
      const script = this.#bestTrace.script
        .map((step) => removeMember(step, removedId))
        .filter((step) => step !== null);
      const frames = this.#bestTrace.frames.filter((frame) => frame.from !== removedId && frame.to !== removedId);
      // A smaller cluster tolerates less disk damage, and a violation beyond the fault budget proves nothing.
      if (getDamagedMembers(script).size > defaultFaultBudget(members).damagedMembers) return;
      if (!(yield* this.#tryCandidate({ ...this.#bestTrace, members, script, frames }))) return;
    }
  }

  /** Removes everything after the violation, and shortens the fault phase (`troubleUs`) to what the script needs. */
  *#shortenTime(): ShrinkSearch<void> {
    const { violation, script, troubleUs } = this.#bestTrace;
    const atUs = violation?.atUs ?? troubleUs;
    if (atUs < troubleUs) {
      yield* this.#tryCandidate({
        ...this.#bestTrace,
        troubleUs: atUs + 1,
        script: script.filter((step) => step.atUs <= atUs),
      });
      return;
    }
    const lastUs = Math.max(1, ...script.map((step) => step.atUs));
    for (const shorterUs of [lastUs, lastUs + ((troubleUs - lastUs) >> 2), lastUs + ((troubleUs - lastUs) >> 1)]) {
      if (
        shorterUs < this.#bestTrace.troubleUs &&
        (yield* this.#tryCandidate({ ...this.#bestTrace, troubleUs: shorterUs }))
      )
        return;
    }
  }

  /** Repeatedly halves the time between consecutive steps, as long as the trace still fails. */
  *#shrinkGaps(): ShrinkSearch<void> {
    for (let i = 0; i < this.#bestTrace.script.length && !this.#shouldStop; i++) {
      for (;;) {
        const { script, troubleUs } = this.#bestTrace;
        const previousUs = script[i - 1]?.atUs ?? 0;
        const gapUs = (script[i]?.atUs ?? 0) - previousUs;
        if (gapUs < 2_000) break;
        const shiftUs = gapUs >> 1;
        const shiftedScript = script.map((step, j) => (j < i ? step : { ...step, atUs: step.atUs - shiftUs }));
        const frames = this.#bestTrace.frames.map((frame) => shiftFrameEarlier(frame, previousUs + gapUs, shiftUs));
        if (
          !(yield* this.#tryCandidate({
            ...this.#bestTrace,
            script: shiftedScript,
            frames,
            troubleUs: troubleUs - shiftUs,
          }))
        )
          break;
      }
    }
  }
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

function sizeSignature({ script, frames, members, troubleUs }: Trace): string {
  return [script.length, frames.length, members, troubleUs].join(' ');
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
