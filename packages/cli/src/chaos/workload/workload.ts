/** The interface of a user's workload, and how `polder chaos --workload` loads it. */
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { CommandError, ExitCode, messageOf } from '../../exit-code.ts';

/**
 * The default export of a workload's module. Both the `polder chaos` process and each workload process import the
 * module.
 */
export interface Workload {
  /** Number of processes. Default: 3. */
  readonly processes?: number;
  /**
   * Runs in each workload process, and again whenever a killed process is restarted. It must not return before the
   * `ending` signal is aborted.
   */
  run(process: WorkloadProcess): Promise<void>;
  /** Runs in the `polder chaos` process, after the workload processes have exited and while the cluster is still up. */
  check(run: CompletedRun): Promise<WorkloadVerdict> | WorkloadVerdict;
}

export interface WorkloadProcess {
  /** A name that is unique to this incarnation, such as `p2.5` for the fifth start of process 2. */
  readonly name: string;
  /** Addresses of the members. They point to proxies, so that faults can cut the connections. */
  readonly endpoints: readonly string[];
  /** Aborted when all faults have ended. The process then finishes its work and returns from `run`. */
  readonly ending: AbortSignal;
  /**
   * Writes an event synchronously, so a kill cannot lose it. As in Jepsen, `f` is the name of the operation. Events of
   * type `ok` count as successful operations.
   */
  readonly record: (type: WorkloadEvent['type'], f: string, value: unknown) => void;
  /** Returns the time in milliseconds. All processes share this clock, and clock faults do not affect it. */
  readonly nowMs: () => number;
}

export interface WorkloadEvent {
  /** The `name` of the process. */
  readonly process: string;
  /** As in Jepsen, `invoke` starts an operation, and the other types end it. `info` means an unknown outcome. */
  readonly type: 'invoke' | 'ok' | 'fail' | 'info';
  /** The name of the operation. */
  readonly f: string;
  readonly value: unknown;
  /** When the event was recorded, on the clock of `nowMs`. */
  readonly atMs: number;
}

/** A time interval on the clock of `nowMs`. */
export interface Interval {
  readonly fromMs: number;
  readonly toMs: number;
}

export interface CompletedRun {
  /** Events of all processes, sorted by time. */
  readonly events: readonly WorkloadEvent[];
  /** The fault-free periods: before the first fault, each time all faults are healed, and at the end. */
  readonly calm: readonly Interval[];
  readonly endpoints: readonly string[];
  /** Aborted by Ctrl-C, and when the check takes too long. */
  readonly signal: AbortSignal;
}

export interface WorkloadVerdict {
  /** One message for each violation. */
  readonly findings: readonly string[];
  /** Lines for the report that say what was checked. */
  readonly summary?: readonly string[];
  /** Whether the processes did enough work for a conclusive run. Default: true if they recorded an `ok`. */
  readonly isEnough?: boolean;
}

export interface LoadedWorkload {
  /** The argument of `--workload`. */
  readonly name: string;
  readonly path: string;
  readonly processes: number;
  readonly check: Workload['check'];
}

const DEFAULT_PROCESS_COUNT = 3;
export const MAX_PROCESSES = 32;
/** Built-in workloads always run from their compiled files. */
const BUILT_IN: ReadonlyMap<string, string> = new Map([['jobs', '../../../dist/chaos/workload/jobs.js']]);

/** `name` is a file or the name of a built-in workload. Throws a `CommandError` if it is invalid. */
export async function loadWorkload(name: string): Promise<LoadedWorkload> {
  const builtInPath = BUILT_IN.get(name);
  const path = builtInPath === undefined ? resolve(name) : fileURLToPath(new URL(builtInPath, import.meta.url));
  const loadError = (reason: string, cause?: unknown): CommandError =>
    new CommandError(ExitCode.usage, `Cannot run the workload ${name}: ${reason}`, { cause });
  if (!existsSync(path))
    throw loadError(
      `there is no such file. Pass a module path or a built-in workload: ${[...BUILT_IN.keys()].join(', ')}.`,
    );
  const workload = await importWorkload(path).catch((cause: unknown) => {
    throw loadError(messageOf(cause), cause);
  });
  if (typeof workload?.run !== 'function' || typeof workload.check !== 'function') {
    throw loadError('its default export needs the functions "run" and "check". See packages/cli/src/chaos/README.md.');
  }
  const { processes = DEFAULT_PROCESS_COUNT } = workload;
  if (!Number.isInteger(processes) || processes < 1 || processes > MAX_PROCESSES) {
    throw loadError(`"processes" is ${String(processes)}, but must be an integer from 1 to ${MAX_PROCESSES}.`);
  }
  return { name, path, processes, check: (run) => workload.check(run) };
}

export async function importWorkload(path: string): Promise<Workload | undefined> {
  return ((await import(pathToFileURL(path).href)) as { readonly default?: Workload }).default;
}
