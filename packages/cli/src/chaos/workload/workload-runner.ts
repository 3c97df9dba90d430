/** Runs a user's workload: starts its processes, injects their faults, and calls its check. */
import { existsSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '../../exit-code.ts';
import { pluralize } from '../../format-count.ts';
import type { ChaosCluster } from '../chaos-cluster.ts';
import type { LoadContext, LoadGenerator, LoadResult } from '../chaos-run.ts';
import type { AnyFault } from '../fault-script.ts';
import { ChaosProcess } from './chaos-process.ts';
import type { Interval, LoadedWorkload, WorkloadEvent, WorkloadVerdict } from './workload.ts';

const POLL_MS = 100;
/**
 * How long processes may go without a successful operation after the last fault. Measured by counting polls, so that
 * time during which the machine is suspended does not count.
 */
const NO_PROGRESS_LIMIT_MS = 180_000;
/** Time limit for the processes to finish, even if they keep making progress. */
const FINISH_LIMIT_MS = 900_000;
const CHECK_LIMIT_MS = 600_000;
/** Reported findings are capped, because one bug often causes many. */
const MAX_FINDINGS = 20;

export class WorkloadRunner implements LoadGenerator {
  readonly #workload: LoadedWorkload;
  readonly #context: LoadContext;
  readonly #processes: ChaosProcess[] = [];
  readonly #originMs = monotonicMs();
  readonly #faultFreePeriods: Interval[] = [];
  /** The start of the current fault-free period; null while a fault may be active. */
  #faultFreeSinceMs: number | null = 0;
  #successCount = 0;
  #summary: readonly string[] = ['it was not checked'];
  #isConclusive = false;
  /**
   * Whether the processes were stopped before they finished. If so, the check is skipped, because it would mistake the
   * unfinished work for a bug.
   */
  #wasStoppedEarly = false;

  constructor(workload: LoadedWorkload, context: LoadContext) {
    this.#workload = workload;
    this.#context = context;
  }

  get successCount(): number {
    return this.#successCount;
  }

  async start({ members }: ChaosCluster): Promise<void> {
    const { directory, onStopped: onUnexpectedExit } = this.#context;
    const commonOptions = {
      path: this.#workload.path,
      directory,
      ports: members.map(({ entry }) => entry.clientPort),
      originMs: this.#originMs,
      onSuccess: () => void this.#successCount++,
    };
    for (let processNumber = 1; processNumber <= this.#workload.processes; processNumber++) {
      const name = `p${processNumber}`;
      const options = { ...commonOptions, onUnexpectedExit: (lastLines: string) => onUnexpectedExit(name, lastLines) };
      this.#processes.push(await ChaosProcess.start(name, options));
    }
  }

  async apply(fault: AnyFault): Promise<string | null> {
    if ('process' in fault) return (this.#processes[fault.process - 1] as ChaosProcess).apply(fault);
    if (fault.type === 'heal' && fault.all === true) for (const child of this.#processes) child.clearFaults();
    return null;
  }

  setFaultFree(isFaultFree: boolean): void {
    const nowMs = monotonicMs() - this.#originMs;
    if (!isFaultFree && this.#faultFreeSinceMs !== null)
      this.#faultFreePeriods.push({ fromMs: this.#faultFreeSinceMs, toMs: nowMs });
    this.#faultFreeSinceMs = isFaultFree ? (this.#faultFreeSinceMs ?? nowMs) : null;
  }

  async drain(): Promise<void> {
    const { signal, failures } = this.#context;
    for (const child of this.#processes) child.requestFinish();
    this.setFaultFree(true);
    const listRunning = (): string[] => this.#processes.filter(({ isUp }) => isUp).map(({ name }) => name);
    let [lastSuccesses, stalledMs] = [this.#successCount, 0];
    for (let waitedMs = 0; listRunning().length > 0 && !signal.aborted; waitedMs += POLL_MS) {
      await sleep(POLL_MS);
      [lastSuccesses, stalledMs] = [this.#successCount, lastSuccesses === this.#successCount ? stalledMs + POLL_MS : 0];
      const names = listRunning().join(', ');
      if (stalledMs > NO_PROGRESS_LIMIT_MS) {
        failures.push(
          `${names} did not end, and recorded no "ok" for ${NO_PROGRESS_LIMIT_MS / 1_000} s without any fault.`,
        );
        break;
      }
      if (waitedMs > FINISH_LIMIT_MS) {
        this.#wasStoppedEarly = true;
        this.#summary = [`it was not checked: ${names} still worked ${FINISH_LIMIT_MS / 1_000} s after the last fault`];
        break;
      }
    }
    this.setFaultFree(false);
    await this.stop();
  }

  async check({ members }: ChaosCluster): Promise<void> {
    if (this.#wasStoppedEarly) return;
    const { failures, log } = this.#context;
    const events = this.#readEvents();
    log(`checking ${pluralize(events.length, 'event')}`);
    const endpoints = members.map(({ entry }) => `${entry.clientHost}:${entry.clientPort}`);
    const signal = AbortSignal.any([this.#context.signal, AbortSignal.timeout(CHECK_LIMIT_MS)]);
    try {
      const aborted = new Promise<never>((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
      const verdict = await Promise.race([
        aborted,
        (async () => this.#workload.check({ events, calm: this.#faultFreePeriods, endpoints, signal }))(),
      ]);
      if (!isVerdict(verdict)) throw new Error('it must return an object such as { findings: [] }');
      const { findings, summary = [], isEnough = events.some(({ type }) => type === 'ok') } = verdict;
      failures.push(...findings.slice(0, MAX_FINDINGS));
      if (findings.length > MAX_FINDINGS) failures.push(`There are ${findings.length - MAX_FINDINGS} more findings.`);
      [this.#summary, this.#isConclusive] = [summary, isEnough];
    } catch (error) {
      this.#summary = [`its check failed: ${messageOf(error)}`];
    }
  }

  async stop(): Promise<void> {
    await Promise.all(this.#processes.map((child) => child.stop()));
  }

  result(): LoadResult {
    const { name } = this.#workload;
    return { workload: { name, summary: this.#summary, isConclusive: this.#isConclusive, events: this.#readEvents() } };
  }

  #readEvents(): WorkloadEvent[] {
    const paths = this.#processes.map(({ eventsPath }) => eventsPath).filter((path) => existsSync(path));
    const lines = paths.flatMap((path) => readFileSync(path, 'utf8').split('\n'));
    return lines.flatMap(parseEvent).sort((a, b) => a.atMs - b.atMs);
  }
}

/** The system's monotonic clock, which the processes share. */
function monotonicMs(): number {
  return Number(process.hrtime.bigint() / 1_000_000n);
}

/**
 * Parses one line of an event file. Returns no event for a line that was cut short when its process was killed, or for
 * the empty line that a process writes when it starts.
 */
function parseEvent(line: string): WorkloadEvent[] {
  try {
    return [JSON.parse(line) as WorkloadEvent];
  } catch {
    return [];
  }
}

function isVerdict(value: unknown): value is WorkloadVerdict {
  const { findings, summary = [] } = (value ?? {}) as Partial<WorkloadVerdict>;
  return Array.isArray(findings) && Array.isArray(summary);
}
