/** One server behind a fault-injecting proxy: Polder in this process, or an etcd process. Both serve the same API. */

import { Permission_Type } from '@polder/client/internal/generated/authpb/auth';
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
} from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcClient } from '@polder/client/internal/grpc/client';
import { type Member, type MemberAddresses, startMember } from '@polder/server';
import { temporaryDirectory } from './directories.ts';
import { etcdProgram } from './etcd-process.ts';
import { loopbackMembers } from './ports.ts';
import { ProcessCluster } from './process-cluster.ts';
import { FaultyProxy } from './proxy.ts';

const TIMEOUT_MS = 60_000;

export interface ProxiedServer {
  readonly proxy: FaultyProxy;
  /** Stops the server, but keeps its data. */
  halt(): Promise<void>;
  start(): Promise<void>;
  /** Replaces the server by an empty one, as if it had lost its data. */
  replaceWithEmpty(): Promise<void>;
  /** Removes the history before `revision`. */
  compact(revision: number): Promise<unknown>;
  revokeLease(lease: bigint): Promise<unknown>;
  /**
   * Enables authentication with the users `root` and `ann`, whose passwords are their names. `ann` may use keys with
   * the prefix `a/`.
   */
  enableAuth(): Promise<void>;
  /** Invalidates all auth tokens of the user `ann`. */
  invalidateTokens(): Promise<void>;
  /** Returns the number of active watches on the server. */
  countWatches(): Promise<number>;
  /** Stops everything and deletes the data. */
  close(): Promise<void>;
}

/** Starts and stops one server. Its data survives restarts. */
interface Runner {
  start(): Promise<void>;
  halt(): Promise<void>;
  close(): Promise<void>;
}

/** `cluster` is a name from which the server derives its cluster id. */
type CreateRunner = (members: readonly Required<MemberAddresses>[], cluster: string) => Runner;

export const startPolder = (): Promise<ProxiedServer> => startBehindProxy(createPolderRunner);
export const startEtcd = (): Promise<ProxiedServer> => startBehindProxy(createEtcdRunner);

async function startBehindProxy(createRunner: CreateRunner): Promise<ProxiedServer> {
  const members = await loopbackMembers(1);
  const port = members[0]?.clientPort ?? 0;
  let generation = 1;
  let runner = createRunner(members, `test-${generation}`);
  await runner.start();
  const proxy = await FaultyProxy.start(port);
  const call = async (method: string, request: Uint8Array, metadata = {}): Promise<Uint8Array> => {
    const client = await GrpcClient.connect('127.0.0.1', port, TIMEOUT_MS);
    try {
      return await client.call(`/etcdserverpb.${method}`, request, { timeoutMs: TIMEOUT_MS, metadata });
    } finally {
      await client.close();
    }
  };
  return {
    proxy,
    start: () => runner.start(),
    halt: () => runner.halt(),
    replaceWithEmpty: async () => {
      await runner.close();
      runner = createRunner(members, `test-${++generation}`);
      await runner.start();
    },
    enableAuth: async () => {
      for (const name of ['root', 'ann']) {
        await call('Auth/UserAdd', AuthUserAddRequest.encode({ name, password: name, options: undefined }).finish());
        await call('Auth/RoleAdd', AuthRoleAddRequest.encode({ name }).finish());
        await call('Auth/UserGrantRole', AuthUserGrantRoleRequest.encode({ user: name, role: name }).finish());
      }
      const perm = { permType: Permission_Type.READWRITE, key: Buffer.from('a/'), rangeEnd: Buffer.from('a0') };
      await call('Auth/RoleGrantPermission', AuthRoleGrantPermissionRequest.encode({ name: 'ann', perm }).finish());
      await call('Auth/AuthEnable', AuthEnableRequest.encode({}).finish());
    },
    invalidateTokens: async () => {
      const rootLogin = AuthenticateRequest.encode({ name: 'root', password: 'root' }).finish();
      const { token } = AuthenticateResponse.decode(await call('Auth/Authenticate', rootLogin));
      // A password change invalidates the user's tokens even if the password stays the same.
      const change = AuthUserChangePasswordRequest.encode({ name: 'ann', password: 'ann' }).finish();
      await call('Auth/UserChangePassword', change, { token });
    },
    compact: (revision) =>
      call('KV/Compact', CompactionRequest.encode({ revision: BigInt(revision), physical: true }).finish()),
    revokeLease: (ID) => call('Lease/LeaseRevoke', LeaseRevokeRequest.encode({ ID }).finish()),
    countWatches: async () => {
      const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
      return Number(/^etcd_debugging_mvcc_watcher_total (\d+)/m.exec(metrics)?.[1]);
    },
    close: async () => {
      await proxy.close();
      await runner.close();
    },
  };
}

function createPolderRunner(members: readonly MemberAddresses[], cluster: string): Runner {
  const options = { name: 'm1', cluster, members, dataDirectory: temporaryDirectory() };
  let member: Member | null = null;
  const halt = async (): Promise<void> => member?.close();
  const start = async (): Promise<void> => {
    member = await startMember(options);
  };
  return { start, halt, close: halt };
}

function createEtcdRunner(members: readonly Required<MemberAddresses>[], clusterToken: string): Runner {
  const cluster = new ProcessCluster(etcdProgram({ clusterToken }), members);
  return {
    start: () => cluster.repair(),
    halt: async () => void (await Promise.all(cluster.members.map((member) => cluster.kill(member)))),
    close: () => cluster.close(),
  };
}
