/** Runs a fault script under load. Faults are injected into real members and into the workload's processes. */
import type { HistoryEvent } from '@polder/core/checkers';
import { CommandError, ExitCode } from '../exit-code.ts';
import { pluralize } from '../format-count.ts';
import { formatDuration } from '../simulate/duration.ts';
import { ProgressLine } from '../simulate/progress-line.ts';
import type { Terminal } from '../terminal.ts';
import { ChaosCluster } from './chaos-cluster.ts';
import type { ChaosMember } from './chaos-member.ts';
import {
  type AnyFault,
  countFaults,
  describeAnyFault,
  type FaultScript,
  isRepairStep,
  type TimedFault,
} from './fault-script.ts';
import { pollUntil, runScript, type Step } from './script.ts';
import { Timeline } from './timeline.ts';
import type { WorkloadEvent } from './workload/workload.ts';

/** Generous, to allow for a busy machine. */
const START_TIMEOUT_MS = 120_000;
const RECOVERY_TIMEOUT_MS = 180_000;
/** After healing all faults, the run waits until this many operations succeed or `SUCCESS_TIMEOUT_MS` has passed. */
const RECOVERY_SUCCESSES = 50;
const SUCCESS_TIMEOUT_MS = 30_000;
const REPAIR_TIMEOUT_MS = 60_000;
/** If a script has more faults than this, the run shows a progress line instead of printing each fault. */
const MAX_PRINTED_FAULTS = 60;

/** The context that a run passes to its load generator. */
export interface LoadContext {
  /** The directory of the members' data. It is kept after a violation. */
  readonly directory: string;
  readonly signal: AbortSignal;
  /** The load generator appends a message for each violation. */
  readonly failures: string[];
  readonly log: (text: string) => void;
  /** Called by the load generator when one of its processes has exited unexpectedly. */
  readonly onStopped: (name: string, lastLines: string) => void;
}

/**
 * The clients of a run. The run calls `start`, injects and heals the faults, and then calls `drain`, `check`, `stop`
 * and `result`.
 */
export interface LoadGenerator {
  /** Number of operations that have succeeded. */
  readonly successCount: number;
  start(cluster: ChaosCluster): Promise<void>;
  onJoining?(member: ChaosMember): void;
  /** Applies a fault to the clients, if it affects them. Returns the reason if the fault must be skipped, or null. */
  apply?(fault: AnyFault): Promise<string | null>;
  /** Called with false before each fault, and with true when the cluster has recovered from a full `heal`. */
  setFaultFree?(isFaultFree: boolean): void;
  /** Lets the clients finish, because members cannot be compared while writes continue. */
  drain(): Promise<void>;
  /** Checks the final state. Not called if the run was interrupted or the members did not converge. */
  check(cluster: ChaosCluster): Promise<void>;
  stop(): Promise<void>;
  result(): LoadResult;
}

export type LoadResult =
  | {
      readonly history: readonly HistoryEvent[];
      /** Number of revisions that every member's watch received. */
      readonly watchedRevisionCount: number;
    }
  | {
      readonly workload: {
        readonly name: string;
        readonly summary: readonly string[];
        /** Whether the workload did enough work for the run to be conclusive. */
        readonly isConclusive: boolean;
        readonly events: readonly WorkloadEvent[];
      };
    };

export type ChaosRecord = LoadResult & {
  readonly injectedFaults: readonly TimedFault[];
  /** Number of the script's steps that the run reached. */
  readonly stepsRun: number;
  /** An event log, as text. */
  readonly timeline: string;
  /** How many faults were skipped, by type and reason. */
  readonly leftOut: Readonly<Record<string, number>>;
  /** Violations found outside the operation history, such as unexpected exits. */
  readonly failures: readonly string[];
  readonly interrupted: boolean;
};

export interface RunOptions {
  readonly script: FaultScript;
  /** The factor by which the script's delays are stretched. */
  readonly slowdown: number;
  /** Fault injection stops after this time, even in mid-script. Default: at the end of the script. */
  readonly forMs?: number | undefined;
  /** The directory for the members' data. */
  readonly directory: string;
  readonly createLoad: (context: LoadContext) => LoadGenerator;
}

export class ChaosRun {
  readonly #options: RunOptions;
  readonly #terminal: Terminal;
  readonly #signal: AbortSignal;
  readonly #load: LoadGenerator;
  readonly #timeline = new Timeline();
  readonly #injectedFaults: TimedFault[] = [];
  readonly #skipCounts: Record<string, number> = {};
  /** Violations by members and processes, such as unexpected exits. */
  readonly #failures: string[] = [];
  #stepsRun = 0;
  #startedMs = 0;

  constructor(options: RunOptions, terminal: Terminal, signal: AbortSignal) {
    this.#options = options;
    this.#terminal = terminal;
    this.#signal = signal;
    this.#load = options.createLoad({
      directory: options.directory,
      signal,
      failures: this.#failures,
      log: (text) => this.#log(text),
      onStopped: (name, lastLines) => this.#onStopped(name, lastLines, null),
    });
  }

  async run(): Promise<ChaosRecord> {
    const { directory, script, slowdown } = this.#options;
    const load = this.#load;
    const cluster = await ChaosCluster.start(directory, script.members, slowdown, {
      onJoining: (member) => load.onJoining?.(member),
      onStarted: (member) => this.#timeline.recordMemberEvent(member, 'serves'),
      onElected: (member, term) => this.#timeline.recordMemberEvent(member, `leads term ${term}`),
      onStopped: (member, lastLines, expectedCause) => this.#onStopped(member, lastLines, expectedCause),
    });
    const stopController = new AbortController();
    try {
      await this.#waitUntilReady(cluster);
      await load.start(cluster);
      this.#startedMs = performance.now();
      this.#timeline.start();
      this.#timeline.monitorOutages(() => load.successCount, stopController.signal);
      await this.#injectAll(cluster);
      if (await this.#recover(cluster)) await load.check(cluster);
    } finally {
      stopController.abort();
      await load.stop();
      this.#terminal.progress('Stopping the members.');
      await cluster.stop();
    }
    return {
      ...load.result(),
      injectedFaults: this.#injectedFaults,
      stepsRun: this.#stepsRun,
      timeline: this.#timeline.format(),
      leftOut: this.#skipCounts,
      failures: this.#failures,
      interrupted: this.#signal.aborted,
    };
  }

  async #waitUntilReady(cluster: ChaosCluster): Promise<void> {
    const problem = await cluster.waitForConvergence(START_TIMEOUT_MS, this.#signal);
    if (problem === null) return;
    const reason = this.#signal.aborted
      ? 'Interrupted'
      : `The members did not start within ${START_TIMEOUT_MS / 1_000} s`;
    const logs = this.#failures.length === 0 ? '' : `\n${this.#failures.join('\n')}`;
    throw new CommandError(ExitCode.unknown, `${reason}: ${problem}. Nothing was tested.${logs}`);
  }

  async #injectAll(cluster: ChaosCluster): Promise<void> {
    const { script, slowdown, forMs } = this.#options;
    const { faults } = script;
    const steps = faults.map(
      ({ atUs, fault }, i): Step<AnyFault> => ({
        description: describeAnyFault(fault),
        delayMs: ((atUs - (faults[i - 1]?.atUs ?? 0)) * slowdown) / 1_000,
        getFaults: () => [fault],
        ...(fault.type === 'heal' && fault.all === true ? { verify: () => this.#waitForRecovery(cluster) } : {}),
      }),
    );
    const progressLine = new ProgressLine(this.#terminal, () => this.#formatProgress());
    const apply = async (fault: AnyFault, description: string): Promise<void> => {
      const text = await this.#inject(cluster, fault, description);
      if (faults.length <= MAX_PRINTED_FAULTS) progressLine.print(text);
    };
    try {
      this.#stepsRun = await runScript(steps, { apply, forMs, signal: this.#signal });
    } finally {
      progressLine.end();
    }
  }

  async #inject(cluster: ChaosCluster, fault: AnyFault, text: string): Promise<string> {
    const atUs = Math.round((performance.now() - this.#startedMs) * 1_000);
    const member = 'member' in fault ? cluster.members.find(({ entry }) => entry.id === fault.member) : undefined;
    this.#timeline.recordFault(text, 'process' in fault ? `p${fault.process}` : member?.entry.name);
    if (!isRepairStep(fault)) this.#load.setFaultFree?.(false);
    const skipReason =
      ('process' in fault ? null : await cluster.apply(fault)) ?? (await this.#load.apply?.(fault)) ?? null;
    if (skipReason === null || isRepairStep(fault)) {
      this.#injectedFaults.push({ atUs, fault });
      return `${this.#timeline.elapsedText}: ${text}`;
    }
    const skipKey = `${fault.type} (${skipReason})`;
    this.#skipCounts[skipKey] = (this.#skipCounts[skipKey] ?? 0) + 1;
    return `${this.#timeline.elapsedText}: skipped: ${text} (${skipReason})`;
  }

  /**
   * Waits until a damaged member has repaired itself and operations succeed again. Without this, a slow machine would
   * spend the whole run in elections. A script may leave members down, so a timeout here is not a violation.
   */
  async #waitForRecovery(cluster: ChaosCluster): Promise<void> {
    await cluster.waitForRepair(REPAIR_TIMEOUT_MS, this.#signal);
    const target = this.#load.successCount + RECOVERY_SUCCESSES;
    await pollUntil(() => this.#load.successCount >= target, { limitMs: SUCCESS_TIMEOUT_MS, signal: this.#signal });
    this.#load.setFaultFree?.(true);
  }

  #formatProgress(): string {
    const { script, forMs } = this.#options;
    const faultCount = countFaults({ faults: this.#injectedFaults });
    const operations = pluralize(this.#load.successCount, 'operation');
    const { elapsedText } = this.#timeline;
    if (forMs !== undefined)
      return `${elapsedText} of ${formatDuration(forMs)}: ${pluralize(faultCount, 'fault')}, ${operations} done`;
    return `${elapsedText}: ${faultCount} of ${pluralize(countFaults(script), 'fault')}, ${operations} done`;
  }

  #log(text: string): void {
    this.#terminal.progress(`${this.#timeline.elapsedText}: ${text}`);
  }

  /** Heals all faults and stops the load. Returns whether the members have converged. */
  async #recover(cluster: ChaosCluster): Promise<boolean> {
    if (this.#signal.aborted) return false;
    this.#log('all faults end; waiting until the clients have finished and the members have converged');
    this.#timeline.recordFault('all faults end');
    await cluster.repair();
    await this.#load.drain();
    const problem =
      (await cluster.waitForRepair(RECOVERY_TIMEOUT_MS, this.#signal)) ??
      (await cluster.waitForConvergence(RECOVERY_TIMEOUT_MS, this.#signal));
    if (problem === null) return !this.#signal.aborted;
    if (!this.#signal.aborted)
      this.#failures.push(
        `${RECOVERY_TIMEOUT_MS / 1_000} s after the last fault, the members have not converged: ${problem}`,
      );
    return false;
  }

  #onStopped(member: string, lastLines: string, expectedCause: string | null): void {
    this.#timeline.recordMemberEvent(
      member,
      `exits${expectedCause === null ? ' unexpectedly' : `, as expected: ${expectedCause}`}`,
    );
    if (expectedCause !== null || this.#signal.aborted) return;
    const text = `${member} exited unexpectedly.`;
    // The member is restarted and may exit for the same reason each time, so it is reported only once.
    if (this.#failures.some((failure) => failure.startsWith(text))) return;
    this.#failures.push(`${text} Its log ends with:\n${lastLines}`);
  }
}
