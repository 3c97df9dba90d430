/**
 * Shrinks a failing trace by delta debugging (Zeller and Hildebrandt, 2002): first frames, faults and operations, then
 * members and time. Each candidate is replayed, and kept if it violates the same invariant.
 */
import { PolderError } from '../../../base/error.ts';
import { budgetFor, FAULTS } from '../faults/index.ts';
import type { RunReport } from './run-state.ts';
import { generateVariations, type ScriptStep, type Trace, type TracedFrame } from './trace.ts';

/**
 * Number of timing variations to try per candidate. `perRemovedGroup` applies to a candidate without one group of
 * operations, and `lastQuarterOnly` to the candidate that keeps only the last quarter of the operations.
 */
const VARIATIONS = { group: 8, allButLastQuarter: 30 } as const;
/** The maximum number of events over all variations of one candidate, so that only short runs get many variations. */
const MAX_VARIATION_EVENTS = 1_000;

/** Options of `Scenario.shrink`. */
export interface ShrinkOptions {
  /** Maximum number of candidates to try. Default: 2,000. */
  readonly maxRuns?: number;
  /** Called after each candidate that still fails. Return `false` to stop. */
  readonly onProgress?: (progress: ShrinkProgress) => boolean | undefined;
  /** Called before each candidate. Return `true` to stop, for example when time is up. */
  readonly isOver?: () => boolean;
  /** Called with the error of a candidate that cannot be run, which is then skipped. Default: the error is thrown. */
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
  /**
   * Whether nothing more can be removed. If false, the limit of runs was reached or the caller stopped the search.
   */
  readonly minimal: boolean;
}

/**
 * A generator that yields traces to replay, the original first, and is resumed with each report. The caller thus
 * decides how to replay them, for example asynchronously or in several threads. If a replay throws, pass the error to
 * the generator's `throw`: a trace that does not fit the scenario is skipped, and any other error is rethrown.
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
  readonly #rule: string | undefined;
  readonly #unanswered: ReadonlySet<string>;
  #best: Trace;
  #report: RunReport;
  #runs = 0;
  #stopped = false;

  constructor(trace: Trace, report: RunReport, options: ShrinkOptions) {
    this.#options = options;
    this.#rule = report.violation?.rule;
    this.#unanswered = new Set(report.unanswered);
    this.#report = report;
    this.#best = toPlayedTrace(trace, report);
  }

  *shrink(): ShrinkSearch<ShrinkResult> {
    yield* this.#completeTrace();
    yield* this.#shortenTime();
    let previousSize: string;
    do {
      previousSize = sizeSignature(this.#best);
      yield* this.#reduceFrames();
      yield* this.#reduceScript('fault');
      yield* this.#reduceScript('operation');
      yield* this.#reduceMembers();
      yield* this.#shortenTime();
      yield* this.#closeGaps();
    } while (sizeSignature(this.#best) !== previousSize && !this.#isExhausted);
    return { trace: this.#best, report: this.#report, runs: this.#runs, minimal: !this.#isExhausted };
  }

  get #isExhausted(): boolean {
    return this.#stopped || this.#runs >= (this.#options.maxRuns ?? 2_000);
  }

  /**
   * Whether an operation that got a response in the original run now times out or has an unknown outcome. Such a
   * candidate is rejected, because a check that mishandles unknown outcomes would fail on it for a different reason
   * than the original bug.
   */
  #hasNewTimeout({ unanswered = [] }: RunReport): boolean {
    return unanswered.some((name) => !this.#unanswered.has(name));
  }

  /** Runs a candidate. If it violates the same invariant, it becomes the best trace so far. */
  *#try(candidate: Trace): ShrinkSearch<boolean> {
    this.#stopped ||= this.#options.isOver?.() === true;
    if (this.#isExhausted) return false;
    this.#runs++;
    let report: RunReport;
    try {
      report = yield candidate;
    } catch (error) {
      if (error instanceof PolderError && error.code === 'TraceDoesNotFit') return false;
      if (this.#options.onError === undefined) throw error;
      this.#options.onError(error);
      return false;
    }
    if (report.violation?.rule !== this.#rule || this.#hasNewTimeout(report)) return false;
    this.#best = toPlayedTrace(candidate, report);
    this.#report = report;
    const { script, frames } = this.#best;
    const count = (kind: ScriptStep['do']): number => script.filter((step) => step.do === kind).length;
    const progress = {
      runs: this.#runs,
      operations: count('operation'),
      faults: count('fault'),
      frames: frames.length,
      best: this.#best,
    };
    if (this.#options.onProgress?.(progress) === false) this.#stopped = true;
    return true;
  }

  /**
   * Tries a candidate, and then variations of it with jittered timing. Removing an operation shifts the random numbers
   * of all later operations, so without jitter, many unrelated operations would seem necessary for a timing-sensitive
   * violation.
   */
  *#tryWithJitter(candidate: Trace, variationsMax: number): ShrinkSearch<boolean> {
    if (yield* this.#try(candidate)) return true;
    const affordableVariations = Math.floor(MAX_VARIATION_EVENTS / Math.max(1, this.#report.events));
    for (const variation of generateVariations(candidate, Math.min(affordableVariations, variationsMax))) {
      if (yield* this.#try(variation)) return true;
    }
    return false;
  }

  /**
   * Adds the operations after the fault phase to the trace, so that it no longer depends on the workload. The trace of
   * a liveness violation stays unchanged, because that violation appears only while clients keep sending.
   */
  *#completeTrace(): ShrinkSearch<void> {
    const { trace } = this.#report;
    if (this.#best.complete !== true && trace !== null) yield* this.#try(trace);
  }

  *#reduceFrames(): ShrinkSearch<void> {
    yield* this.#reduce(
      () => this.#best.frames,
      (frames: readonly TracedFrame[]) => ({ ...this.#best, frames }),
    );
  }

  *#reduceScript(kind: ScriptStep['do']): ShrinkSearch<void> {
    const steps = (): ScriptStep[] => this.#best.script.filter((step) => step.do === kind);
    const withSteps = (kept: readonly ScriptStep[]): Trace => {
      const keptSteps = new Set(kept);
      return { ...this.#best, script: this.#best.script.filter((step) => step.do !== kind || keptSteps.has(step)) };
    };
    if (kind === 'fault') return yield* this.#reduce(steps, withSteps);
    const lastQuarter = steps().slice(-(steps().length >> 2));
    if (lastQuarter.length > 1) yield* this.#tryWithJitter(withSteps(lastQuarter), VARIATIONS.allButLastQuarter);
    yield* this.#reduce(steps, withSteps, VARIATIONS.group);
  }

  /**
   * Tries to remove groups of items, from large groups to small ones. It starts at the end, because late items are the
   * least likely to matter.
   */
  *#reduce<Item>(
    items: () => readonly Item[],
    withItems: (items: readonly Item[]) => Trace,
    variationsMax = 0,
  ): ShrinkSearch<void> {
    if (items().length === 0 || (yield* this.#try(withItems([])))) return;
    for (let size = items().length >> 1; size >= 1; size = size >> 1) {
      for (let end = items().length; end > 0 && !this.#isExhausted; end -= size) {
        const currentItems = items();
        const start = Math.max(0, end - size);
        yield* this.#tryWithJitter(
          withItems([...currentItems.slice(0, start), ...currentItems.slice(end)]),
          variationsMax,
        );
      }
    }
  }

  /** Removes members from the highest ID down, with every step and frame that names them. */
  *#reduceMembers(): ShrinkSearch<void> {
    while (this.#best.members > 1) {
      const removed = this.#best.members;
      const members = removed - 1;
      const script = this.#best.script.map((step) => removeMember(step, removed)).filter((step) => step !== null);
      const frames = this.#best.frames.filter((frame) => frame.from !== removed && frame.to !== removed);
      // A smaller cluster tolerates less disk damage, and a violation beyond the fault budget proves nothing.
      if (getDamagedMembers(script).size > budgetFor(members).damagedMembers) return;
      if (!(yield* this.#try({ ...this.#best, members, script, frames }))) return;
    }
  }

  /** Removes everything after the violation, and shortens the fault phase to what the script needs. */
  *#shortenTime(): ShrinkSearch<void> {
    const { violation, script, troubleUs } = this.#best;
    const atUs = violation?.atUs ?? troubleUs;
    if (atUs < troubleUs) {
      yield* this.#try({ ...this.#best, troubleUs: atUs + 1, script: script.filter((step) => step.atUs <= atUs) });
      return;
    }
    const lastUs = Math.max(1, ...script.map((step) => step.atUs));
    for (const shorterUs of [lastUs, lastUs + ((troubleUs - lastUs) >> 2), lastUs + ((troubleUs - lastUs) >> 1)]) {
      if (shorterUs < this.#best.troubleUs && (yield* this.#try({ ...this.#best, troubleUs: shorterUs }))) return;
    }
  }

  /** Repeatedly halves the time between consecutive steps, as long as the trace still fails. */
  *#closeGaps(): ShrinkSearch<void> {
    for (let i = 0; i < this.#best.script.length && !this.#isExhausted; i++) {
      for (;;) {
        const { script, troubleUs } = this.#best;
        const previousUs = script[i - 1]?.atUs ?? 0;
        const gapUs = (script[i]?.atUs ?? 0) - previousUs;
        if (gapUs < 2_000) break;
        const shiftUs = gapUs >> 1;
        const shiftedScript = script.map((step, j) => (j < i ? step : { ...step, atUs: step.atUs - shiftUs }));
        const frames = this.#best.frames.map((frame) => shiftFrameEarlier(frame, previousUs + gapUs, shiftUs));
        if (!(yield* this.#try({ ...this.#best, script: shiftedScript, frames, troubleUs: troubleUs - shiftUs })))
          break;
      }
    }
  }
}

/** Returns the trace as it was actually played, for example without frames that were never sent. */
function toPlayedTrace(trace: Trace, { trace: played, violation, hashes }: RunReport): Trace {
  if (played === null) return { ...trace, violation, hashes };
  return trace.complete === true ? played : { ...trace, frames: played.frames, violation, hashes };
}

/** Adjusts a frame's `sinceUs` after all steps at or after `stepUs` were moved earlier by `shiftUs`. */
function shiftFrameEarlier(frame: TracedFrame, stepUs: number, shiftUs: number): TracedFrame {
  const { sinceUs = 0 } = frame;
  return { ...frame, sinceUs: sinceUs < stepUs ? Math.min(sinceUs, stepUs - shiftUs) : sinceUs - shiftUs };
}

function getDamagedMembers(script: readonly ScriptStep[]): Set<number> {
  const damaged = new Set<number>();
  for (const step of script) {
    if (step.do !== 'fault' || FAULTS[step.fault.type].costs === 'nothing' || !('member' in step.fault)) continue;
    damaged.add(step.fault.member);
  }
  return damaged;
}

function sizeSignature({ script, frames, members, troubleUs }: Trace): string {
  return [script.length, frames.length, members, troubleUs].join(' ');
}

/** Returns the step for a cluster without the member `removedId`, or null if nothing of the step is left. */
function removeMember(step: ScriptStep, removed: number): ScriptStep | null {
  if (step.do === 'operation') return step.operation.member === removed ? null : step;
  const { fault } = step;
  if ('member' in fault) return fault.member === removed ? null : step;
  if (fault.type !== 'partition') return step;
  const links = fault.links.filter((link) => !link.includes(removed));
  return links.length === 0 ? null : { ...step, fault: { ...fault, links } };
}
