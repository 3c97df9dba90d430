/**
 * Measures one member's requests, disk I/O and peer connections. The results appear in `/metrics`, in traces, and in
 * the slow-request log.
 */
import type { Configuration, DriverStatus } from '@polder/core/internal';
import type { Logger } from 'pino';
import { SYSTEM_CLOCK } from '../base/clock.ts';
import { DriverEvents } from '../metrics/driver-events.ts';
import type { Exposition } from '../metrics/exposition.ts';
import { DISK_BUCKETS, Histogram, ROUND_TRIP_BUCKETS } from '../metrics/histogram.ts';
import { writeProcessMetrics } from '../metrics/process-metrics.ts';
import { LogProgress } from '../metrics/progress.ts';
import { RequestMetrics } from '../metrics/requests.ts';
import type { PeerTraffic, TransportCounters } from '../transport/counters.ts';
import type { PeerTransport } from '../transport/peer-transport.ts';
import { DiskMeter } from './measured-file-system.ts';

export interface MemberTelemetryOptions {
  /** The member's name. */
  readonly name: string;
  readonly member: number;
  readonly status: () => DriverStatus;
  readonly isSlow: () => boolean;
  /** Returns the 64-bit id that etcd's clients see for a member. */
  readonly getEtcdId: (member: number) => bigint;
  readonly logger: Pick<Logger, 'info' | 'warn' | 'error'>;
  /**
   * Requests slower than this are logged, with the duration of each phase. Infinity disables this logging. Default:
   * 500.
   */
  readonly slowRequestMs?: number | undefined;
}

export const SLOW_REQUEST_MS = 500;

export class MemberTelemetry {
  /** Tracks log progress. It is passed to the consensus driver as its observer. */
  readonly progress: LogProgress;
  readonly requests: RequestMetrics;
  readonly events: DriverEvents;
  /** Measures disk I/O by wrapping the member's file system. */
  readonly disk: DiskMeter;
  readonly #options: MemberTelemetryOptions;
  /** Durations of the store's commits, or null if the store is in memory. */
  #commitSeconds: Histogram | null = null;
  readonly #roundTripSeconds = new Map<number, Histogram>();

  constructor(options: MemberTelemetryOptions) {
    this.#options = options;
    const { member, name, logger, status, slowRequestMs = SLOW_REQUEST_MS } = options;
    const configuration = (): Configuration => status().configuration;
    this.progress = new LogProgress({ member, nowUs: monotonicUs, configuration });
    this.events = new DriverEvents(logger);
    this.disk = new DiskMeter(monotonicUs);
    this.requests = new RequestMetrics({
      member: name,
      progress: this.progress,
      nowUs: monotonicUs,
      wallMs: () => SYSTEM_CLOCK.wallMs(),
      status,
      logger,
      slowRequestMs,
    });
  }

  /** Enables the commit histogram, for a store on disk. */
  enableCommitHistogram(): void {
    this.#commitSeconds = new Histogram(DISK_BUCKETS);
  }

  onStoreCommitted(seconds: number): void {
    this.#commitSeconds?.observe(seconds);
  }

  onRoundTrip(peer: number, ms: number): void {
    this.#getRoundTripSeconds(peer).observe(ms / 1_000);
  }

  #getRoundTripSeconds(peer: number): Histogram {
    if (!this.#roundTripSeconds.has(peer)) this.#roundTripSeconds.set(peer, new Histogram(ROUND_TRIP_BUCKETS));
    return this.#roundTripSeconds.get(peer) as Histogram;
  }

  write(out: Exposition): void {
    const { requests, progress, disk } = this;
    const { inFlightCounts, failedCounts, durationSeconds } = requests;
    const { configuration } = this.#options.status();
    const isLearner = configuration.members.some(({ id, votes }) => id === this.#options.member && !votes);
    out.gauge('etcd_server_is_learner', 'Whether this member is a learner. 1 is yes, 0 is no.', isLearner ? 1 : 0);
    out.gauge(
      'etcd_server_proposals_pending',
      'Proposals that are waiting for their outcome.',
      inFlightCounts.proposal,
    );
    out.counter(
      'etcd_server_proposals_failed_total',
      'Proposals that failed here, or whose outcome is unknown.',
      failedCounts.proposal,
    );
    out.counter('etcd_server_read_indexes_failed_total', 'Linearizable reads that failed here.', failedCounts.read);
    out.counter(
      'etcd_server_slow_apply_total',
      'Batches of entries that took over 100 ms to apply.',
      progress.slowApplies,
    );
    out.histogram(
      'etcd_disk_wal_fsync_duration_seconds',
      'Duration of the log’s fdatasync calls.',
      disk.logSyncSeconds,
    );
    if (this.#commitSeconds !== null) {
      const help = 'Duration of the store’s durable commits.';
      out.histogram('etcd_disk_backend_commit_duration_seconds', help, this.#commitSeconds);
    }
    out.counter('etcd_disk_wal_write_bytes_total', 'Bytes written to the log.', disk.logBytesWritten);
    out.histogram('polder_request_seconds', 'Duration of proposals and linearizable reads.', [
      [{ kind: 'proposal' }, durationSeconds.proposal],
      [{ kind: 'read' }, durationSeconds.read],
    ]);
    this.events.write(out, this.#options.status());
    writeProcessMetrics(out);
  }

  /** Writes the metrics of the peer connections. `transport` is null if there are no peers over TCP. */
  writePeers(out: Exposition, transport: Pick<PeerTransport, 'counters' | 'traffic'> | null): void {
    if (transport === null) return;
    const { counters } = transport;
    const traffic = transport.traffic();
    const formatEtcdId = (member: number): string => this.#options.getEtcdId(member).toString(16);
    const seriesByPeer = (label: 'To' | 'From', value: (peer: PeerTraffic) => number) =>
      traffic.map((peer) => [{ [label]: formatEtcdId(peer.peer) }, value(peer)] as const);
    out.counter(
      'etcd_network_peer_sent_bytes_total',
      'Bytes sent to a peer.',
      seriesByPeer('To', ({ bytesSent }) => bytesSent),
    );
    out.counter(
      'etcd_network_peer_received_bytes_total',
      'Bytes of frames received from a peer.',
      seriesByPeer('From', ({ bytesReceived }) => bytesReceived),
    );
    out.counter(
      'etcd_network_peer_sent_failures_total',
      'Frames dropped because a peer was disconnected or too slow.',
      seriesByPeer('To', ({ sendFailures }) => sendFailures),
    );
    const local = formatEtcdId(this.#options.member);
    out.gauge(
      'etcd_network_active_peers',
      'Whether a peer is connected.',
      traffic.map(({ peer, reachable }) => [{ Local: local, Remote: formatEtcdId(peer) }, reachable ? 1 : 0] as const),
    );
    out.gauge(
      'polder_peer_relays',
      'Members that relay the connection to a peer, because the direct link is broken.',
      seriesByPeer('To', ({ relays }) => relays.length),
    );
    out.histogram(
      'etcd_network_peer_round_trip_time_seconds',
      'Time until a peer answers a ping.',
      traffic.map(({ peer }) => [{ To: formatEtcdId(peer) }, this.#getRoundTripSeconds(peer)] as const),
    );
    out.gauge('polder_member_slow', 'Whether this member is far slower than another.', Number(this.#options.isSlow()));
    out.counter('polder_peer_connections_lost_total', 'Peer connections that were lost.', counters.connectionsLost);
    out.counter(
      'polder_peer_frames_refused_total',
      'Rejected frames and handshakes, by reason.',
      REJECTION_REASONS.map((reason) => [{ reason }, counters[reason]] as const),
    );
  }
}

const REJECTION_REASONS = [
  'garbage',
  'oversize',
  'checksum',
  'handshakeTimeouts',
  'WrongCluster',
  'WrongMember',
  'DirectoryMismatch',
  'VersionMismatch',
] as const satisfies readonly (keyof TransportCounters)[];

function monotonicUs(): number {
  return SYSTEM_CLOCK.nowMs() * 1_000;
}
