import { once } from 'node:events';
import { createServer, type Http2Server, type Http2Session, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { unusedAddress } from '../../test/unused-address.ts';
import { createEtcdClient } from '../cluster/clients.ts';
import type { LocatedCluster } from '../cluster/locate.ts';
import { ExitCode } from '../exit-code.ts';
import { callCluster } from '../kv/call-cluster.ts';
import { type OperationOutcome, RecordedClient, Recorder } from './recorded-client.ts';

type ErrorStatus = readonly [code: number, message: string];

const TIMEOUT_MS = 1_000;
/** A gRPC frame with an empty message, in which every field has its default value. */
const EMPTY_FRAME = Buffer.alloc(5);
const AMBIGUOUS_ERRORS: readonly ErrorStatus[] = [
  [14, 'connection lost'],
  [4, 'no answer'],
  [2, 'unrecognized error'],
];
const INVALID_ARGUMENT: ErrorStatus = [3, 'etcdserver: key is not provided'];
const NO_LEADER: ErrorStatus = [14, 'etcdserver: no leader'];

let server: Http2Server;
let url: string;
/** A URL on which nothing listens. */
let unreachableUrl: string;
/** The errors that the member returns for the next requests. Later requests succeed. */
let errorStatuses: ErrorStatus[];
/** Number of requests that the member has received. */
let requestCount: number;

beforeEach(async () => {
  errorStatuses = [];
  requestCount = 0;
  const seenSessions = new Set<Http2Session | undefined>();
  server = createServer();
  server.on('stream', (stream: ServerHttp2Stream, { ':path': path }) => {
    // A client first sends setup requests: a member list and a check of its read permission.
    const isSetupRequest = path === '/etcdserverpb.Cluster/MemberList' || !seenSessions.has(stream.session);
    if (path !== '/etcdserverpb.Cluster/MemberList') seenSessions.add(stream.session);
    if (!isSetupRequest) requestCount++;
    const [code, message] = (isSetupRequest ? undefined : errorStatuses.shift()) ?? [0, ''];
    stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, { waitForTrailers: true });
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': String(code), 'grpc-message': message }));
    stream.end(code === 0 ? EMPTY_FRAME : undefined);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  unreachableUrl = `http://${await unusedAddress()}`;
});

afterEach(() => void server.close());

/** Fails every request with `status`. */
function alwaysFailWith(status: ErrorStatus): void {
  errorStatuses = Array.from({ length: 1_000 }, () => status);
}

async function runOperation(f: 'read' | 'write' | 'cas', target = url): Promise<OperationOutcome['type']> {
  const client = new RecordedClient(new Recorder());
  const etcdClient = createEtcdClient([target]);
  const operations = {
    read: () => client.read(etcdClient, 'a', TIMEOUT_MS),
    write: () => client.write(etcdClient, 'a', '1', TIMEOUT_MS),
    cas: () => client.cas(etcdClient, 'a', '1', '2', TIMEOUT_MS),
  };
  const result = await operations[f]();
  etcdClient.close();
  return result.type;
}

function runCommand(type: 'read' | 'write', ...urls: readonly string[]): Promise<unknown> {
  const members = urls.map((each) => ({ name: 'm', url: each, pid: null }));
  const cluster: LocatedCluster = { local: null, members };
  const key = { key: Buffer.from('a') };
  return callCluster(cluster, type, type === 'read' ? 'range' : 'put', key, { timeoutMs: TIMEOUT_MS });
}

test('a write’s outcome is unknown after a timeout, lost connection or unrecognized error (R23)', async () => {
  for (const status of AMBIGUOUS_ERRORS) {
    errorStatuses = [status, status, status];
    expect(await runOperation('write')).toBe('info');
    expect(await runOperation('cas')).toBe('info');
    const message = expect.stringContaining('The write may have been applied') as string;
    await expect(runCommand('write', url)).rejects.toMatchObject({ exitCode: ExitCode.unknown, message });
  }
});

test('without a leader, a write is retried, then fails definitively with a hint about the quorum', async () => {
  alwaysFailWith(NO_LEADER);
  expect(await runOperation('write')).toBe('fail');
  expect(requestCount).toBeGreaterThan(1);
  const message = expect.stringMatching(/no leader, so nothing was written. More than half/) as string;
  await expect(runCommand('write', url)).rejects.toMatchObject({ exitCode: ExitCode.failure, message });
});

test('reports one member’s rejection rather than another member’s connection failure', async () => {
  alwaysFailWith(NO_LEADER);
  const message = expect.stringMatching(/no leader/) as string;
  await expect(runCommand('write', url, unreachableUrl)).rejects.toMatchObject({ exitCode: ExitCode.failure, message });
});

test('the error for a write to a full store says how to free space', async () => {
  errorStatuses = [[8, 'etcdserver: mvcc: database space exceeded']];
  await expect(runCommand('write', url)).rejects.toThrow(
    /nothing was written. Delete keys \(polder del .*polder compact/,
  );
});

test('the error for a read at a future revision suggests an earlier revision', async () => {
  errorStatuses = [[11, 'etcdserver: mvcc: required revision is a future revision']];
  await expect(runCommand('read', url)).rejects.toThrow('not reached that revision yet. Choose an earlier one');
});

test('a write counts as failed if it was never sent or was rejected', async () => {
  expect(await runOperation('write', unreachableUrl)).toBe('fail');
  errorStatuses = [INVALID_ARGUMENT, INVALID_ARGUMENT];
  expect(await runOperation('write')).toBe('fail');
  await expect(runCommand('write', url)).rejects.toMatchObject({
    exitCode: ExitCode.failure,
    message: INVALID_ARGUMENT[1],
  });
});

test('after a request has been sent, a read is retried but a write is not (R23)', async () => {
  const [unavailable] = AMBIGUOUS_ERRORS as [ErrorStatus];
  errorStatuses = [unavailable];
  expect(await runOperation('read')).toBe('ok');
  expect(requestCount).toBe(2);
  errorStatuses = [unavailable];
  expect(await runOperation('write')).toBe('info');
  expect(requestCount).toBe(3);
  errorStatuses = [INVALID_ARGUMENT];
  expect(await runOperation('read')).toBe('fail');
  expect(requestCount).toBe(4);
});
