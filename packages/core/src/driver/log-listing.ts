/** Turns a member's log into plain objects for people. */
import { equalBytes, text, utf8 } from '../base/bytes.ts';
import { isEpochChange } from '../consensus/epochs.ts';
import type { LogView } from '../consensus/log-view.ts';
import { isVersionUpgrade } from '../consensus/rules-version.ts';
import { decodeKvRequest } from '../kv/index.ts';

/** One entry of a member's log. A list of them suits `console.table`. */
export interface LogRow<Command> {
  /** Under PBFT, the sequence number of the command's batch. */
  readonly index: number;
  /** Raft's term, the ballot of Multi-Paxos, or PBFT's view. Null for a snapshot. */
  readonly term: number | null;
  /**
   * A `snapshot` has replaced all entries up to its index. A new leader appends a `no-op`. With `internal` entries, the
   * members agree on versions, compare their states, or open sessions.
   */
  readonly type: 'command' | 'snapshot' | 'no-op' | 'configuration' | 'internal';
  /** Present if the type is `command`. */
  readonly command?: Command;
  /** Whether this member knows that the entry is committed. */
  readonly committed: boolean;
}

/** A request to the store, with keys and values as text wherever they are UTF-8. */
export interface StoreCommand {
  readonly type: string;
  readonly [field: string]: unknown;
}

/** `decode` returns null for a command that Polder has proposed itself. */
export function listLog<Command>(
  { snapshotIndex, entries }: LogView,
  decode: (bytes: Uint8Array) => { readonly command: Command } | null,
): LogRow<Command>[] {
  const rows = entries.map(({ index, term, isProposal, command: bytes, committed }): LogRow<Command> => {
    if (!isProposal) return { index, term, type: bytes.length === 0 ? 'no-op' : 'configuration', committed };
    const decoded = isVersionUpgrade(bytes) ? null : decode(bytes);
    if (decoded === null) return { index, term, type: 'internal', committed };
    return { index, term, type: 'command', committed, command: printInFull(decoded.command) };
  });
  if (snapshotIndex > 0) rows.unshift({ index: snapshotIndex, term: null, type: 'snapshot', committed: true });
  return rows;
}

export function decodeStoreCommand(bytes: Uint8Array): { readonly command: StoreCommand } | null {
  return isEpochChange(bytes) ? null : { command: toReadable(decodeKvRequest(bytes)) as StoreCommand };
}

/** Leaves out the fields that are not set. Lease ids become strings, because JSON has no such large integers. */
function toReadable(value: unknown): unknown {
  if (value instanceof Uint8Array) return equalBytes(utf8(text(value)), value) ? text(value) : [...value];
  if (Array.isArray(value)) return value.map(toReadable);
  if (typeof value === 'bigint') return String(value);
  if (typeof value !== 'object' || value === null) return value;
  const fields = Object.entries(value).filter(([, field]) => field !== undefined && field !== false && field !== 0n);
  return Object.fromEntries(fields.map(([name, field]) => [name, toReadable(field)]));
}

/** Node's `console.table` would print `[Object]` for a command with more than two fields. */
function printInFull<Command>(command: Command): Command {
  if (!Object.isExtensible(command) || Object.getPrototypeOf(command) !== Object.prototype) return command;
  const print = (_depth: number, options: object, inspect: (value: unknown, options: object) => string): string =>
    inspect({ ...command }, { ...options, depth: 4, compact: true, breakLength: Infinity });
  return Object.defineProperty(command, Symbol.for('nodejs.util.inspect.custom'), { value: print });
}
