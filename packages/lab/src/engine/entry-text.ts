/** Short labels for the log entries of a replicated store. */
import { decodeKvRequest, type Entry, type KvRequest, type RequestOp, text } from '@polder/core/internal';
import type { LogEntry } from '../run/recording.ts';

const EMPTY = new Uint8Array();

export function toLogEntry({ index, term, origin, command }: Entry): LogEntry {
  return { index, term, text: origin === null ? '' : formatCommand(command) };
}

/** Returns the label of the first write, with an ellipsis if there are more. */
export function formatEntries(entries: readonly Entry[]): string {
  const [firstLabel = '', ...otherLabels] = entries
    .map((entry) => toLogEntry(entry).text)
    .filter((each) => each !== '');
  return otherLabels.length === 0 ? firstLabel : `${firstLabel} …`;
}

export function formatCommand(command: Uint8Array): string {
  return formatRequest(decodeKvRequest(command));
}

function formatRequest(request: KvRequest | RequestOp): string {
  switch (request.type) {
    case 'put': {
      const value = text(request.value ?? EMPTY);
      return value === '' ? text(request.key) : `${text(request.key)}=${value}`;
    }
    case 'deleteRange':
      return `no ${text(request.key)}`;
    case 'txn': {
      const [first] = request.success;
      return first === undefined ? 'txn' : formatRequest(first);
    }
    default:
      return request.type;
  }
}
