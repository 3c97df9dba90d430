/** Reads the logs that the page draws from the replicas themselves. */
import type { LogView } from '@polder/core/internal';
import type { LogEntry } from '../run/recording.ts';
import { formatCommand } from './entry-text.ts';

export interface ReplicaLog {
  /** The entries up to this index are committed, and a snapshot has replaced them. */
  readonly snapshotIndex: number;
  /** The later entries. */
  readonly entries: readonly LogEntry[];
}

const textsByCommand = new WeakMap<Uint8Array, string>();

/** Reads the log of a process that replicates the key-value store with Raft or Multi-Paxos. */
export function readStoreLog(process: object): ReplicaLog {
  const { snapshotIndex, listEntries } = (process as { viewLog(): LogView }).viewLog();
  const origins = new Set<string>();
  const entries = listEntries().map(({ index, term, origin, command }) => {
    // The repetition of a proposal writes nothing.
    const isWrite =
      origin != null && origins.size < origins.add(`${origin.member}.${origin.boot}.${origin.sequence}`).size;
    if (isWrite && !textsByCommand.has(command)) textsByCommand.set(command, formatCommand(command));
    return { index, term, text: isWrite ? (textsByCommand.get(command) as string) : '' };
  });
  return { snapshotIndex, entries };
}
