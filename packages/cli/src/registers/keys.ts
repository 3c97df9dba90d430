/** The work of `polder registers list` and `polder registers delete`. */
import type { RegisterOperation, RegisterResponse } from '@polder/client/polder';
import { CommandError } from '../exit-code.ts';
import { formatTable } from '../terminal.ts';

const PARALLEL_DELETIONS = 16;
/** The table shows the first 60 characters of a value. */
const TOO_LONG = /^(.{60}).+/su;
const UNITS = [
  ['d', 86_400],
  ['h', 3_600],
  ['min', 60],
] as const;

export type Send = (operation: RegisterOperation, request: object) => Promise<RegisterResponse>;
export type Entries = NonNullable<RegisterResponse['entries']>;

export async function* listPages(send: Send, prefix: string): AsyncGenerator<Entries> {
  for (let cursor: string | undefined = ''; cursor !== undefined;) {
    const page: RegisterResponse = await send('range', { prefix, cursor });
    yield page.entries ?? [];
    cursor = page.cursor;
  }
}

/** Deletes a register of either kind, and returns whether this member had it. */
export async function deleteKey(send: Send, key: string, options: object): Promise<boolean> {
  const { value, valueBase64, siblings, context, isMismatch } = await readEitherKind(send, key);
  // A plain key is deleted even if it is missing here, because another member may have it.
  if (siblings?.length !== 0) await send('delete', { key, context, ...options });
  return isMismatch || (siblings?.length ?? 0) > 0 || typeof (value ?? valueBase64) === 'string';
}

/** `isMismatch` means that the key holds only the kind of value that its bucket does not serve. A plain deletion removes that. */
async function readEitherKind(send: Send, key: string): Promise<Partial<RegisterResponse> & { isMismatch: boolean }> {
  const hasCode = (error: unknown, code: string): boolean =>
    error instanceof CommandError && (error.cause as { code?: string } | undefined)?.code === code;
  try {
    const response = await send('read', { key }).catch((error: unknown) =>
      hasCode(error, 'SiblingsOnly') ? send('siblings', { key }) : Promise.reject(error),
    );
    return { ...response, isMismatch: false };
  } catch (error) {
    if (hasCode(error, 'BucketMismatch')) return { isMismatch: true };
    throw error;
  }
}

/** Deletes the listed registers under a prefix. Calls `onDeleted` for each, so that a failure can say how far it came. */
export async function deletePrefix(send: Send, prefix: string, options: object, onDeleted: () => void): Promise<void> {
  for await (const entries of listPages(send, prefix)) {
    const keys = [...new Set(entries.map(({ key }) => key))];
    while (keys.length > 0) {
      const results = await Promise.allSettled(
        keys.splice(0, PARALLEL_DELETIONS).map((key) => deleteKey(send, key, options).then(onDeleted)),
      );
      for (const result of results) if (result.status === 'rejected') throw result.reason;
    }
  }
}

export function formatEntries(entries: Entries): string {
  const cells = entries.map(({ key, value, valueBase64 = '', ttlMs }) => {
    const text = value ?? `(${Buffer.byteLength(valueBase64, 'base64')} bytes)`;
    const shown = text.replace(TOO_LONG, '$1…');
    return [key, ttlMs === undefined ? 'never' : formatTimeLeft(ttlMs), shown];
  });
  return formatTable(['KEY', 'EXPIRES', 'VALUE'], cells);
}

export function formatTimeLeft(ttlMs: number): string {
  const seconds = Math.ceil(ttlMs / 1_000);
  const [unit, unitSeconds] = UNITS.find(([, each]) => seconds >= 2 * each) ?? ['s', 1];
  return `in ${Math.round(seconds / unitSeconds)} ${unit}`;
}
