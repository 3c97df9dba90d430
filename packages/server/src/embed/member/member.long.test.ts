/** Tests complete members in one process, with real sockets and files. */
import { rm } from 'node:fs/promises';
import { createServer, connect as dial } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { PutRequest, RangeRequest, RangeResponse } from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcClient } from '@polder/client/internal/grpc/client';
import { utf8 } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { waitForStop } from '@polder/test-support/in-process-cluster';
import { freePort, loopbackMembers } from '@polder/test-support/ports';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { MemberAddresses } from '../../base/member-addresses.ts';
import type { MemberEnvironment } from '../../host/options.ts';
import { type FileSystem, realFileSystem } from '../../storage/disk/file-system.ts';
import { LmdbStorage, type LmdbStorageOptions } from '../../storage/lmdb-storage.ts';
import { startReplicated } from '../state-machine/replicated.ts';
import { type Member, startMember } from './member.ts';

const FAST_TIMING = { electionTimeoutUs: 200_000, heartbeatUs: 20_000, proposalTimeoutUs: 30_000_000 };

let directory = '';
let runningMembers: Member[] = [];
let clients: GrpcClient[] = [];

beforeEach(() => {
  directory = temporaryDirectory();
});

afterEach(async () => {
  await Promise.all(clients.map((client) => client.close()));
  await Promise.all(runningMembers.map((member) => member.close()));
  runningMembers = [];
  clients = [];
});

async function start(members: MemberAddresses[], name: string, environment?: MemberEnvironment): Promise<Member> {
  const config = { name, cluster: 'test', members, breakable: false, logLevel: 'silent', timing: FAST_TIMING };
  const member = await startMember({ ...config, dataDirectory: join(directory, name) }, environment);
  runningMembers.push(member);
  return member;
}

async function stop(member: Member): Promise<void> {
  runningMembers = runningMembers.filter((other) => other !== member);
  await member.close();
}

async function connect(member: Member): Promise<GrpcClient> {
  const { hostname, port } = new URL(member.clientUrl ?? '');
  const client = await GrpcClient.connect(hostname, Number(port), 40_000);
  clients.push(client);
  return client;
}

async function put(client: GrpcClient, key: string, value: string): Promise<void> {
  const request = PutRequest.encode({
    ...PutRequest.decode(new Uint8Array(0)),
    key: utf8(key),
    value: utf8(value),
  }).finish();
  await client.call('/etcdserverpb.KV/Put', request, { timeoutMs: 40_000 });
}

async function get(client: GrpcClient, key: string): Promise<string | undefined> {
  const request = RangeRequest.encode({ ...RangeRequest.decode(new Uint8Array(0)), key: utf8(key) }).finish();
  const response = await client.call('/etcdserverpb.KV/Range', request, { timeoutMs: 40_000 });
  const [found] = RangeResponse.decode(response).kvs;
  return found === undefined ? undefined : Buffer.from(found.value).toString();
}

/** A file system that can delay an fdatasync of the consensus log. Writes wait for no other file. */
function createGatedFileSystem(): { fileSystem: FileSystem; holdNextSync: () => Promise<() => void> } {
  let onSync: ((release: () => void) => void) | null = null;
  const fileSystem: FileSystem = {
    ...realFileSystem,
    open: async (path, mode) => {
      const file = await realFileSystem.open(path, mode);
      if (!path.endsWith('.wal') || path.includes('registers')) return file;
      return {
        write: (...write) => file.write(...write),
        read: (...read) => file.read(...read),
        datasync: async () => {
          const listener = onSync;
          onSync = null;
          if (listener !== null) await new Promise<void>((resolve) => listener(resolve));
          await file.datasync();
        },
        sync: () => file.sync(),
        stat: () => file.stat(),
        truncate: (length) => file.truncate(length),
        close: () => file.close(),
      };
    },
  };
  const holdNextSync = (): Promise<() => void> =>
    new Promise((resolve) => {
      onSync = resolve;
    });
  return { fileSystem, holdNextSync };
}

describe('a member', () => {
  it('does not acknowledge a write until its fdatasync has finished (R2, R28)', async () => {
    const { fileSystem, holdNextSync } = createGatedFileSystem();
    const member = await start(await loopbackMembers(1), 'm1', { fileSystem });
    const client = await connect(member);
    await put(client, 'before', '1');
    const syncHeld = holdNextSync();
    let isAcknowledged = false;
    const write = put(client, 'key', 'value').then(() => {
      isAcknowledged = true;
    });
    const release = await syncHeld;
    for (let tick = 0; tick < 200; tick++) await new Promise((resolve) => setImmediate(resolve));
    expect(isAcknowledged).toBe(false);
    release();
    await write;
    expect(await get(client, 'key')).toBe('value');
  });

  it('keeps all acknowledged writes across a restart', async () => {
    const members = await loopbackMembers(1);
    const first = await start(members, 'm1');
    await put(await connect(first), 'key', 'value');
    await stop(first);
    expect(await get(await connect(await start(members, 'm1')), 'key')).toBe('value');
  });

  it('stops with DirectoryReplaced if its directory was emptied, while the others continue (R26)', async () => {
    const members = await loopbackMembers(3);
    const [m1, m2, m3] = await Promise.all(['m1', 'm2', 'm3'].map((name) => start(members, name)));
    if (m1 === undefined || m2 === undefined || m3 === undefined) throw new Error('expected three members');
    const client = await connect(m1);
    await put(client, 'key', 'value');
    // Wait until every member has joined before stopping any.
    for (const other of [m2, m3]) expect(await get(await connect(other), 'key')).toBe('value');
    await stop(m3);
    await rm(join(directory, 'm3'), { recursive: true });
    expect(await waitForStop(start(members, 'm3'))).toMatchObject({ code: 'DirectoryReplaced' });
    await put(client, 'key', 'later');
    expect(await get(client, 'key')).toBe('later');
  });

  it('fails to start if it is not in the member list', async () => {
    await expect(start(await loopbackMembers(1), 'm9')).rejects.toMatchObject({ code: 'UnknownMember' });
  });

  it('stops, releases its directory and reports the error if its store cannot be closed', async () => {
    const createStorage = (options: LmdbStorageOptions): LmdbStorage => {
      const storage = new LmdbStorage(options);
      const close = storage.close.bind(storage);
      storage.close = async () => {
        await close();
        throw new Error('injected failure');
      };
      return storage;
    };
    const options = { dataDirectory: join(directory, 'alone') };
    const member = await startMember(options, { createStorage });
    await member.close();
    expect(await member.stopped).toMatchObject({ message: 'injected failure' });
    await (await startMember(options)).close();
  });

  it('leaves no lock and no timer behind if it cannot start', async () => {
    const members = await loopbackMembers(1);
    await start(members, 'm1');
    const [setIntervalSpy, clearIntervalSpy] = [
      vi.spyOn(globalThis, 'setInterval'),
      vi.spyOn(globalThis, 'clearInterval'),
    ];
    const leakedTimers = () =>
      setIntervalSpy.mock.results.filter(
        ({ value }) => !clearIntervalSpy.mock.calls.some(([timer]) => timer === value),
      );
    await expect(start(members, 'm1')).rejects.toMatchObject({ code: 'DirectoryLocked' });
    expect(leakedTimers()).toEqual([]);
    const failedStart = startMember(
      { dataDirectory: join(directory, 'failed-start') },
      {
        createStorage: () => {
          throw new Error('injected failure');
        },
      },
    );
    await expect(failedStart).rejects.toThrow('injected failure');
    expect(setIntervalSpy).toHaveBeenCalled();
    expect(leakedTimers()).toEqual([]);
    vi.restoreAllMocks();
    await (await startMember({ dataDirectory: join(directory, 'failed-start') })).close();
  });

  it('starts even if the peer probe timer fires while its disk is still being opened', async () => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    const mkdir = (path: string) => {
      vi.advanceTimersByTime(10_000);
      return realFileSystem.mkdir(path);
    };
    try {
      await start(await loopbackMembers(1), 'm1', { fileSystem: { ...realFileSystem, mkdir } });
    } finally {
      vi.useRealTimers();
    }
  });

  it('releases its directory if its client port is in use', async () => {
    const members = await loopbackMembers(1);
    const [self] = members;
    if (self === undefined) throw new Error('expected one member address');
    const blocker = createServer();
    await new Promise<void>((resolve) => blocker.listen(self.clientPort, self.clientHost, resolve));
    await expect(start(members, 'm1')).rejects.toMatchObject({ code: 'PortInUse' });
    await new Promise((resolve) => blocker.close(resolve));
    await put(await connect(await start(members, 'm1')), 'key', 'value');
  });
});

describe('a member whose listen address differs from its advertised one, as behind NAT', () => {
  it('is reached by members and clients at the advertised address', async () => {
    const listenPorts = await Promise.all(Array.from({ length: 4 }, () => freePort()));
    const members = await loopbackMembers(2);
    const advertisedPorts = members.flatMap(({ peerPort, clientPort }) => [peerPort, clientPort]);
    // Forwards each advertised port to the corresponding listen port.
    const forwarders = advertisedPorts.map((port, index) =>
      createServer((socket) => {
        const target = dial(listenPorts[index] ?? 0, '127.0.0.1');
        pipeline(socket, target, () => undefined);
        pipeline(target, socket, () => undefined);
      }).listen(port, '127.0.0.1'),
    );
    const started = await Promise.all(
      members.map(({ name }, index) =>
        startMember({
          dataDirectory: null,
          name,
          members,
          trustNetwork: true,
          listenPeerUrls: [`http://0.0.0.0:${listenPorts[2 * index]}`],
          listenClientUrls: [`http://0.0.0.0:${listenPorts[2 * index + 1]}`],
        }),
      ),
    );
    const [first] = started;
    await first?.put('a', '1', { timeoutMs: 60_000 });
    expect(first?.clientUrl).toBe(`http://127.0.0.1:${advertisedPorts[1]}`);
    expect((await fetch(`${first?.clientUrl}/readyz`)).status).toBe(200);
    await Promise.all(started.map((member) => member.close()));
    for (const forwarder of forwarders) forwarder.close();
  });

  it('is rejected if the URL scheme does not match the port’s TLS setting', async () => {
    const [member] = await loopbackMembers(1);
    const listenClientUrls = ['https://0.0.0.0:2379'];
    await expect(
      startMember({ name: 'm1', members: [member as MemberAddresses], listenClientUrls }),
    ).rejects.toMatchObject({
      code: 'InvalidOptions',
      message: expect.stringContaining('listenClientUrls must begin with http://'),
    });
  });
});

describe('TLS certificates for the client port', () => {
  const clientTls = { certFile: 'none.pem', keyFile: 'none.key' };

  it('are rejected by a member without a client port', async () => {
    await expect(startMember({ clientTls })).rejects.toMatchObject({
      code: 'InvalidOptions',
      message: expect.stringContaining('member m1 has none'),
    });
    const members = [{ name: 'm1', id: 1, clientPort: 0 }];
    const stateMachine = () => ({
      apply: (increment: number) => increment,
      snapshot: () => 0,
      restore: () => undefined,
      view: () => 0,
    });
    await expect(startReplicated({ name: 'm1', members, stateMachine, clientTls })).rejects.toMatchObject({
      code: 'InvalidOptions',
      message: expect.stringContaining('startReplicated does not open'),
    });
  });
});
