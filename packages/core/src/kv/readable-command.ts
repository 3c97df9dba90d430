/** Decodes the store's commands for a listing of the log. */
import { text } from '../base/bytes.ts';
import { isEpochChange } from '../consensus/epochs.ts';
import { decodeKvRequest } from './codec.ts';

/** A request to the store, with keys and values as text wherever they are UTF-8. */
export interface StoreCommand {
  readonly type: string;
  readonly [field: string]: unknown;
}

export function decodeStoreCommand(bytes: Uint8Array): { readonly command: StoreCommand } | null {
  return isEpochChange(bytes) ? null : { command: toReadable(decodeKvRequest(bytes)) as StoreCommand };
}

/** Leaves out the fields that are not set. Lease ids become strings, because JSON has no such large integers. */
function toReadable(value: unknown): unknown {
  if (value instanceof Uint8Array) return toTextOrNumbers(value);
  if (Array.isArray(value)) return value.map(toReadable);
  if (typeof value === 'bigint') return String(value);
  if (typeof value !== 'object' || value === null) return value;
  const fields = Object.entries(value).filter(([, field]) => field !== undefined && field !== false && field !== 0n);
  return Object.fromEntries(fields.map(([name, field]) => [name, toReadable(field)]));
}

function toTextOrNumbers(bytes: Uint8Array): string | number[] {
  try {
    return text(bytes);
  } catch {
    return [...bytes];
  }
}
