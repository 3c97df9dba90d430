import { execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readdir, readFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { PutRequest, RangeRequest, RangeResponse } from '@polder/client/internal/generated/etcdserverpb/rpc';
import { utf8 } from '@polder/core/internal';
import { TestAuthority } from '@polder/test-support/certificates';
import { temporaryDirectory } from '@polder/test-support/directories';
import { Etcd3 } from 'etcd3';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { CLUSTER_ID, MEMBER_ID, MemoryStore } from '../../../test/memory-store.ts';
import { Certificates } from '../../transport/tls/certificates.ts';
import { type ClientListener, startClientListener } from './listener.ts';

let store: MemoryStore;
let listener: ClientListener;
const onBug = (error: unknown): void => console.error('a bug in the server', error);

beforeEach(async () => {
  store = new MemoryStore();
  listener = await startClientListener({ host: '127.0.0.1', port: 0, store, faults: null, onBug });
});

afterEach(() => listener.close());

describe('the etcd3 npm client', () => {
  let client: Etcd3;
  beforeEach(() => {
    client = new Etcd3({ hosts: `127.0.0.1:${listener.port}` });
  });
  afterEach(() => client.close());

  test('puts, gets, lists and deletes', async () => {
    const put = await client.put('hello').value('world');
    expect(put.header.revision).toBe('2');
    expect(put.header.cluster_id).toBe(String(CLUSTER_ID));
    expect(put.header.member_id).toBe(String(MEMBER_ID));
    expect(put.header.raft_term).toBe('7');
    await client.put('help').value('me');
    expect(await client.get('hello').string()).toBe('world');
    expect(await client.getAll().prefix('hel').strings()).toEqual({ hello: 'world', help: 'me' });
    const deleted = await client.delete().key('hello').getPrevious();
    expect(deleted.map((kv) => kv.value.toString())).toEqual(['world']);
    expect(await client.get('hello').string()).toBeNull();
  });

  test('runs the success or failure branch of a transaction', async () => {
    const claim = () =>
      client.if('lock', 'Create', '==', 0).then(client.put('lock').value('mine')).else(client.get('lock')).commit();
    expect((await claim()).succeeded).toBe(true);
    const second = await claim();
    expect(second.succeeded).toBe(false);
    const range = second.responses[0]?.response_range;
    expect(range?.kvs[0]?.value.toString()).toBe('mine');
    expect(second.header.revision).toBe('2');
  });

  test('watches a prefix from the current revision, and a key from an old revision', async () => {
    const watcher = await client.watch().prefix('job/').withPreviousKV().create();
    const received: string[] = [];
    const record = (eventType: string, key: Buffer, previousValue: Buffer | undefined): void =>
      void received.push(`${eventType} ${key} ${previousValue ?? ''}`);
    watcher.on('put', ({ key }, previous) => record('put', key, previous?.value));
    const deleteReceived = new Promise<void>((resolve) => {
      watcher.on('delete', ({ key }, previous) => {
        record('delete', key, previous?.value);
        resolve();
      });
    });
    await client.put('job/1').value('waiting');
    await client.put('other').value('');
    await client.put('job/1').value('running');
    await client.delete().key('job/1');
    await deleteReceived;
    expect(received).toEqual(['put job/1 ', 'put job/1 waiting', 'delete job/1 running']);
    await watcher.cancel();
    const historicalWatcher = await client.watch().key('job/1').startRevision('4').create();
    const first = await new Promise<string>((resolve) =>
      historicalWatcher.on('put', ({ value }) => resolve(value.toString())),
    );
    expect(first).toBe('running');
  });

  test('reads values of 1 MiB', async () => {
    const value = Buffer.alloc(1024 * 1024, 'x');
    await client.put('large').value(value);
    expect((await client.get('large').buffer())?.equals(value)).toBe(true);
  });

  test('gets an error for a compacted revision', async () => {
    for (const value of ['1', '2', '3']) await client.put('k').value(value);
    await client.kv.compact({ revision: 3 });
    await expect(client.get('k').revision(2).string()).rejects.toThrow('required revision has been compacted');
    await expect(client.get('k').revision(99).string()).rejects.toThrow('required revision is a future revision');
    expect(await client.get('k').revision(3).string()).toBe('2');
  });

  test('reads the status and the members', async () => {
    await client.put('k').value('v');
    const status = await client.maintenance.status();
    expect(status).toMatchObject({ leader: String(MEMBER_ID), raftIndex: '1', raftTerm: '7' });
    // In etcd3 1.1.2, memberList() omits the request object, so its own protobuf library rejects the call.
    const pool = Reflect.get(client.cluster, 'client');
    const { members } = await pool.exec('Cluster', 'memberList', {});
    expect(members).toEqual([
      {
        ID: String(MEMBER_ID),
        name: 'a',
        peerURLs: ['http://127.0.0.1:2380'],
        clientURLs: ['http://127.0.0.1:2379'],
        isLearner: false,
      },
    ]);
  });

  test('gets UNIMPLEMENTED for missing methods', async () => {
    await expect(client.role('r').create()).rejects.toThrow(/UNIMPLEMENTED/);
  });

  test('gets etcd’s message if there is no leader, while serializable reads still work', async () => {
    await client.put('k').value('v');
    store.failureCode = 'NoLeader';
    await expect(client.put('k').value('w').exec()).rejects.toThrow('etcdserver: no leader');
    // Use a second client, because the first one's circuit breaker is open.
    const reader = new Etcd3({ hosts: `127.0.0.1:${listener.port}` });
    expect(await reader.get('k').serializable(true).string()).toBe('v');
    reader.close();
  });
});

const etcdctlVersion = await run('etcdctl', ['version']).catch(() => null);
if (etcdctlVersion === null) console.warn('SKIPPED: no etcdctl on PATH (Debian: etcd-client); its tests did not run');

describe.skipIf(etcdctlVersion === null)('etcdctl', () => {
  const etcdctl = (args: string[], input = ''): Promise<string> =>
    run(
      'etcdctl',
      [`--endpoints=127.0.0.1:${listener.port}`, '--command-timeout=30s', '--dial-timeout=20s', ...args],
      input,
    );

  test('puts, gets and deletes', async () => {
    expect(await etcdctl(['put', 'hello', 'world'])).toBe('OK\n');
    expect(await etcdctl(['get', 'hello'])).toBe('hello\nworld\n');
    expect(await etcdctl(['get', '--prefix', 'hel', '--keys-only'])).toBe('hello\n\n');
    expect(await etcdctl(['del', 'hello'])).toBe('1\n');
    expect(await etcdctl(['get', 'hello'])).toBe('');
  });

  test('runs a transaction, and compacts', async () => {
    await etcdctl(['put', 'k', '1']);
    const output = await etcdctl(['txn'], 'value("k") = "1"\n\nput k 2\n\nget k\n\n');
    expect(output).toContain('SUCCESS');
    await etcdctl(['put', 'k', '3']);
    expect(await etcdctl(['compaction', '4'])).toBe('compacted revision 4\n');
    await expect(etcdctl(['get', 'k', '--rev=2'])).rejects.toThrow('required revision has been compacted');
  });

  test('watches from the current revision and from an old one, but not from a compacted revision', async () => {
    const watchProcess = spawn('etcdctl', [`--endpoints=127.0.0.1:${listener.port}`, 'watch', '--prefix', 'job/'], {
      env: { ...process.env, ETCDCTL_API: '3' },
    });
    try {
      let received = '';
      const waitForOutput = (text: string): Promise<void> =>
        new Promise((resolve) => {
          watchProcess.stdout.on('data', (chunk: Buffer) => {
            received += chunk.toString();
            if (received.includes(text)) resolve();
          });
        });
      while (!(await fetchMetrics()).includes('etcd_debugging_mvcc_watcher_total 1'));
      const deletePrinted = waitForOutput('DELETE\njob/1\n\n');
      await etcdctl(['put', 'job/1', 'waiting']);
      await etcdctl(['put', 'other', '']);
      await etcdctl(['del', 'job/1']);
      await deletePrinted;
      expect(received).toBe('PUT\njob/1\nwaiting\nDELETE\njob/1\n\n');
    } finally {
      watchProcess.kill();
    }
    await etcdctl(['compaction', '3']);
    await expect(etcdctl(['watch', '--rev=2', 'job/1'])).rejects.toThrow('required revision has been compacted');
  });

  test('shows the status, health and members', async () => {
    await etcdctl(['put', 'k', '1']);
    const [status] = JSON.parse(await etcdctl(['endpoint', 'status', '-w', 'json']));
    expect(status.Status).toMatchObject({ raftIndex: 1, raftTerm: 7 });
    // This etcdctl version prints its health report to stderr, so only check the exit code.
    await etcdctl(['endpoint', 'health']);
    expect(await etcdctl(['endpoint', 'status'])).toContain('8e9e05c52164694d');
    const url = `--endpoints=http://127.0.0.1:${listener.port}`;
    expect(await etcdctl([url, 'endpoint', 'status']), 'etcdctl sends the whole URL as the host').toContain(
      '8e9e05c52164694d',
    );
    expect(await etcdctl(['member', 'list'])).toContain('8e9e05c52164694d, started, a, http://127.0.0.1:2380');
  });

  test('saves a backup in Polder’s format, computes a hash, and defragments', async () => {
    await etcdctl(['put', 'k', '1']);
    const directory = temporaryDirectory();
    const path = join(directory, 'backup');
    expect(await etcdctl(['snapshot', 'save', path])).toContain('Snapshot saved');
    const nativeBackup = await fetch(`http://127.0.0.1:${listener.port}/polder/snapshot`);
    expect((await readFile(path)).equals(Buffer.from(await nativeBackup.arrayBuffer()))).toBe(true);
    const [{ HashKV }] = JSON.parse(await etcdctl(['endpoint', 'hashkv', '-w', 'json']));
    expect(HashKV).toMatchObject({ hash: expect.any(Number), compact_revision: -1, header: { revision: 2 } });
    expect(await etcdctl(['defrag'])).toContain('Finished defragmenting');
  });
});

const hasCurl = (await run('curl', ['--version']).catch(() => '')).includes('HTTP2');
if (!hasCurl) console.warn('SKIPPED: no curl with HTTP/2 on PATH (Debian: curl); its tests did not run');

describe.skipIf(!hasCurl)('curl, which is built on nghttp2', () => {
  const BASE_ARGS = ['--silent', '--show-error', '--write-out', '%{http_version} %{http_code}'];
  const url = (path: string): string => `http://127.0.0.1:${listener.port}${path}`;
  const HTTP2_ARGS = [...BASE_ARGS, '--http2-prior-knowledge'];

  test('fetches health, metrics and JSON over HTTP/2', async () => {
    expect(await run('curl', [...HTTP2_ARGS, url('/readyz')])).toBe('ok\n2 200');
    expect(await run('curl', [...HTTP2_ARGS, url('/metrics')])).toMatch(/\netcd_server_has_leader 1\n[^]*2 200$/);
    const value = Buffer.alloc(600_000, 'value').toString('base64');
    const put = [...HTTP2_ARGS, '--json', '@-', url('/v3/kv/put')];
    expect(await run('curl', put, JSON.stringify({ key: 'YQ==', value }))).toMatch(/"revision":"2"[^]*2 200$/);
    const range = [...HTTP2_ARGS, '--json', '{"key":"YQ=="}', url('/v3/kv/range')];
    expect(await run('curl', range)).toContain(`"value":"${value}"`);
  });

  test('uses HTTP/1.1 over plaintext, unless --http2-prior-knowledge is given', async () => {
    expect(await run('curl', [...BASE_ARGS, '--http2', url('/readyz')])).toBe('ok\n1.1 200');
  });

  test('gets HTTP/2 with TLS, or HTTP/1.1 on request', async () => {
    const directory = temporaryDirectory();
    const logger = { debug: () => undefined, info: () => undefined, warn: () => undefined };
    const authority = await TestAuthority.create(directory);
    const certificates = new Certificates(await authority.issue('server'), logger);
    await listener.close();
    listener = await startClientListener({ host: '127.0.0.1', port: 0, store, faults: null, certificates, onBug });
    const tlsArgs = [...BASE_ARGS, '--cacert', authority.caFile, url('/readyz').replace('http:', 'https:')];
    expect(await run('curl', tlsArgs)).toBe('ok\n2 200');
    expect(await run('curl', ['--http1.1', ...tlsArgs])).toBe('ok\n1.1 200');
    // A plaintext client is told to use TLS.
    expect(await run('curl', [...HTTP2_ARGS, url('/readyz')])).toMatch(/use https:[^]*2 400$/);
  });
});

const JAR_DIRECTORY = '/usr/share/java';
const jars = (await readdir(JAR_DIRECTORY).catch(() => [])).filter((name) =>
  /^(grpc|netty|guava|perfmark)[a-z0-9-]*\.jar$/.test(name),
);
const hasGrpcJava = jars.includes('grpc-netty.jar') && (await run('javac', ['-version']).catch(() => null)) !== null;
if (!hasGrpcJava)
  console.warn(
    'SKIPPED: no grpc-java (Debian: libgrpc-java, libnetty-java, libguava-java, libperfmark-java, default-jdk-headless); its test did not run',
  );

test.skipIf(!hasGrpcJava)(
  'grpc-java makes a thousand gzipped calls on one connection while its watch stays open',
  async () => {
    const source = fileURLToPath(new URL('../../../test/grpc-java-client.java', import.meta.url));
    const classPath = jars.map((name) => join(JAR_DIRECTORY, name)).join(delimiter);
    const java = spawn('java', ['-cp', classPath, source, String(listener.port)], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    const lines = createInterface({ input: java.stdout });
    const received = new Map<string, string[]>();
    let notify: () => void = () => undefined;
    lines.on('line', (line) => {
      const [id = '', ...rest] = line.split(' ');
      received.set(id, [...(received.get(id) ?? []), rest.join(' ')]);
      notify();
    });
    java.once('close', () => notify());
    const send = (id: string, kind: string, method: string, message: Uint8Array): void =>
      void java.stdin.write(`${id} ${kind} ${method} ${Buffer.from(message).toString('base64')}\n`);
    /** Resolves once the Java process has printed `count` lines for the call `id`. */
    const waitForLines = async (id: string, count: number): Promise<string[]> => {
      while ((received.get(id)?.length ?? 0) < count) {
        if (java.exitCode !== null) throw new Error('the Java process has exited');
        await new Promise<void>((resolve) => {
          notify = resolve;
        });
      }
      return received.get(id) ?? [];
    };
    const value = randomBytes(1_000_000);
    const put = PutRequest.encode({ ...PutRequest.decode(new Uint8Array(0)), key: utf8('k'), value }).finish();
    const range = RangeRequest.encode({ ...RangeRequest.decode(new Uint8Array(0)), key: utf8('k') }).finish();
    try {
      send('watch', 'stream identity', 'etcdserverpb.Watch/Watch', Uint8Array.of(0x0a, 3, 0x0a, 1, 107));
      await waitForLines('watch', 1);
      send('put', 'unary gzip', 'etcdserverpb.KV/Put', put);
      expect((await waitForLines('put', 2))[1]).toBe('OK ');
      for (let i = 0; i < 1_000; i++) {
        // The client enlarges its flow-control windows while the first responses arrive.
        send(`${i}`, 'unary gzip', i < 10 ? 'etcdserverpb.KV/Range' : 'etcdserverpb.Maintenance/Status', range);
      }
      for (let i = 0; i < 1_000; i++) expect([i, (await waitForLines(`${i}`, 2))[1]]).toEqual([i, 'OK ']);
      const response = Buffer.from((received.get('0')?.[0] ?? '').replace('message ', ''), 'base64');
      expect(Buffer.from(RangeResponse.decode(response).kvs[0]?.value ?? '').equals(value)).toBe(true);
      send('unknown', 'unary gzip', `a.B/${'c'.repeat(20_000)}`, range);
      expect((await waitForLines('unknown', 1))[0]).toMatch(/^UNIMPLEMENTED unknown method/);
      expect(await waitForLines('watch', 2)).toHaveLength(2);
    } finally {
      java.stdin.end();
      await once(java, 'close');
    }
  },
);

async function fetchMetrics(): Promise<string> {
  return (await fetch(`http://127.0.0.1:${listener.port}/metrics`)).text();
}

function run(command: string, args: string[], input = ''): Promise<string> {
  return new Promise((resolve, reject) => {
    const environment = { ...process.env, ETCDCTL_API: '3' };
    const child = execFile(command, args, { env: environment, timeout: 200_000 }, (error, stdout, stderr) => {
      if (error === null) resolve(stdout);
      else reject(new Error(`${error.message}\n${stderr}`));
    });
    // Ignore the pipe error that occurs if the command is not installed.
    child.stdin?.on('error', () => undefined);
    child.stdin?.end(input);
  });
}
