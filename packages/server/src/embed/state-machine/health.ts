/** Tells the operators of an embedded member how it is, as values and in Prometheus' text format. */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { performance } from 'node:perf_hooks';
import { protocolOf } from '@polder/core';
import type { Host } from '../../host/host.ts';
import { type Exposition, formatMetrics } from '../../metrics/exposition.ts';

/** How often a member that somebody monitors asks whether its state is current. */
const PROBE_MS = 1_000;

export interface Health {
  readonly hasLeader: boolean;
  /** A write has not completed for several election time-outs. The member hands leadership over until it does. */
  readonly isDiskStalled: boolean;
  /** The member has found its snapshot damaged at its start, and serves nobody until it has the leader's. */
  readonly isRepairing: boolean;
  /**
   * A local read sees every command that was answered longer ago than this, at any member. It is below about a second while all is
   * well. null: not known yet. The member begins to measure it at the first call of `health` or `metrics`.
   */
  readonly localReadAgeMs: number | null;
  /** At a leader of Raft or Paxos: how many entries of its log each other member has not confirmed. Empty elsewhere. */
  readonly peers: readonly { readonly name: string; readonly lagEntries: number }[];
  /** Commands of this member that wait for their result. */
  readonly waitingCommands: number;
  readonly logEntries: number;
  /** Size of the log's files. 0 without a data directory. */
  readonly logBytes: number;
  /** The last entry that a restart need not apply again. */
  readonly snapshotIndex: number;
  /** Size of the snapshots' files. A state on disk needs none. */
  readonly snapshotBytes: number;
  /** When the newest of these files was written, since 1970. null: there is none. */
  readonly snapshotAtMs: number | null;
}

type AnyHost = Pick<
  Host<never, never, never, never>,
  'options' | 'status' | 'telemetry' | 'tcp' | 'addressesOf' | 'whenCurrent' | 'onClose'
>;

export class HealthMonitor {
  readonly #host: AnyHost;
  #isProbing = false;
  /** When the last linearizable read that has succeeded was asked for. */
  #currentAtMs: number | null = null;

  constructor(host: AnyHost) {
    this.#host = host;
  }

  health(): Health {
    this.#beginProbing();
    const { options, telemetry } = this.#host;
    const { leader, lastIndex, firstIndex, snapshotIndex = 0, isDiskStalled, isRepairing } = this.#host.status();
    const files = filesIn(options.dataDirectory);
    const snapshots = files.filter(({ name }) => /^snapshot-\d+$/.test(name));
    return {
      hasLeader: leader !== 0,
      isDiskStalled,
      isRepairing,
      localReadAgeMs: this.#currentAtMs === null ? null : performance.now() - this.#currentAtMs,
      peers: this.#peers(),
      waitingCommands: telemetry.requests.waiting.proposal,
      logEntries: lastIndex - firstIndex + 1,
      logBytes: bytesOf(files.filter(({ name }) => name.endsWith('.wal'))),
      snapshotIndex,
      snapshotBytes: bytesOf(snapshots),
      snapshotAtMs: snapshots.length === 0 ? null : Math.max(...snapshots.map(({ writtenMs }) => writtenMs)),
    };
  }

  metrics(): string {
    const { telemetry, tcp } = this.#host;
    return formatMetrics([
      (out) => this.#write(out),
      (out) => telemetry.write(out),
      (out) => telemetry.writePeers(out, tcp),
    ]);
  }

  #write(out: Exposition): void {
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
      out.gauge('polder_local_read_age_seconds', 'A local read misses no older command.', localReadAgeMs / 1_000);
    }
    const lags = peers.map(({ name, lagEntries }) => [{ peer: name }, lagEntries] as const);
    out.gauge('polder_peer_lag_entries', 'Entries of the leader’s log that a peer has not confirmed.', lags);
  }

  #peers(): Health['peers'] {
    const { options, telemetry } = this.#host;
    const { role, term, lastIndex, configuration } = this.#host.status();
    // PBFT's members confirm in another way.
    if (role !== 'leader' || protocolOf(options.consensus).signs) return [];
    return configuration.members
      .filter(({ id }) => id !== options.self.id)
      .map(({ id }) => ({
        name: this.#host.addressesOf(id)?.name ?? `member ${id}`,
        lagEntries: Math.max(0, lastIndex - telemetry.progress.confirmedBy(id, term)),
      }));
  }

  /** Only a majority can tell that a state is current. A heartbeat may come from a leader that the others have replaced. */
  #beginProbing(): void {
    if (this.#isProbing) return;
    this.#isProbing = true;
    const probe = (): void => {
      const askedAtMs = performance.now();
      const onCurrent = (): void => {
        this.#currentAtMs = Math.max(this.#currentAtMs ?? 0, askedAtMs);
      };
      // After a failure the age grows, which is what operators need to see.
      this.#host.whenCurrent(onCurrent).catch(() => undefined);
    };
    const timer = setInterval(probe, PROBE_MS).unref();
    this.#host.onClose(async () => clearInterval(timer));
    probe();
  }
}

interface File {
  readonly name: string;
  readonly bytes: number;
  readonly writtenMs: number;
}

function filesIn(directory: string | null | undefined): readonly File[] {
  if (directory === null || directory === undefined) return [];
  try {
    return readdirSync(directory).flatMap((name) => {
      const found = statSync(join(directory, name), { throwIfNoEntry: false });
      return found === undefined ? [] : [{ name, bytes: found.size, writtenMs: found.mtimeMs }];
    });
  } catch {
    // A member with a broken disk stops and says why. Its other figures still help.
    return [];
  }
}

function bytesOf(files: readonly File[]): number {
  return files.reduce((sum, { bytes }) => sum + bytes, 0);
}
