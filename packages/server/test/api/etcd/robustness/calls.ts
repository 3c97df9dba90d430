import * as rpc from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcClient } from '@polder/client/internal/grpc/client';
import { onTestFinished } from 'vitest';
import { Client } from '../../../client.ts';
import { createWatchClient, type WatchStream } from '../../../watch-client.ts';

export const ALL_KEYS = { key: Buffer.from([0]), range_end: Buffer.from([0]) };

interface HasClientUrl {
  readonly clientUrl: string | null;
}

/** Connects to a member. The connection is closed after the test. */
export async function connectClient({ clientUrl }: HasClientUrl): Promise<Client> {
  const { hostname, port, href } = new URL(clientUrl ?? '');
  const client = new Client(await GrpcClient.connect(hostname, Number(port), 60_000), href);
  onTestFinished(() => client.close());
  return client;
}

/** Opens a stream with one watch, and waits until the watch is created. */
export async function openWatch({ clientUrl }: HasClientUrl, request: object): Promise<WatchStream> {
  const client = createWatchClient(new URL(clientUrl ?? '').host);
  const stream = client.open();
  onTestFinished(() => {
    stream.abort();
    client.close();
  });
  stream.create(request);
  await stream.next();
  return stream;
}

/** Returns the member's revision and the hash of all its versions, after a linearizable read. */
export async function readState(client: Client): Promise<{ revision: bigint | undefined; hash: number }> {
  await client.get('any');
  const { header, hash } = rpc.HashKVResponse.decode(await client.call('Maintenance/HashKV', rpc.HashKVRequest));
  return { revision: header?.revision, hash };
}

/** Reads events up to and including revision `last`, and returns their revisions. */
export async function readRevisionsThrough(stream: WatchStream, last: number): Promise<number[]> {
  const revisions: number[] = [];
  while ((revisions.at(-1) ?? 0) < last) {
    const { events, canceled } = await stream.next();
    if (canceled) throw new Error(`the watch was canceled after revision ${revisions.at(-1)}`);
    revisions.push(...events.map(({ kv }) => Number(kv.mod_revision)));
  }
  return revisions;
}

export function inclusiveRange(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_, index) => first + index);
}
