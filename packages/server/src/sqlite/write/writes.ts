/** Routes this member's transaction calls to the member that executes them, and handles the write lock's messages. */
import { createHash, randomUUID } from 'node:crypto';
import { type Network, PolderError } from '@polder/core';
import { CHANNELS } from '../../base/channels.ts';
import type { AppliedBatch } from '../machine/batches.ts';
import { NEW_INCARNATION_COMMAND } from '../machine/commands.ts';
import type { SqliteMember } from '../member.ts';
import { sqliteVersion } from '../sql/database.ts';
import { executeStatement } from '../sql/execute.ts';
import type { BoundStatement } from '../sql/types.ts';
import type { Call } from './call.ts';
import { PendingTransactions } from './calls.ts';
import { BatchExecutor } from './executor.ts';
import { decodeFrame, encodeFrame, type Frame } from './frames.ts';
import type { TransactionFunction } from './transaction-runner.ts';
import { LockGrantor, WriteLock } from './write-lock.ts';

/** The id of the built-in transaction that every member has. Its argument is a list of statements. */
export const STATEMENTS_TRANSACTION_ID = 'statements';
const DEFINITION_ID_LENGTH = 16;

/**
 * Returns a transaction's default version: the source text of its function. A bound function has no source text, so it
 * gets a random version that no other member has.
 */
export function defaultVersion(run: (...args: never[]) => unknown): string {
  const source = Function.prototype.toString.call(run);
  return source.endsWith('{ [native code] }') ? randomUUID() : source;
}

export class WriteRouter {
  readonly pendingCalls: PendingTransactions;
  readonly lock: WriteLock;
  readonly #member: SqliteMember;
  readonly #network: Network;
  readonly #executor: BatchExecutor;
  readonly #grantor = new LockGrantor((to, frame) => this.#send(to, frame));
  readonly #transactionNames = new Set<string>();
  readonly #definitions = new Map<string, TransactionFunction>([
    [
      STATEMENTS_TRANSACTION_ID,
      (sql, statements: BoundStatement[]) => statements.map((each) => executeStatement(sql, each)),
    ],
  ]);
  #writerSqliteVersion = sqliteVersion();

  constructor(member: SqliteMember) {
    const { host } = member;
    this.#member = member;
    this.#network = host.openChannel(CHANNELS.sqlite, (from, _directoryId, bytes) =>
      this.#onFrame(from, decodeFrame(bytes)),
    );
    this.lock = new WriteLock((frame) => this.#sendToLeader(frame));
    this.#executor = new BatchExecutor(member, this.lock);
    this.pendingCalls = new PendingTransactions({
      member: member.id,
      acquireIncarnation: async () => (await member.publicApi.proposeAt(NEW_INCARNATION_COMMAND)).index,
      hasOutcome: ({ member: caller, boot, sequence }) =>
        member.machine?.batches.dedupTable.contains(caller, boot, sequence) ?? false,
      // Do not send while the database is under repair, because this member would miss the outcome.
      send: (call) => void (member.machine !== null && this.#sendToLeader({ type: 'Call', call })),
    });
    host.internalEvents.on('leader', () => {
      if (!member.isLeader) this.#executor.clear();
      this.#grantor.clear();
      this.lock.renew();
      this.pendingCalls.retransmitAll();
    });
  }

  /** Registers a transaction, and returns the id that calls use for this name and version. Throws `InvalidOptions`. */
  define(name: string, version: string, run: TransactionFunction): string {
    if (this.#transactionNames.has(name)) {
      throw new PolderError(
        'InvalidOptions',
        `A transaction named ${JSON.stringify(name)} already exists. Use another name.`,
      );
    }
    const definitionId = createHash('sha256')
      .update(JSON.stringify([name, version]))
      .digest('base64')
      .slice(0, DEFINITION_ID_LENGTH);
    this.#transactionNames.add(name);
    this.#definitions.set(definitionId, run);
    return definitionId;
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
    if (frame.type === 'UnknownTransaction') {
      // The leader has no matching transaction function, so this member executes the call itself.
      const call = this.pendingCalls.find(frame.id);
      return void (call !== null && this.#tryEnqueue(call));
    }
    if (!this.#member.isLeader) return;
    if (frame.type === 'Call') {
      if (!this.#tryEnqueue(frame.call)) this.#send(from, { type: 'UnknownTransaction', id: frame.call.id });
    } else if (frame.type === 'LockRequest') this.#grantor.onRequest(from, frame.requestId, performance.now());
    else this.#grantor.onRelease(from, frame.requestId);
  }

  /** Queues the call for execution. Returns false if this member lacks the call's definition. */
  #tryEnqueue(call: Call): boolean {
    const run = this.#definitions.get(call.definitionId);
    if (run !== undefined) this.#executor.add(call, run);
    return run !== undefined;
  }

  onBatch({ outcomes, sqliteVersion: writerVersion }: AppliedBatch): void {
    for (const outcome of outcomes) this.pendingCalls.settle(outcome);
    if (writerVersion === sqliteVersion() || writerVersion === this.#writerSqliteVersion) return;
    this.#writerSqliteVersion = writerVersion;
    const message =
      'another member writes with a different version of SQLite, which may compute indexed expressions differently';
    this.#member.logger.warn(
      { writer: writerVersion, own: sqliteVersion() },
      `${message}: run the same version of Node everywhere`,
    );
  }

  /** Renews and expires lock requests, and drops abandoned calls. Must be called several times a second. */
  tick(): void {
    const { id, host } = this.#member;
    const nowMs = performance.now();
    this.lock.renew();
    this.#grantor.expire(nowMs, (member) => member === id || host.reachable().some((peer) => peer.id === member));
    this.#executor.dropAbandonedCalls(nowMs);
  }
}
