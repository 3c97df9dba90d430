import type { Logger } from 'pino';
import { PendingMap } from '../base/pending-map.ts';

import { Histogram, REQUEST_BUCKETS } from './histogram.ts';
import { computePhaseDurations, computePhaseTimes } from './phases.ts';
import type { LogProgress } from './progress.ts';
import { SlowLog } from './slow-log.ts';
import { endProposalSpan, type ProposalSpan, startProposalSpan } from './tracing.ts';

/** Notified when a call starts and when it ends. */
export interface CallObserver<Value> {
  onStarted(id: number): void;
  onCompleted(id: number, value: Value): void;
  onFailed(id: number, code: string): void;
}

export type RequestKind = 'proposal' | 'read';

export interface RequestMetricsOptions {
  readonly member: string;
  readonly progress: LogProgress;
  readonly nowUs: () => number;
  readonly wallMs: () => number;
  readonly status: () => { readonly term: number; readonly role: string };
  readonly logger: Pick<Logger, 'warn'>;
  /** Threshold for logging slow requests. Infinity disables the log. */
  readonly slowRequestMs: number;
}

interface PendingRequest {
  readonly kind: RequestKind;
  readonly receivedUs: number;
  readonly span: ProposalSpan | null;
}

interface Outcome {
  readonly index: number;
  /** The error code, or null if the request succeeded. */
  readonly reason: string | null;
}

/** Measures every request from its arrival to its response. */
export class RequestMetrics {
  /** Request durations, by kind. */
  readonly durationSeconds: Readonly<Record<RequestKind, Histogram>> = {
    proposal: new Histogram(REQUEST_BUCKETS),
    read: new Histogram(REQUEST_BUCKETS),
  };
  /** Number of failed requests, by kind. */
  readonly failedCounts: Record<RequestKind, number> = { proposal: 0, read: 0 };
  /** Number of requests in flight, by kind. */
  readonly inFlightCounts: Record<RequestKind, number> = { proposal: 0, read: 0 };
  readonly #options: RequestMetricsOptions;
  readonly #slowThresholdUs: number;
  readonly #slowLog: SlowLog;
  readonly #pending = new PendingMap<number, PendingRequest>();

  constructor(options: RequestMetricsOptions) {
    this.#options = options;
    this.#slowThresholdUs = options.slowRequestMs * 1_000;
    this.#slowLog = new SlowLog(options.logger, options.nowUs);
  }

  /** Returns an observer for a `PendingCalls` object. */
  createObserver(kind: RequestKind): CallObserver<{ readonly index: number }> {
    return {
      onStarted: (id) => this.onStarted(id, kind),
      onCompleted: (id, { index }) => this.onCompleted(id, index),
      onFailed: (id, code) => this.onFailed(id, code),
    };
  }

  /**
   * Records the start of a request. Called right after the request was passed to the driver, in the caller's async
   * context. `id` is the driver's request id.
   */
  onStarted(id: number, kind: RequestKind): void {
    const span = kind === 'proposal' ? startProposalSpan(this.#options.wallMs) : null;
    this.#pending.set(id, { kind, receivedUs: this.#options.nowUs(), span });
    this.inFlightCounts[kind]++;
  }

  /** Called when a proposal was applied at `index`, or a read was served at that index. */
  onCompleted(id: number, index: number): void {
    this.#end(id, { index, reason: null });
  }

  onFailed(id: number, reason: string): void {
    this.#end(id, { index: 0, reason });
  }

  /** Records the end of a request. Ignores a second call, which occurs if a proposal is applied after timing out. */
  #end(id: number, outcome: Outcome): void {
    const pending = this.#pending.get(id);
    if (pending === undefined) return;
    this.#pending.delete(id);
    const { kind, receivedUs, span } = pending;
    const endedUs = this.#options.nowUs();
    this.inFlightCounts[kind]--;
    if (outcome.reason !== null) this.failedCounts[kind]++;
    this.durationSeconds[kind].observe((endedUs - receivedUs) / 1e6);
    if (span === null && endedUs - receivedUs < this.#slowThresholdUs) return;
    // Report after the current driver tick, because the response is sent at the end of the tick.
    queueMicrotask(() => this.#report(id, pending, outcome, endedUs));
  }

  #report(id: number, pending: PendingRequest, { index, reason }: Outcome, endedUs: number): void {
    const { progress, nowUs, status, member } = this.#options;
    const { kind, receivedUs, span } = pending;
    const respondedUs = nowUs();
    const { term, role } = status();
    const isProposal = kind === 'proposal';
    const times = { id, index: isProposal ? index : 0, receivedUs, appliedUs: endedUs, respondedUs };
    const phaseTimes = computePhaseTimes(times, progress);
    if (span !== null)
      endProposalSpan(span, { member, index, term, isLeader: role === 'leader', failureReason: reason, phaseTimes });
    if (respondedUs - receivedUs < this.#slowThresholdUs) return;
    this.#slowLog.write({
      kind,
      outcome: reason ?? 'done',
      totalMs: (respondedUs - receivedUs) / 1_000,
      ...(isProposal ? { partsMs: computePhaseDurations(phaseTimes) } : {}),
      ...(index > 0 ? { index } : {}),
      term,
      role,
      appliedIndex: progress.applied.position,
      committedIndex: progress.committed.position,
      durableIndex: progress.durable.position,
    });
  }
}
