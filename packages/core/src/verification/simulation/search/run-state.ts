/**
 * A run's bookkeeping: its stage, its counters, and the pending operations. It is plain JSON, so that it can be saved
 * with the run. The stage `trouble` is the fault phase.
 *
 *   trouble ─ faults end ─► probing ─ writes succeed ─► answering ─ no client waits ─► settling, per property ► over
 *                             ▲                                                           │
 *                             └──────────── in some seeds, once: one more fault ──────────┘
 */
import { unreachable } from '../../../base/assert.ts';
import type { HistoryEvent } from '../../checkers/index.ts';
import type { Fault, FaultType } from '../faults/index.ts';
import type { AimedCrash } from '../faults/named-crash-points.ts';
import type { ProtocolTypes } from '../protocol.ts';
import type { Simulation } from '../simulation.ts';
import type { FrameOverride } from '../world/frame-names.ts';
import type { ResponseCounts } from './responses.ts';
import type { View } from './spec.ts';
import type { ScriptStep, Trace, TracedViolation } from './trace.ts';

/**
 * The stages of a run:
 * - `trouble` injects faults.
 * - `probing` checks that operations succeed again.
 * - `answering` drains pending operations.
 * - `settling` waits for each liveness property.
 */
export type Stage = 'trouble' | 'probing' | 'answering' | 'settling' | 'over';

export interface StageProgress {
  stage: Stage;
  /** When the stage must end, in virtual microseconds. */
  endUs: number;
  /** How long the stage may last, in microseconds. */
  limitUs: number;
  /** How many operations had succeeded at the start of the `probing` stage. */
  okBefore: number;
  /** During `settling`, the index of the `eventually` property that must hold next. */
  propertyIndex: number;
  /** During `settling`, when time is skipped next if the property has a `skipUs`. */
  nextSkipUs: number;
  /** How often that skip was put off, because a job was running. */
  skipDelayCount: number;
  /** Whether the extra fault from the scenario's `afterwards` has already been injected. */
  hadExtraFault: boolean;
}

/** Returns the next stage. `propertyCount` is the scenario's number of `eventually` properties. */
export function nextStage(
  { stage, propertyIndex }: StageProgress,
  propertyCount: number,
): { readonly stage: Stage; readonly propertyIndex: number } {
  switch (stage) {
    case 'trouble':
      return { stage: 'probing', propertyIndex: 0 };
    case 'probing':
      return { stage: 'answering', propertyIndex: 0 };
    case 'answering':
      return { stage: propertyCount === 0 ? 'over' : 'settling', propertyIndex: 0 };
    case 'settling':
      return propertyIndex + 1 < propertyCount
        ? { stage: 'settling', propertyIndex: propertyIndex + 1 }
        : { stage: 'over', propertyIndex: 0 };
    case 'over':
      return { stage: 'over', propertyIndex: 0 };
    default:
      return unreachable(stage);
  }
}

export type RunState = ReturnType<typeof createRunState>;

/** Creates a run's bookkeeping, which is saved as JSON along with the simulation. */
export function createRunState(faultPhaseUs: number) {
  return {
    /** The run's progress through its stages. */
    progress: {
      stage: 'trouble',
      propertyIndex: 0,
      okBefore: 0,
      limitUs: faultPhaseUs,
      endUs: faultPhaseUs,
      nextSkipUs: 0,
      skipDelayCount: 0,
      hadExtraFault: false,
    } as StageProgress,
    skippingSinceUs: null as number | null,
    hashes: [] as number[],
    faultTimes: [] as { atUs: number; fault: Fault }[],
    faults: {} as Partial<Record<FaultType, number>>,
    operations: { ok: 0, fail: 0, info: 0 },
    /** Number of operations in flight. */
    underway: 0,
    /** Names of the `sometimes` conditions reached so far. */
    seen: [] as string[],
    /** True while every step is being recorded in `script`. */
    isRecordingScript: true,
    script: [] as ScriptStep[],
    frames: [] as FrameOverride[],
    violation: null as TracedViolation | null,
    /** When the initial fault phase ended, or null while it lasts. */
    healedAtUs: null as number | null,
    /** Like `healedAtUs`, but updated each time that faults are healed. */
    faultsEndedAtUs: null as number | null,
    /** The latest invocation of each client. */
    invocations: [] as Invocation[],
    /** Operations that timed out since the run began, or since the latest `probing` stage. */
    timedOut: [] as TimedOutOperation[],
    /** See `RunReport.unanswered`. */
    unanswered: [] as string[],
    /** Members that left an operation unanswered and have not been sent a new operation since. */
    silentMembers: [] as number[],
  };
}

/** An always up-to-date view of a run, which predicates read. */
export class LiveView<Types extends ProtocolTypes> implements View<Types> {
  readonly simulation: Simulation<Types>;
  readonly faults: View<Types>['faults'];
  readonly operations: View<Types>['operations'];
  readonly #runState: Pick<View<Types>, 'faults' | 'operations' | 'underway'>;
  /** Caches the protocol's counts for one step. */
  #cachedCounts: { readonly steps: number; readonly counts: View<Types>['counts'] } | null = null;

  constructor(simulation: Simulation<Types>, runState: Pick<View<Types>, 'faults' | 'operations' | 'underway'>) {
    this.simulation = simulation;
    this.faults = runState.faults;
    this.operations = runState.operations;
    this.#runState = runState;
  }

  get underway(): number {
    return this.#runState.underway;
  }

  get counts(): Readonly<Record<string, number>> {
    const { steps, protocolRun } = this.simulation;
    if (this.#cachedCounts?.steps !== steps) this.#cachedCounts = { steps, counts: protocolRun.counts() };
    return this.#cachedCounts.counts;
  }
}

/** An operation that a client has invoked. */
export interface Invocation {
  /** An identifier that is stable across replays. */
  readonly name: string;
  readonly atUs: number;
  readonly member: number;
  /** The operation's name, such as `read`, as in Jepsen. */
  readonly f: string;
  /** The key that the operation accesses, or an empty string. */
  readonly key: string;
}

/** An operation that timed out at its client. `request` is the ID of the request that had no response. */
export interface TimedOutOperation extends Invocation {
  readonly request: number;
}

/**
 * Returns an operation that began at `sinceUs` or later and still has no response, or null. Also returns null if no
 * response is required. That is the case if a member is down or has lost data, or if the protocol does not set
 * `answersAll`.
 */
export function findUnanswered<Types extends ProtocolTypes>(
  simulation: Simulation<Types>,
  timedOutOperations: readonly TimedOutOperation[],
  sinceUs: number,
): TimedOutOperation | null {
  if (simulation.protocol.answersAll !== true || simulation.damagedMembers.size > 0) return null;
  const operation = timedOutOperations.find(({ atUs, request }) => atUs >= sinceUs && simulation.isPending(request));
  return operation !== undefined && simulation.ids.every((id) => simulation.member(id).alive) ? operation : null;
}

/** Returns the members that have not responded to one of these timed-out operations, possibly because of a fault. */
export function findSilentMembers<Types extends ProtocolTypes>(
  simulation: Simulation<Types>,
  timedOutOperations: readonly TimedOutOperation[],
): number[] {
  if (simulation.protocol.answersAll !== true) return [];
  return [
    ...new Set(timedOutOperations.filter(({ request }) => simulation.isPending(request)).map(({ member }) => member)),
  ];
}

/** Returns the error message for a member that never responded. */
export function describeMissingResponse({ member, f, key }: Invocation): string {
  const operation = key === '' ? f : `${f} ${key}`;
  const advice = 'Answer every operation, even if another member does the work';
  return `member ${member} never answered the operation "${operation}". ${advice}`;
}

/** The result of one run. */
export interface RunReport {
  /** The HTTP responses that clients received. Only for Node programs. */
  readonly responses?: ResponseCounts;
  /**
   * Opaque names of the operations that timed out or have an unknown outcome. Shrinking uses them to avoid introducing
   * new timeouts. The field is absent if the protocol need not answer every operation. New timeouts are harmless there,
   * because the checks of such a protocol must handle unknown outcomes anyway.
   */
  readonly unanswered?: readonly string[];
  readonly seed: number;
  readonly members: number;
  /** Names of the fault sources enabled for this seed. */
  readonly sources: readonly string[];
  /** Names of the fault sources that injected at least one fault. */
  readonly struck?: readonly string[];
  readonly hash: string;
  readonly hashes: readonly number[];
  /** Number of events; see `Simulation.events`. */
  readonly events: number;
  readonly simulatedUs: number;
  readonly counts: Readonly<Record<string, number>>;
  readonly faults: Readonly<Partial<Record<FaultType, number>>>;
  /** Number of operations by outcome. As in Jepsen, `info` means that the outcome is unknown. */
  readonly operations: Readonly<Record<'ok' | 'fail' | 'info', number>>;
  readonly frames: {
    readonly sent: number;
    readonly lost: number;
    readonly duplicated: number;
    readonly damaged: number;
  };
  /** Number of members that stopped legitimately, for example after a disk error. */
  readonly stopped: number;
  /** Names of the `sometimes` conditions (coverage goals) that this run reached. */
  readonly seen: readonly string[];
  readonly violation: TracedViolation | null;
  /**
   * Why the run could not be simulated to its end. Its `violation` is then no fault of the program, and a campaign
   * drops it.
   */
  readonly skipReason?: string;
  /** Why a check could not decide, or null. */
  readonly unknown: string | null;
  readonly history: readonly HistoryEvent[];
  /** All faults with their times, including the repairs at the end. */
  readonly faultTimes: readonly { readonly atUs: number; readonly fault: Fault }[];
  /** The crashes at named points. Absent if there were none. */
  readonly aimedCrashes?: readonly AimedCrash[];
  /** When the faults ended, or null if a violation came first. */
  readonly healedAtUs: number | null;
  /**
   * The run as a trace, if it was recorded or replayed. The trace of a replay also covers the time after the fault
   * phase.
   */
  readonly trace: Trace | null;
  /**
   * Describes each frame, fault and operation of the trace that did not happen in the replay, for example because a
   * message type was renamed. Filled only if the replay had no violation. Unless this list is empty, the replay does
   * not prove that a bug is fixed.
   */
  readonly unplayed: readonly string[];
}
