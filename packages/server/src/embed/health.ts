/** Reports the health of an embedded member, as an object and as Prometheus metrics. */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { performance } from 'node:perf_hooks';
import { protocolOf } from '@polder/core/internal';
import { checkArgument, createValidator, fields } from '../base/arguments.ts';
import type { Host } from '../host/host.ts';
import { type AnyRequests } from '../host/requests.ts';
import { type Exposition, formatMetrics, type MetricSource } from '../metrics/exposition.ts';

/** Interval between the linearizable reads that measure staleness. Measuring starts with the first call to `metrics`. */
const PROBE_INTERVAL_MS = 1_000;

export interface Health {
  readonly hasLeader: boolean;
  /**
   * Whether a disk write has been pending for several election timeouts. The member gives up leadership until that
   * write completes.
   */
  readonly isDiskStalled: boolean;
  /**
   * Whether the member is repairing a snapshot that it found corrupt at startup. It serves no requests until it has
   * received the leader's snapshot.
   */
  readonly isRepairing: boolean;
  /**
   * Staleness bound: a local read sees every command that any member acknowledged more than this many milliseconds ago.
   * In a healthy cluster, the bound stays below about a second. Null until measured; measuring begins with the first
   * call to `metrics`, because `health` has no side effect.
   */
  readonly localReadAgeMs: number | null;
  /** On a Raft or Paxos leader, the number of entries that each peer has not acknowledged. Empty on other members. */
  readonly peers: readonly { readonly name: string; readonly lagEntries: number }[];
  /** Number of commands proposed at this member that are still in flight. */
  readonly waitingCommands: number;
  readonly logEntries: number;
  /** Size of the log's files. 0 without a data directory. */
  readonly logBytes: number;
  /** Index of the last entry covered by the snapshot. A restart replays only later entries. */
  readonly snapshotIndex: number;
  /** Size of the snapshot files. A disk-backed state machine has none. */
  readonly snapshotBytes: number;
  /** When the newest snapshot was written, in milliseconds since the Unix epoch, or null if there is none. */
  readonly snapshotAtMs: number | null;
}

export interface MetricsOptions {
  /** Added to every series, so that several members can share one page. */
  readonly labels?: Readonly<Record<string, string>>;
}

const METRICS_OPTIONS = fields<MetricsOptions>({
  labels: createValidator(
    (labels) =>
      typeof labels === 'object' &&
      labels !== null &&
      Object.entries(labels).every(([name, value]) => /^[a-z]\w*$/i.test(name) && typeof value === 'string'),
    'an object of strings, whose names consist of letters, digits and underscores',
  ),
});

type AnyHost = Pick<
  Host<never, never, never, never>,
  'options' | 'status' | 'telemetry' | 'links' | 'addressesOf' | 'onClose'
> & { readonly requests: AnyRequests };

/** The metrics that every member has, in `metrics()` and at its client port. */
export function listTelemetrySources({ telemetry, links }: Pick<AnyHost, 'telemetry' | 'links'>): MetricSource[] {
  return [(out) => telemetry.write(out), (out) => telemetry.writePeers(out, links.tcp)];
}

export class HealthMonitor {
  readonly #host: AnyHost;
  #isProbing = false;
  #isClosed = false;
  /** Start time of the last successful linearizable read. */
  #lastConfirmedAtMs: number | null = null;

  constructor(host: AnyHost) {
    this.#host = host;
    host.onClose(async () => void (this.#isClosed = true));
  }

  health(): Health {
    const { options, telemetry } = this.#host;
    const { leader, lastIndex, firstIndex, snapshotIndex = 0, isDiskStalled, isRepairing } = this.#host.status();
    const files = listFiles(options.dataDirectory);
    const snapshots = files.filter(({ name }) => /^snapshot-\d+$/.test(name));
    return {
      hasLeader: leader !== 0 && !this.#isClosed,
      isDiskStalled,
      isRepairing,
      localReadAgeMs: this.#lastConfirmedAtMs === null ? null : performance.now() - this.#lastConfirmedAtMs,
      peers: this.#peerLags(),
      waitingCommands: telemetry.requests.inFlightCounts.proposal,
      logEntries: lastIndex - firstIndex + 1,
      logBytes: totalBytes(files.filter(({ name }) => name.endsWith('.wal'))),
      snapshotIndex,
      snapshotBytes: totalBytes(snapshots),
      snapshotAtMs: snapshots.length === 0 ? null : Math.max(...snapshots.map(({ modifiedAtMs }) => modifiedAtMs)),
    };
  }

  metrics(options: MetricsOptions, furtherSources: readonly MetricSource[] = []): string {
    checkArgument(METRICS_OPTIONS, options, 'options', "member.metrics({ labels: { cluster: 'orders' } })");
    this.#startProbing();
    const sources: MetricSource[] = [(out) => this.#writeMetrics(out), ...listTelemetrySources(this.#host)];
    return formatMetrics([...sources, ...furtherSources], options.labels);
  }

  #writeMetrics(out: Exposition): void {
    const { role, commitIndex, appliedIndex, lastIndex } = this.#host.status();
    const health = this.health();
    out.gauge('polder_has_leader', 'Whether this member knows a leader.', health.hasLeader ? 1 : 0);
    out.gauge('polder_is_leader', 'Whether this member leads.', role === 'leader' ? 1 : 0);
    out.gauge('polder_log_entries', 'Entries in this member’s log.', health.logEntries);
    out.gauge('polder_log_bytes', 'Size of the log’s files.', health.logBytes);
    out.gauge('polder_last_index', 'The last entry in this member’s log.', lastIndex);
    out.gauge('polder_commit_index', 'The last entry that this member knows to be committed.', commitIndex);
    out.gauge('polder_applied_index', 'The last entry that this member has applied.', appliedIndex);
    out.gauge('polder_snapshot_index', 'The last entry that a restart need not apply again.', health.snapshotIndex);
    out.gauge('polder_snapshot_bytes', 'Size of the snapshots’ files.', health.snapshotBytes);
    const { snapshotAtMs, localReadAgeMs, peers } = health;
    if (snapshotAtMs !== null) {
      out.gauge('polder_snapshot_timestamp_seconds', 'When the last snapshot was written.', snapshotAtMs / 1_000);
    }
    if (localReadAgeMs !== null) {
      out.gauge(
        'polder_local_read_age_seconds',
        'Upper bound on the staleness of a local read.',
        localReadAgeMs / 1_000,
      );
    }
    const lags = peers.map(({ name, lagEntries }) => [{ peer: name }, lagEntries] as const);
    out.gauge('polder_peer_lag_entries', 'Entries of the leader’s log that a peer has not confirmed.', lags);
  }

  #peerLags(): Health['peers'] {
    const { options, telemetry } = this.#host;
    const { role, term, lastIndex, configuration } = this.#host.status();
    // PBFT (the protocol that `signs` its messages) has no per-follower match index.
    if (role !== 'leader' || protocolOf(options.consensus).signs) return [];
    return configuration.members
      .filter(({ id }) => id !== options.self.id)
      .map(({ id }) => ({
        name: this.#host.addressesOf(id)?.name ?? `member ${id}`,
        lagEntries: Math.max(0, lastIndex - telemetry.progress.matchIndexOf(id, term)),
      }));
  }

  /**
   * Starts periodic linearizable reads. Heartbeats cannot measure staleness, because they could come from a deposed
   * leader.
   */
  #startProbing(): void {
    if (this.#isProbing) return;
    this.#isProbing = true;
    const probe = (): void => {
      const startedAtMs = performance.now();
      const onReadConfirmed = (): void => {
        this.#lastConfirmedAtMs = Math.max(this.#lastConfirmedAtMs ?? 0, startedAtMs);
      };
      // Ignore failures: they show up as growing staleness.
      this.#host.requests.readLinearizably(onReadConfirmed).catch(() => undefined);
    };
    const timer = setInterval(probe, PROBE_INTERVAL_MS).unref();
    this.#host.onClose(async () => clearInterval(timer));
    probe();
  }
}

interface FileInfo {
  readonly name: string;
  readonly bytes: number;
  readonly modifiedAtMs: number;
}

function listFiles(directory: string | null | undefined): readonly FileInfo[] {
  if (directory === null || directory === undefined) return [];
  try {
    return readdirSync(directory).flatMap((name) => {
      const stats = statSync(join(directory, name), { throwIfNoEntry: false });
      return stats === undefined ? [] : [{ name, bytes: stats.size, modifiedAtMs: stats.mtimeMs }];
    });
  } catch {
    // A member with a failed disk stops with its own error. The other health fields are still useful.
    return [];
  }
}

function totalBytes(files: readonly FileInfo[]): number {
  return files.reduce((sum, { bytes }) => sum + bytes, 0);
}
