/** Turns a member's log into plain objects for people. */
import type { LogView } from '../consensus/log-view.ts';
import { isVersionUpgrade } from '../consensus/rules-version.ts';

/** One entry of a member's log. A list of them suits `console.table`. */
export type LogRow<Command> = LogPosition &
  (
    | { readonly type: 'command'; readonly command: Command }
    | {
        /**
         * A `snapshot` has replaced all entries up to its index. A new leader appends a `no-op`. With `internal`
         * entries, the members agree on versions, compare their states, or open sessions.
         */
        readonly type: 'snapshot' | 'no-op' | 'configuration' | 'internal';
        readonly command?: undefined;
      }
  );

interface LogPosition {
  /** Under PBFT, the sequence number of the command's batch. */
  readonly index: number;
  /** Raft's term, the ballot of Multi-Paxos, or PBFT's view. Null for a snapshot. */
  readonly term: number | null;
  /** Whether this member knows that the entry is committed. */
  readonly committed: boolean;
}

/** `decode` returns null for a command that Polder has proposed itself. */
export function listLog<Command>(
  { snapshotIndex, listEntries }: LogView,
  decode: (bytes: Uint8Array) => { readonly command: Command } | null,
): LogRow<Command>[] {
  const rows = listEntries().map(({ index, term, isProposal, command: bytes, committed }): LogRow<Command> => {
    if (!isProposal) return { index, term, type: bytes.length === 0 ? 'no-op' : 'configuration', committed };
    const decoded = isVersionUpgrade(bytes) ? null : decode(bytes);
    if (decoded === null) return { index, term, type: 'internal', committed };
    return { index, term, type: 'command', committed, command: printInFull(decoded.command) };
  });
  if (snapshotIndex > 0) rows.unshift({ index: snapshotIndex, term: null, type: 'snapshot', committed: true });
  return rows;
}

/** Node's `console.table` would print `[Object]` for a command with more than two fields. */
function printInFull<Command>(command: Command): Command {
  if (!Object.isExtensible(command) || Object.getPrototypeOf(command) !== Object.prototype) return command;
  const print = (_depth: number, options: object, inspect: (value: unknown, options: object) => string): string =>
    inspect({ ...command }, { ...options, depth: 4, compact: true, breakLength: Infinity });
  return Object.defineProperty(command, Symbol.for('nodejs.util.inspect.custom'), { value: print });
}
