/**
 * Metrics of a member's registers, the leaderless keyspace with per-request consistency levels (docs/reference/metrics.md).
 */
import { performance } from 'node:perf_hooks';
import { type HostStatus, LEVELS, type Level, type RegisterRequest } from '@polder/core/registers';
import type { Exposition } from '../metrics/exposition.ts';
import { Histogram, REQUEST_BUCKETS } from '../metrics/histogram.ts';

type Outcome = 'ok' | 'degraded' | 'notApplied' | 'unknown';

interface RegistersSample {
  /** The status, or null if the registers could not be opened. */
  readonly status: HostStatus | null;
  readonly failed: boolean;
  readonly sizeBytes: number;
  readonly usage: { readonly liveBytes: number; readonly memoryBytes: number };
  readonly fullRatio: number;
  readonly peerLags: readonly (readonly [{ readonly peer: string }, number])[];
}

/** Measures one request. Exactly one of these methods is called when the request ends. */
export interface RequestMeter {
  /** Records a success. `level` is the consistency level at which the request was served. */
  recordSuccess(level: Level): void;
  recordFailure(outcome: 'notApplied' | 'unknown'): void;
}

export class RegisterMetrics {
  readonly #durationsByLevel = new Map(LEVELS.map((level) => [level, new Histogram(REQUEST_BUCKETS)] as const));
  readonly #requestCounts = new Map<
    string,
    { level: Level; operation: RegisterRequest['type']; outcome: Outcome; count: number }
  >();

  begin({ level, type: operation }: RegisterRequest): RequestMeter {
    const startedMs = performance.now();
    const end = (outcome: Outcome): void => {
      this.#durationsByLevel.get(level)?.observe((performance.now() - startedMs) / 1_000);
      const key = `${level} ${operation} ${outcome}`;
      const series = this.#requestCounts.get(key) ?? { level, operation, outcome, count: 0 };
      series.count++;
      this.#requestCounts.set(key, series);
    };
    return { recordSuccess: (servedLevel) => end(servedLevel === level ? 'ok' : 'degraded'), recordFailure: end };
  }

  write({ status, failed, sizeBytes, usage, fullRatio, peerLags }: RegistersSample, out: Exposition): void {
    out.gauge('polder_registers_failed', 'Whether the registers have failed. 1 is yes, 0 is no.', failed ? 1 : 0);
    out.counter(
      'polder_registers_requests_total',
      'Finished requests, by requested level, operation and outcome.',
      [...this.#requestCounts.values()].map(({ count, ...labels }) => [labels, count] as const),
    );
    out.histogram(
      'polder_registers_request_seconds',
      'Duration of requests, by requested level.',
      [...this.#durationsByLevel].map(([level, seconds]) => [{ level }, seconds] as const),
    );
    out.gauge('polder_registers_log_bytes', 'Size of the registers’ log on disk.', sizeBytes);
    out.gauge(
      'polder_registers_live_bytes',
      'Size of keys, values and tombstones, which counts towards the quota.',
      usage.liveBytes,
    );
    out.gauge(
      'polder_registers_heap_bytes',
      'Memory that the registers fill, outside the JavaScript heap.',
      usage.memoryBytes,
    );
    out.gauge(
      'polder_registers_full_ratio',
      'Used share of the quota or the memory that the registers may fill. At 1, values are rejected with NoSpace.',
      fullRatio,
    );
    out.gauge(
      'polder_registers_peer_lag_writes',
      'Writes that this member has and the peer has not confirmed.',
      peerLags,
    );
    if (status !== null) writeStatus(status, out);
  }
}

function writeStatus({ counters, stalenessMs, ...status }: HostStatus, out: Exposition): void {
  out.gauge(
    'polder_registers_records',
    'Registers, including tombstones that some members have not seen.',
    status.records,
  );
  out.gauge('polder_registers_tombstones', 'Keys with a tombstone that is not collected yet.', status.tombstones);
  out.counter('polder_registers_expired_total', 'Expired values that this member has removed.', counters.expired);
  out.gauge('polder_registers_joined', 'Whether this member counts towards quorums.', status.joined ? 1 : 0);
  out.gauge(
    'polder_registers_clock_wrong',
    'Whether this member’s clock differs too much from most others, or is behind its own log.',
    status.clock === 'trusted' ? 0 : 1,
  );
  out.gauge(
    'polder_registers_staleness_seconds',
    'Upper bound on the age of any durable write that this member has not seen.',
    stalenessMs === null ? [] : stalenessMs / 1_000,
  );
  out.gauge(
    'polder_registers_hint_backlog',
    'Writes kept for members that have not acknowledged them.',
    status.hintBacklog,
  );
  out.gauge(
    'polder_registers_peers_away',
    'Peers that have been silent for at least three seconds.',
    status.away.length,
  );
  out.counter('polder_registers_superseded_total', 'Versions that arrived after a newer version.', status.superseded);
  out.counter('polder_registers_unknown_outcomes_total', 'Writes with an unknown outcome.', counters.unknownOutcomes);
  out.counter(
    'polder_registers_read_repairs_total',
    'Strong reads that wrote their value back to a majority before returning.',
    counters.readRepairs,
  );
  out.counter(
    'polder_registers_audit_repairs_total',
    'Missing versions that only an audit found.',
    counters.auditRepairs,
  );
  out.counter(
    'polder_registers_drift_refusals_total',
    'Timestamps rejected for differing too much from this member’s clock.',
    counters.driftRefusals,
  );
}
