import { once } from 'node:events';
import { createServer, type Http2Server, type Http2Session } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { clientFor } from '../cluster/clients.ts';
import type { LocatedCluster } from '../cluster/locate.ts';
import { ExitCode } from '../exit-code.ts';
import { callCluster } from '../kv/call-cluster.ts';
import { addressOfNobody } from '../nobody.test-support.ts';
import { type OperationOutcome, RecordedClient, Recorder } from './recorded-client.ts';

type Refusal = readonly [code: number, message: string];

const TIMEOUT_MS = 1_000;
/** gRPC's frame around a message whose fields all have their default. */
const EMPTY = Buffer.alloc(5);
const UNCLEAR: readonly Refusal[] = [
  [14, 'connection lost'],
  [4, 'no answer'],
  [2, 'no code that anybody knows'],
];
const INVALID: Refusal = [3, 'etcdserver: key is not provided'];
const LEADERLESS: Refusal = [14, 'etcdserver: no leader'];

let server: Http2Server;
let url: string;
/** Nobody listens there. */
let nobody: string;
/** What the member answers to the next calls. Afterwards they succeed. */
let refusals: Refusal[];
/** Number of calls that the member has received. */
let calls: number;

beforeEach(async () => {
  refusals = [];
  calls = 0;
  const opened = new Set<Http2Session | undefined>();
  server = createServer();
  server.on('stream', (stream, { ':path': path }) => {
    // A client begins with questions of its own: for the members, and whether it may read.
    const isQuestion = path === '/etcdserverpb.Cluster/MemberList' || !opened.has(stream.session);
    if (path !== '/etcdserverpb.Cluster/MemberList') opened.add(stream.session);
    if (!isQuestion) calls++;
    const [code, message] = (isQuestion ? undefined : refusals.shift()) ?? [0, ''];
    stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, { waitForTrailers: true });
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': String(code), 'grpc-message': message }));
    stream.end(code === 0 ? EMPTY : undefined);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  nobody = `http://${await addressOfNobody()}`;
});

afterEach(() => void server.close());

/** Answers every call with `refusal`. */
function always(refusal: Refusal): void {
  refusals = Array.from({ length: 1_000 }, () => refusal);
}

async function outcome(f: 'read' | 'write' | 'cas', at = url): Promise<OperationOutcome['type']> {
  const client = new RecordedClient(new Recorder());
  const member = clientFor([at]);
  const operate = {
    read: () => client.read(member, 'a', TIMEOUT_MS),
    write: () => client.write(member, 'a', '1', TIMEOUT_MS),
    cas: () => client.cas(member, 'a', '1', '2', TIMEOUT_MS),
  };
  const found = await operate[f]();
  member.close();
  return found.type;
}

function command(type: 'read' | 'write', ...urls: readonly string[]): Promise<unknown> {
  const members = urls.map((each) => ({ name: 'm', url: each, pid: null }));
  const located: LocatedCluster = { local: null, members };
  const key = { key: Buffer.from('a') };
  return callCluster(located, type, type === 'read' ? 'range' : 'put', key, { timeoutMs: TIMEOUT_MS });
}

test('a write that timed out, lost its connection or failed in another way is unknown, not failed (R23)', async () => {
  for (const refusal of UNCLEAR) {
    refusals = [refusal, refusal, refusal];
    expect(await outcome('write')).toBe('info');
    expect(await outcome('cas')).toBe('info');
    const message = expect.stringContaining('The write may have been applied') as string;
    await expect(command('write', url)).rejects.toMatchObject({ exitCode: ExitCode.unknown, message });
  }
});

test('a write without a leader has failed, is tried again, and says what the cluster needs', async () => {
  always(LEADERLESS);
  expect(await outcome('write')).toBe('fail');
  expect(calls).toBeGreaterThan(1);
  const message = expect.stringMatching(/^No leader, so nothing was written. More than half/) as string;
  await expect(command('write', url)).rejects.toMatchObject({ exitCode: ExitCode.failure, message });
});

test('reports the rejection of one member rather than a failure to connect to another', async () => {
  always(LEADERLESS);
  const message = expect.stringMatching(/^No leader/) as string;
  await expect(command('write', url, nobody)).rejects.toMatchObject({ exitCode: ExitCode.failure, message });
});

test('a write to a full store says how to free space', async () => {
  refusals = [[8, 'etcdserver: mvcc: database space exceeded']];
  await expect(command('write', url)).rejects.toThrow(/nothing was written. Delete keys \(polder del .*polder compact/);
});

test('a read of a revision that does not exist yet says what to do', async () => {
  refusals = [[11, 'etcdserver: mvcc: required revision is a future revision']];
  await expect(command('read', url)).rejects.toThrow('not reached that revision yet. Choose an earlier one');
});

test('a write that was never sent, or that was rejected, has failed', async () => {
  expect(await outcome('write', nobody)).toBe('fail');
  refusals = [INVALID, INVALID];
  expect(await outcome('write')).toBe('fail');
  await expect(command('write', url)).rejects.toMatchObject({ exitCode: ExitCode.failure, message: INVALID[1] });
});

test('after it was sent, only a read is retried (R23)', async () => {
  const [unavailable] = UNCLEAR as [Refusal];
  refusals = [unavailable];
  expect(await outcome('read')).toBe('ok');
  expect(calls).toBe(2);
  refusals = [unavailable];
  expect(await outcome('write')).toBe('info');
  expect(calls).toBe(3);
  refusals = [INVALID];
  expect(await outcome('read')).toBe('fail');
  expect(calls).toBe(4);
});
