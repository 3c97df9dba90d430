import { performance } from 'node:perf_hooks';
import type { DriverEvent, DriverStatus } from '@polder/core/internal';
import type { Logger } from 'pino';
import type { Exposition } from './exposition.ts';

interface Transfer {
  readonly index: number;
  readonly startedAtMs: number;
  bytes: number;
  /** Whether the last chunk was sent. */
  isComplete: boolean;
}

type EventOfType<Type> = Extract<DriverEvent, { type: Type }>;

/** Logs and counts what a driver reports: disk stalls, corruption, repairs and snapshot transfers. */
export class DriverEvents {
  readonly #logger: Pick<Logger, 'info' | 'warn' | 'error'>;
  readonly #counts = {
    stalls: 0,
    corruptions: 0,
    repairs: 0,
    sent: 0,
    abandoned: 0,
    installed: 0,
    sentBytes: 0,
    receivedBytes: 0,
  };
  /** Outgoing transfers, by peer. */
  readonly #outgoingTransfers = new Map<number, Transfer>();
  #incomingTransfer: Transfer | null = null;

  constructor(logger: Pick<Logger, 'info' | 'warn' | 'error'>) {
    this.#logger = logger;
  }

  record(event: DriverEvent, getMemberName: (member: number) => string): void {
    switch (event.type) {
      case 'diskStalled':
        this.#counts.stalls++;
        return this.#logger.warn(
          { code: 'DiskStalled' },
          'the disk has stalled: a write is not completing, or is waiting for space',
        );
      case 'diskResumed':
        return this.#logger.info('the disk is completing writes again');
      case 'damageFound':
        return this.#onDamageFound(event);
      case 'repaired':
        this.#counts.repairs++;
        return this.#logger.warn({ code: 'StoreRepaired', index: event.index }, 'the data is repaired; check the disk');
      case 'storeMissing':
        this.#counts.corruptions++;
        this.#counts.repairs++;
        return this.#logger.warn(
          { code: 'StoreRepaired' },
          'the store was missing, and is being rebuilt from the log; check the disk',
        );
      case 'chunkSent':
        return this.#onChunkSent(event, getMemberName);
      case 'sendingEnded':
        return this.#onSendingEnded(event.to, getMemberName);
      case 'chunkReceived':
        return this.#onChunkReceived(event);
      case 'snapshotInstalled':
        this.#counts.installed++;
        this.#logger.info(summarize(this.#incomingTransfer ?? newTransfer(event.index)), 'installed a snapshot');
        this.#incomingTransfer = null;
    }
  }

  #onDamageFound({ code, message, repairs: willRepair }: EventOfType<'damageFound'>): void {
    this.#counts.corruptions++;
    // Log only if a repair follows; otherwise the member stops and logs the error itself. Include the message only for
    // `CorruptStore`: the other messages give advice that does not apply during a repair.
    if (willRepair)
      this.#logger.error(
        { code, ...(code === 'CorruptStore' && { cause: message }) },
        'the data is damaged; this member serves no requests until the data is repaired from the leader',
      );
  }

  #onChunkSent(
    { to, index, bytes, isLast }: EventOfType<'chunkSent'>,
    getMemberName: (member: number) => string,
  ): void {
    let transfer = this.#outgoingTransfers.get(to);
    if (transfer === undefined || index > transfer.index) {
      transfer = newTransfer(index);
      this.#outgoingTransfers.set(to, transfer);
      this.#logger.info({ peer: getMemberName(to), index }, 'sending a snapshot');
    }
    transfer.bytes += bytes;
    transfer.isComplete ||= isLast;
    this.#counts.sentBytes += bytes;
  }

  #onSendingEnded(to: number, getMemberName: (member: number) => string): void {
    const transfer = this.#outgoingTransfers.get(to);
    if (transfer === undefined) return;
    this.#outgoingTransfers.delete(to);
    this.#counts[transfer.isComplete ? 'sent' : 'abandoned']++;
    this.#logger.info(
      { peer: getMemberName(to), ...summarize(transfer) },
      transfer.isComplete ? 'sent a snapshot' : 'abandoned a snapshot',
    );
  }

  #onChunkReceived({ index, bytes }: EventOfType<'chunkReceived'>): void {
    if (this.#incomingTransfer?.index !== index) {
      this.#incomingTransfer = newTransfer(index);
      this.#logger.info({ index }, 'receiving a snapshot');
    }
    this.#incomingTransfer.bytes += bytes;
    this.#counts.receivedBytes += bytes;
  }

  write(out: Exposition, { isDiskStalled, isRepairing }: DriverStatus): void {
    const { stalls, corruptions, repairs, sent, abandoned, installed, sentBytes, receivedBytes } = this.#counts;
    out.gauge('polder_disk_stalled', 'Whether a write to the log or the store is overdue.', isDiskStalled ? 1 : 0);
    out.counter('polder_disk_stalls_total', 'Times that the disk has stalled.', stalls);
    out.gauge('polder_store_repairing', 'Whether this member is replacing its damaged data.', isRepairing ? 1 : 0);
    out.counter('polder_store_damages_total', 'Times that this member has found its data damaged.', corruptions);
    out.counter('polder_store_repairs_total', 'Completed repairs.', repairs);
    out.gauge('polder_snapshots_sending', 'Snapshots that are being sent to peers.', this.#outgoingTransfers.size);
    out.counter('polder_snapshots_sent_total', 'Snapshots that were sent in full.', sent);
    out.counter('polder_snapshots_abandoned_total', 'Transfers that ended before the last chunk.', abandoned);
    out.counter('polder_snapshots_installed_total', 'Snapshots installed from a leader.', installed);
    out.counter('polder_snapshot_sent_bytes_total', 'Bytes of snapshots sent to peers.', sentBytes);
    out.counter('polder_snapshot_received_bytes_total', 'Bytes of snapshots received.', receivedBytes);
  }
}

function newTransfer(index: number): Transfer {
  return { index, startedAtMs: performance.now(), bytes: 0, isComplete: false };
}

function summarize({ index, bytes, startedAtMs }: Transfer): { index: number; bytes: number; ms: number } {
  return { index, bytes, ms: Math.round(performance.now() - startedAtMs) };
}
