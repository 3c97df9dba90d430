/** Reads the logs that the page draws from the replicas themselves. */
import type { LogView } from '@polder/core/internal';
import type { LogEntry } from '../run/recording.ts';
import { formatCommand } from './entry-text.ts';

/** How many log entries per member are kept for display. */
export const MAX_LOG_ENTRIES = 16;

export interface ReplicaLog {
  /** The entries up to this index are committed, and a snapshot has replaced them. */
  readonly snapshotIndex: number;
  /** The newest of the later entries. */
  readonly entries: readonly LogEntry[];
}

const textsByCommand = new WeakMap<Uint8Array, string>();

/** Reads the log of a process that replicates the key-value store with Raft or Multi-Paxos. */
export function readStoreLog(process: object, maxEntries = MAX_LOG_ENTRIES): ReplicaLog {
  const { snapshotIndex, listEntries } = (process as { viewLog(): LogView }).viewLog();
  const entries = listEntries()
    .slice(-maxEntries)
    .map(({ index, term, isProposal, command }) => {
      const text = isProposal ? (textsByCommand.get(command) ?? formatCommand(command)) : '';
      if (isProposal) textsByCommand.set(command, text);
      return { index, term, text };
    });
  return { snapshotIndex, entries };
}
