/**
 * Schedules the background work that protects a member's data: building the checksum indexes, scrubbing, comparing
 * hashes between members, and backfilling checksums. The leader compares hashes regularly. A member whose store has no
 * checksums yet runs its own comparison, and starts the backfill only if all members agree.
 */
import { type DriverStatus, isUnclaimed, PolderError, protocolOf } from '@polder/core/internal';
import {
  CHECKSUM_RULES,
  compareHashes,
  corruptStoreError,
  DurableKvStateMachine,
  type HashVerdict,
  isCorruptStore,
  type OpenStore,
} from '@polder/core/kv/internal';
import { sleep } from '../../base/waiting.ts';
import { type ClusterMembers, memberId64 } from '../../host/membership/cluster-members.ts';
import { type ResolvedOptions } from '../../host/options.ts';
import { type PeerLinks } from '../../host/peer-links.ts';
import type { Exposition } from '../../metrics/exposition.ts';
import type { KvMachine } from '../member-store.ts';
import { type CorruptionAlarms, HASH_MISMATCH_REASON } from './alarms.ts';
import { type CollectedHashes, type HashableView, HashExchange } from './hash-exchange.ts';

const IDLE_MS = 1_000;
/**
 * Pacing of the scrub. A step takes about a millisecond. The first `fastBytes` are scrubbed with shorter pauses, so
 * that a small store is checked in seconds.
 */
const SCRUB = { stepBytes: 64 * 1024, pauseMs: 400, fastBytes: 8 * 1024 * 1024, fastPauseMs: 20 } as const;
/** The pause between two scrub passes is `factor` times the duration of a pass, but at least `minMs`. */
const SCRUB_PASS_PAUSE = { minMs: 10_000, factor: 4 } as const;
/** Pacing of index building after a backfill. It is fast, because reads are not fully verified until then. */
const INDEXING = { stepBytes: 256 * 1024, pauseMs: 1 } as const;
const BACKFILL = { stepBytes: 64 * 1024, pauseMs: 2, idleMs: 50 } as const;
/**
 * Pacing of hash comparisons. The initial delay grows with the size of the store, so that comparisons do not slow down
 * a rolling restart. The pause after a comparison is at least `pauseFactor` times its duration.
 */
const COMPARE = {
  initialDelayMs: 3_000,
  initialDelayMsPerByte: 1e-3,
  intervalMs: 300_000,
  pauseFactor: 50,
  retryMs: 1_000,
} as const;

interface MonitoredMember {
  readonly options: Pick<ResolvedOptions, 'self' | 'cluster' | 'consensus' | 'logger' | 'clock'>;
  readonly machine: KvMachine;
  readonly clusterMembers: Pick<ClusterMembers, 'members' | 'byId' | 'nameOf'>;
  readonly links: Pick<PeerLinks, 'openChannel' | 'reachable'>;
  readonly requests: { waitUntil(condition: () => boolean, options: { timeoutMs: number }): Promise<void> };
  status(): Pick<DriverStatus, 'role' | 'leader' | 'isRepairing' | 'isIndexing'>;
  onClose(close: () => Promise<void>): void;
}

/** Whether the member has evidence that its own store is damaged, or is replacing that store. */
export function isDamaged(host: MonitoredMember): boolean {
  if (host.status().isRepairing) return true;
  return host.machine instanceof DurableKvStateMachine && host.machine.damage !== null;
}

export class IntegrityMonitor {
  readonly #host: MonitoredMember;
  readonly #alarms: CorruptionAlarms;
  readonly #stopController = new AbortController();
  readonly #exchange: HashExchange;
  readonly #comparisonCounts: Record<HashVerdict['type'], number> = { agreed: 0, incomplete: 0, mismatch: 0 };
  #scrubbedBytes = 0;
  #scrubPasses = 0;
  #passStartedAtMs: number | null = null;
  #nextPassAtMs = 0;
  /** The store whose checksum backfill may start, because all members' hashes agreed. */
  #backfillApprovedStore: OpenStore | null = null;
  #isBackfilling = false;
  #nextComparisonAtMs: number;
  /** When an inconclusive comparison may be retried. */
  #retryAtMs = 0;
  #retries = 0;
  #hasSeenMismatch = false;

  constructor(host: MonitoredMember, alarms: CorruptionAlarms) {
    this.#host = host;
    this.#alarms = alarms;
    const delayMs = COMPARE.initialDelayMs + host.machine.sizeBytes() * COMPARE.initialDelayMsPerByte;
    this.#nextComparisonAtMs = this.#host.options.clock.nowMs() + Math.min(delayMs, COMPARE.intervalMs);
    this.#exchange = new HashExchange({
      clock: host.options.clock,
      selfId: host.options.self.id,
      openChannel: (...channel) => host.links.openChannel(...channel),
      isMember: (id) => host.clusterMembers.byId(id) !== undefined,
      openView: () => this.#openView(),
      waitForRevision: (revision, timeoutMs) =>
        host.requests.waitUntil(() => host.machine.revision() >= revision, { timeoutMs }),
      onRequest: (from) => {
        if (from === host.status().leader)
          this.#nextComparisonAtMs = this.#host.options.clock.nowMs() + COMPARE.intervalMs;
      },
      signal: this.#stopController.signal,
    });
    host.onClose(async () => this.#stopController.abort());
    void this.#runLoop(() => this.#runMaintenanceStep());
    void this.#runLoop(() => this.#compareIfDue());
  }

  write(out: Exposition): void {
    const { stopsWrites } = this.#alarms;
    const hasChecksums = this.#store?.checksummedEngine.state === 'complete';
    const comparisons = Object.entries(this.#comparisonCounts).map(([result, count]) => [{ result }, count] as const);
    out.gauge(
      'polder_store_checksums_complete',
      '1 if all data in the store on disk has checksums.',
      Number(hasChecksums),
    );
    out.counter('polder_scrub_bytes_total', 'Bytes that the background scrub has verified.', this.#scrubbedBytes);
    out.counter('polder_scrub_passes_total', 'Complete passes of the scrub that found no damage.', this.#scrubPasses);
    out.counter(
      'polder_hash_comparisons_total',
      'Comparisons of the members’ hashes that this member has made.',
      comparisons,
    );
    out.gauge(
      'polder_corrupt_alarms',
      'Members with a CORRUPT alarm, as seen by this member.',
      this.#alarms.list().length,
    );
    out.gauge('polder_corrupt_cluster', '1 if a CORRUPT alarm is blocking writes to the cluster.', Number(stopsWrites));
  }

  /** The store on disk, or null if the data is in memory. */
  get #store(): OpenStore | null {
    const { machine } = this.#host;
    return machine instanceof DurableKvStateMachine ? machine.openStore : null;
  }

  /**
   * Whether hashes can be compared. The store has checksums from the rules version `CHECKSUM_RULES` on.
   * Always false under PBFT (the protocol that `signs`): its checkpoints already
   * compare digests, and a Byzantine member could fake a mismatch.
   */
  get #mayCompare(): boolean {
    const host = this.#host;
    if (this.#stopController.signal.aborted || protocolOf(host.options.consensus).signs) return false;
    return host.machine.rules.agreed >= CHECKSUM_RULES && !isDamaged(host);
  }

  #openView(): HashableView | null {
    if (!this.#mayCompare) return null;
    const store = this.#store;
    return { ...this.#host.machine.versions.view(), onError: (error) => this.#onError(error, store) };
  }

  /** Runs `step` in a loop. `step` returns the pause before its next run, in milliseconds. */
  async #runLoop(step: () => number | Promise<number>): Promise<void> {
    const { signal } = this.#stopController;
    for (let pauseMs: number = SCRUB.pauseMs; await sleep(this.#host.options.clock, pauseMs, signal);) {
      const store = this.#store;
      try {
        pauseMs = await step();
      } catch (error) {
        this.#onError(error, store);
        pauseMs = SCRUB_PASS_PAUSE.minMs;
      }
    }
  }

  /**
   * Handles an error from reading `store`. The read path already reports checksum failures, but a wrong entry count or
   * a malformed entry must be reported here.
   */
  #onError(error: unknown, store: OpenStore | null): void {
    if (this.#stopController.signal.aborted || (error as { code?: unknown }).code === 'StateReplaced') return;
    const isMalformed = error instanceof PolderError && error.code === 'MalformedBytes';
    const damage =
      isMalformed && store !== null ? corruptStoreError(store.name, 'an entry is malformed', error) : error;
    if (isCorruptStore(damage)) store?.reportDamage(damage);
    const message = isCorruptStore(damage)
      ? 'a background check has found damage'
      : 'a background check of the store has failed';
    this.#host.options.logger.error({ err: damage }, message);
  }

  #runMaintenanceStep(): number {
    const store = this.#store;
    if (store === null || isDamaged(this.#host) || this.#host.status().isIndexing === true) return IDLE_MS;
    const { damage = null } = store.engine;
    if (damage !== null) throw damage;
    if (store.checksummedEngine.buildIndexes(INDEXING.stepBytes)) return INDEXING.pauseMs;
    return this.#backfill(store) ?? this.#scrub(store);
  }

  /** Runs one backfill step. Returns the pause before the next step, or null if there is nothing to backfill. */
  #backfill(store: OpenStore): number | null {
    const { state } = store.checksummedEngine;
    const isBackfilling = state === 'partial' || (state === 'none' && this.#backfillApprovedStore === store);
    if (isBackfilling !== this.#isBackfilling) {
      const message = isBackfilling ? 'adding checksums to the existing data' : 'all data in the store has checksums';
      this.#host.options.logger.info({ store: store.name }, message);
    }
    this.#isBackfilling = isBackfilling;
    if (!isBackfilling) return null;
    return store.planChecksumBackfill(BACKFILL.stepBytes) ? BACKFILL.pauseMs : BACKFILL.idleMs;
  }

  #scrub(store: OpenStore): number {
    const nowMs = this.#host.options.clock.nowMs();
    if (nowMs < this.#nextPassAtMs) return IDLE_MS;
    this.#passStartedAtMs ??= nowMs;
    const { sizeBytes, isPassComplete } = store.checksummedEngine.scrub(SCRUB.stepBytes);
    this.#scrubbedBytes += sizeBytes;
    if (!isPassComplete) return this.#scrubbedBytes < SCRUB.fastBytes ? SCRUB.fastPauseMs : SCRUB.pauseMs;
    const durationMs = Math.round(nowMs - this.#passStartedAtMs);
    this.#passStartedAtMs = null;
    this.#nextPassAtMs = nowMs + Math.max(SCRUB_PASS_PAUSE.minMs, SCRUB_PASS_PAUSE.factor * durationMs);
    const level = this.#scrubPasses++ === 0 ? 'info' : 'debug';
    this.#host.options.logger[level]({ store: store.name, durationMs }, 'the scrub has found no damage');
    return IDLE_MS;
  }

  async #compareIfDue(): Promise<number> {
    const host = this.#host;
    const store = this.#store;
    const startMs = this.#host.options.clock.nowMs();
    if (!this.#mayCompare || startMs < this.#retryAtMs) return IDLE_MS;
    const needsBackfillApproval =
      store?.checksummedEngine.needsBackfill === true && this.#backfillApprovedStore !== store;
    const isDue = host.status().role === 'leader' && startMs >= this.#nextComparisonAtMs;
    const memberIds = host.clusterMembers.members.filter((member) => !isUnclaimed(member)).map(({ id }) => id);
    if (!needsBackfillApproval && !(isDue && memberIds.length > 1)) return IDLE_MS;
    const collected = await this.#exchange.collect(host.links.reachable().filter((id) => memberIds.includes(id)));
    if (collected === null || !this.#mayCompare) return IDLE_MS;
    const verdict = compareHashes(memberIds, collected.hashes);
    this.#onVerdict(verdict, collected);
    const endMs = this.#host.options.clock.nowMs();
    const pauseMs = Math.max(COMPARE.intervalMs, COMPARE.pauseFactor * (endMs - startMs));
    if (verdict.type === 'agreed') {
      this.#backfillApprovedStore = store;
      this.#retries = 0;
      this.#nextComparisonAtMs = endMs + pauseMs;
    } else {
      this.#retryAtMs = endMs + Math.min(pauseMs, Math.max(COMPARE.retryMs, endMs - startMs) * 2 ** this.#retries++);
    }
    return SCRUB.pauseMs;
  }

  /**
   * Logs the verdict, and raises the alarm after two mismatches with no agreement in between. The alarm stops all
   * writes, so a first mismatch must be confirmed.
   */
  #onVerdict(verdict: HashVerdict, { revision, compacted, hashes }: CollectedHashes): void {
    const { cluster, logger } = this.#host.options;
    this.#comparisonCounts[verdict.type]++;
    const hashesByName = [...hashes].map(([id, hash]) => [this.#host.clusterMembers.nameOf(id), hash] as const);
    const fields = { revision, compactRevision: compacted, hashes: Object.fromEntries(hashesByName) };
    if (verdict.type === 'agreed') this.#hasSeenMismatch = false;
    if (verdict.type !== 'mismatch') {
      logger.info(
        fields,
        verdict.type === 'agreed' ? 'the members’ hashes agree' : 'not all members have sent their hash',
      );
      return;
    }
    if (!this.#hasSeenMismatch) {
      this.#hasSeenMismatch = true;
      this.#retries = 0;
      logger.warn(fields, 'the members’ hashes differ; comparing them again');
      return;
    }
    logger.error({ ...fields, code: 'CorruptCluster' }, `raising the alarm CORRUPT: ${HASH_MISMATCH_REASON}`);
    const ids = verdict.outliers.map((id) => memberId64(cluster, id));
    for (const id of ids.length === 0 ? [0n] : ids) this.#alarms.raise(id);
  }
}
