/** `polder watch`. When a member fails, the client continues the watch at another member. */

import type { Change, Entry } from '@polder/client';
import { ClientError } from '@polder/client/etcd';
import { createEtcdClient } from '../cluster/clients.ts';
import { DEFAULT_TIMEOUT_MS, type LocatedCluster } from '../cluster/locate.ts';
import { CommandError, ExitCode, messageOf } from '../exit-code.ts';
import { asCommandError, callCluster } from '../kv/call-cluster.ts';
import type { Terminal } from '../terminal.ts';
import { encodeRangeEnd, encodeRangeStart, keyValueJson, textOrBase64, writeLine } from './kv.ts';

export interface WatchOptions {
  readonly prefix?: boolean;
  readonly rev?: number;
  readonly prevKv?: boolean;
  readonly json?: boolean;
}

interface Range {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

export async function watch(
  cluster: LocatedCluster,
  key: string,
  end: string | undefined,
  options: WatchOptions,
  terminal: Terminal,
  signal: AbortSignal,
): Promise<void> {
  const range = { key: encodeRangeStart(key), rangeEnd: encodeRangeEnd(key, end, options) };
  const nextRevision = 1 + (await readRevision(cluster, range));
  const firstRevision = options.rev ?? nextRevision;
  if (firstRevision > nextRevision)
    terminal.progress(`Waiting for revision ${firstRevision}. The store is at ${nextRevision - 1}.`);
  let isDisconnected = false;
  const client = createEtcdClient(
    cluster.members.map(({ url }) => url),
    {
      waitForReady: true,
      onConnection: ({ type, endpoint, reason }) => {
        if (type === 'down') terminal.progress(`${endpoint}: ${reason}. Looking for another member.`);
        else if (isDisconnected) terminal.progress(`${endpoint} continues the watch.`);
        isDisconnected = type === 'down';
      },
    },
  );
  try {
    const changes = client.watch(range, {
      from: Math.min(firstRevision, nextRevision),
      previous: options.prevKv ?? false,
      signal,
    });
    for await (const change of changes) if (change.revision >= firstRevision) print(change, options, terminal);
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    if (error.code !== 'Compacted') throw asCommandError('read', error);
    const text = `The next changes were compacted. Read the keys, then watch from --rev ${error.from}.`;
    throw new CommandError(ExitCode.failure, text, { cause: error });
  } finally {
    client.close();
  }
}

/**
 * Returns the store's current revision. Fails if there is no leader, whereas a running watch would wait for an
 * election.
 */
async function readRevision(cluster: LocatedCluster, { key }: Range): Promise<number> {
  try {
    const request = { key, countOnly: true };
    const response = await callCluster(cluster, 'read', 'range', request, { timeoutMs: DEFAULT_TIMEOUT_MS });
    return Number(response.header?.revision ?? 0);
  } catch (error) {
    const { code } = ((error as CommandError).cause ?? {}) as Partial<ClientError>;
    if (code !== 'NoLeader' && code !== 'Timeout') throw error;
    throw new CommandError(ExitCode.noCluster, messageOf(error), { cause: error });
  }
}

/** Prints a change as etcdctl does: its type, the previous value if requested, and the new value. */
function print(change: Change, { json = false }: WatchOptions, terminal: Terminal): void {
  const { type, keyBytes, revision, previous } = change;
  if (json) {
    const keyFields = { ...textOrBase64('key', keyBytes), revision };
    const currentFields = type === 'put' ? { kv: keyValueJson(toStoredKey(change.entry)) } : {};
    const previousFields = previous === undefined ? {} : { prevKv: keyValueJson(toStoredKey(previous)) };
    return terminal.data(JSON.stringify({ type, ...keyFields, ...currentFields, ...previousFields }));
  }
  terminal.data(type === 'put' ? 'PUT' : 'DELETE');
  const value = type === 'put' ? change.entry.bytes : new Uint8Array(0);
  for (const bytes of previous === undefined ? [value] : [previous.bytes, value]) {
    writeLine(terminal, keyBytes);
    writeLine(terminal, bytes);
  }
}

/** Converts the client library's `Entry` to the form that `keyValueJson` takes. */
export function toStoredKey({
  keyBytes: key,
  bytes: value,
  revision: modRevision,
  createRevision,
  version,
  lease,
}: Entry) {
  return { key, value, modRevision, createRevision, version, lease };
}
