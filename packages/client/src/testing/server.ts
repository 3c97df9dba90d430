/** One server behind a proxy: Polder in this process, or an etcd process. Both answer the same API. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Member, startMember } from '@polder/server';
import { freePort } from '@polder/test-support/ports';
import { Permission_Type } from '../generated/authpb/auth.ts';
import {
  AuthEnableRequest,
  AuthenticateRequest,
  AuthenticateResponse,
  AuthRoleAddRequest,
  AuthRoleGrantPermissionRequest,
  AuthUserAddRequest,
  AuthUserChangePasswordRequest,
  AuthUserGrantRoleRequest,
  CompactionRequest,
  LeaseRevokeRequest,
} from '../generated/etcdserverpb/rpc.ts';
import { GrpcClient } from '../grpc/client.ts';
import { Proxy } from './proxy.ts';

const PATIENT_MS = 60_000;
const ATTEMPTS = 3;

export interface TestServer {
  readonly proxy: Proxy;
  /** Stops the server. Its data stays. */
  halt(): Promise<void>;
  start(): Promise<void>;
  /** Replaces the server by an empty one, as if it had lost its data. */
  replace(): Promise<void>;
  /** Removes the history before `revision`. */
  compact(revision: number): Promise<unknown>;
  revoke(lease: bigint): Promise<unknown>;
  /** Enables authentication with the users `root` and `ann`, whose passwords are their names. `ann` may use keys below `a/`. */
  guard(): Promise<void>;
  /** Makes the server forget all logins of `ann`. */
  forgetLogins(): Promise<void>;
  /** Number of watches that the server knows. */
  watches(): Promise<number>;
  /** Stops everything and deletes the data. */
  close(): Promise<void>;
}

interface Runner {
  start(directory: string, port: number, cluster: string): Promise<void>;
  halt(): Promise<void>;
}

export const startPolder = (): Promise<TestServer> => serve(new PolderRunner());
export const startEtcd = (): Promise<TestServer> => serve(new EtcdRunner());

async function serve(runner: Runner): Promise<TestServer> {
  const root = await mkdtemp(join(tmpdir(), 'polder-client-'));
  let port = await freePort();
  const proxy = await Proxy.start(port);
  let generation = 1;
  const start = (): Promise<void> => runner.start(join(root, String(generation)), port, `test-${generation}`);
  const call = async (method: string, request: Uint8Array, metadata = {}): Promise<Uint8Array> => {
    const client = await GrpcClient.connect('127.0.0.1', port, PATIENT_MS);
    try {
      return await client.call(`/etcdserverpb.${method}`, request, { timeoutMs: PATIENT_MS, metadata });
    } finally {
      await client.close();
    }
  };
  for (let attempt = 1; ; attempt++) {
    try {
      await start();
      break;
    } catch (error) {
      // Another program may have taken the port meanwhile.
      if (attempt === ATTEMPTS) throw error;
      port = await freePort();
      proxy.targetPort = port;
    }
  }
  return {
    proxy,
    start,
    halt: () => runner.halt(),
    replace: async () => {
      await runner.halt();
      generation++;
      await start();
    },
    guard: async () => {
      for (const name of ['root', 'ann']) {
        await call('Auth/UserAdd', AuthUserAddRequest.encode({ name, password: name, options: undefined }).finish());
        await call('Auth/RoleAdd', AuthRoleAddRequest.encode({ name }).finish());
        await call('Auth/UserGrantRole', AuthUserGrantRoleRequest.encode({ user: name, role: name }).finish());
      }
      const perm = { permType: Permission_Type.READWRITE, key: Buffer.from('a/'), rangeEnd: Buffer.from('a0') };
      await call('Auth/RoleGrantPermission', AuthRoleGrantPermissionRequest.encode({ name: 'ann', perm }).finish());
      await call('Auth/AuthEnable', AuthEnableRequest.encode({}).finish());
    },
    forgetLogins: async () => {
      const root = AuthenticateRequest.encode({ name: 'root', password: 'root' }).finish();
      const { token } = AuthenticateResponse.decode(await call('Auth/Authenticate', root));
      // Even if the password stays the same.
      const change = AuthUserChangePasswordRequest.encode({ name: 'ann', password: 'ann' }).finish();
      await call('Auth/UserChangePassword', change, { token });
    },
    compact: (revision) =>
      call('KV/Compact', CompactionRequest.encode({ revision: BigInt(revision), physical: true }).finish()),
    revoke: (ID) => call('Lease/LeaseRevoke', LeaseRevokeRequest.encode({ ID }).finish()),
    watches: async () => {
      const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
      return Number(/^etcd_debugging_mvcc_watcher_total (\d+)/m.exec(metrics)?.[1]);
    },
    close: async () => {
      await proxy.close();
      await runner.halt();
      await rm(root, { recursive: true, force: true });
    },
  };
}

class PolderRunner implements Runner {
  #member: Member | null = null;

  async start(dataDirectory: string, clientPort: number, cluster: string): Promise<void> {
    const addresses = { peerHost: '127.0.0.1', peerPort: await freePort(), clientHost: '127.0.0.1', clientPort };
    this.#member = await startMember({
      name: 'm1',
      cluster,
      members: [{ name: 'm1', id: 1, ...addresses }],
      dataDirectory,
      breakable: false,
      logLevel: 'silent',
    });
  }

  async halt(): Promise<void> {
    await this.#member?.close();
    this.#member = null;
  }
}

class EtcdRunner implements Runner {
  #process: ChildProcess | null = null;

  async start(directory: string, port: number, cluster: string): Promise<void> {
    const [clients, peers] = [`http://127.0.0.1:${port}`, `http://127.0.0.1:${await freePort()}`];
    const etcd = spawn(
      'etcd',
      [
        `--data-dir=${directory}`,
        `--listen-client-urls=${clients}`,
        `--advertise-client-urls=${clients}`,
        `--listen-peer-urls=${peers}`,
        `--initial-advertise-peer-urls=${peers}`,
        `--initial-cluster=default=${peers}`,
        `--initial-cluster-token=${cluster}`,
      ],
      { stdio: 'ignore' },
    );
    this.#process = etcd;
    const failed = once(etcd, 'exit').then(() => {
      throw new Error('etcd has ended. Is it installed (Debian: etcd-server)?');
    });
    failed.catch(() => undefined);
    while (!(await Promise.race([isHealthy(clients), failed])));
  }

  async halt(): Promise<void> {
    const etcd = this.#process;
    this.#process = null;
    if (etcd === null || etcd.exitCode !== null) return;
    const ended = once(etcd, 'exit');
    etcd.kill('SIGKILL');
    await ended;
  }
}

async function isHealthy(url: string): Promise<boolean> {
  try {
    return (await fetch(`${url}/health`)).ok;
  } catch {
    return new Promise((resolve) => setTimeout(() => resolve(false), 20));
  }
}
