/** Connects this member's transaction calls with the applied batches, and routes the write lock's messages. */
import type { Network } from '@polder/core';
import { DEFAULT_TIMING } from '@polder/core/internal';
import { CHANNELS } from '../../base/channels.ts';
import type { AppliedBatch } from '../machine/batches.ts';
import type { SqliteMember } from '../member.ts';
import { sqliteVersion } from '../sql/database.ts';
import type { PendingTransactions } from './calls.ts';
import { BatchExecutor } from './executor.ts';
import { decodeFrame, encodeFrame, type Frame } from './frames.ts';
import { LockGrantor, WriteLock } from './write-lock.ts';

export class WriteRouter {
  readonly pendingCalls: PendingTransactions;
  readonly lock: WriteLock;
  readonly #member: SqliteMember;
  readonly #network: Network;
  readonly #grantor: LockGrantor;
  #writerSqliteVersion = sqliteVersion();

  constructor(member: SqliteMember) {
    const { host } = member;
    this.#member = member;
    this.#network = host.openChannel(CHANNELS.sqlite, (from, _directoryId, bytes) =>
      this.#onFrame(from, decodeFrame(bytes)),
    );
    this.lock = new WriteLock((frame) => this.#sendToLeader(frame));
    const { electionTimeoutUs = DEFAULT_TIMING.electionTimeoutUs } = host.options.timing ?? {};
    this.#grantor = new LockGrantor((to, frame) => this.#send(to, frame), electionTimeoutUs / 1_000);
    this.pendingCalls = new BatchExecutor(member, this.lock).calls;
    host.internalEvents.on('leader', () => {
      this.#grantor.clear();
      this.lock.renew();
    });
  }

  #sendToLeader(frame: Frame): void {
    const { leader } = this.#member.host.status();
    if (leader !== 0) this.#send(leader, frame);
  }

  #send(to: number, frame: Frame): void {
    if (to === this.#member.id) this.#onFrame(to, frame);
    else this.#network.send(to, encodeFrame(frame));
  }

  #onFrame(from: number, frame: Frame | null): void {
    if (frame === null || this.#member.closeSignal.aborted) return;
    if (frame.type === 'LockGrant') return this.lock.onGrant(frame.requestId);
    if (!this.#member.isLeader) return;
    if (frame.type === 'Call') this.#send(from, { type: 'UnknownTransaction', id: frame.id });
    else if (frame.type === 'LockRequest') this.#grantor.onRequest(from, frame, performance.now());
    else if (frame.type === 'LockRelease') this.#grantor.onRelease(from, frame.requestId);
  }

  onBatch({ outcomes, sqliteVersion: writerVersion }: AppliedBatch): void {
    for (const outcome of outcomes) this.pendingCalls.onOutcome(outcome);
    if (writerVersion === sqliteVersion() || writerVersion === this.#writerSqliteVersion) return;
    this.#writerSqliteVersion = writerVersion;
    const message =
      'another member writes with a different version of SQLite, which may compute indexed expressions differently';
    this.#member.logger.warn(
      { writer: writerVersion, own: sqliteVersion() },
      `${message}: run the same version of Node everywhere`,
    );
  }

  /** Renews and expires lock requests. Must be called several times a second. */
  tick(): void {
    const { id, host } = this.#member;
    const nowMs = performance.now();
    this.lock.renew();
    this.#grantor.expire(nowMs, (member) => member === id || host.reachable().some((peer) => peer.id === member));
  }
}
