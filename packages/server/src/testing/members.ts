/** Runs complete members in one process, on loopback and with their own directories. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PutRequest, RangeRequest } from '@polder/client/generated/etcdserverpb/rpc';
import { GrpcClient } from '@polder/client/grpc/client';
import { utf8 } from '@polder/core';
import { loopbackMembers } from '@polder/test-support/ports';
import { type Member, type MemberConfig, startMember } from '../embed/member.ts';

/**
 * A new cluster elects a leader quickly, and another one soon after a connection breaks. There should be no other
 * elections.
 */
const TIMING = { electionTimeoutUs: 2_000_000, heartbeatUs: 20_000, proposalTimeoutUs: 30_000_000 };

const ATTEMPTS = 20;

export type StatusPage = Readonly<Record<string, number | string | null>>;

export interface RunningMember {
  readonly name: string;
  readonly url: string;
  readonly client: GrpcClient;
}

export class RunningMembers {
  readonly members: readonly RunningMember[];
  readonly #started: readonly Member[];
  readonly #directory: string;

  private constructor(members: readonly RunningMember[], started: readonly Member[], directory: string) {
    this.members = members;
    this.#started = started;
    this.#directory = directory;
  }

  static async start(count: number, extra: Partial<MemberConfig> = {}): Promise<RunningMembers> {
    const directory = await mkdtemp(join(tmpdir(), 'polder-observed-'));
    const members = await loopbackMembers(count);
    const config = { cluster: 'test', members, breakable: false, logLevel: 'silent', timing: TIMING, ...extra };
    const started = await Promise.all(
      members.map(({ name }) => startMember({ ...config, name, dataDirectory: join(directory, name) })),
    );
    const running = await Promise.all(
      started.map(async ({ clientUrl }, i) => {
        const url = clientUrl ?? '';
        const { hostname, port } = new URL(url);
        return { name: `m${i + 1}`, url, client: await GrpcClient.connect(hostname, Number(port), 40_000) };
      }),
    );
    return new RunningMembers(running, started, directory);
  }

  /**
   * Returns the result of `act` with a stable leader. It is repeated if an election interferes, which can happen on a
   * busy machine.
   */
  async whileLed<Seen>(act: (leader: RunningMember, follower: RunningMember) => Promise<Seen>): Promise<Seen> {
    for (let attempt = 1; attempt <= ATTEMPTS; attempt++) {
      const { term, leader, follower } = await this.#leadership();
      const seen = await act(leader, follower);
      if ((await this.#leadership()).term === term) return seen;
    }
    throw new Error(`the leader changed in each of ${ATTEMPTS} attempts`);
  }

  /** Resolves when all members follow the same leader. */
  async #leadership(): Promise<{ term: number; leader: RunningMember; follower: RunningMember }> {
    for (;;) {
      // This succeeds only if the member knows a leader.
      for (const { client } of this.members) await get(client, 'ready');
      const statuses = await Promise.all(this.members.map(statusOf));
      const terms = new Set(statuses.map(({ term, leader }) => `${leader} in term ${term}`));
      const leader = this.members.find(({ name }) => name === statuses[0]?.['leader']);
      const follower = this.members.find((member) => member !== leader);
      if (terms.size === 1 && leader !== undefined && follower !== undefined) {
        return { term: Number(statuses[0]?.['term']), leader, follower };
      }
    }
  }

  async stop(): Promise<void> {
    await Promise.all(this.members.map(({ client }) => client.close()));
    await Promise.all(this.#started.map((member) => member.close()));
    await rm(this.#directory, { recursive: true, force: true });
  }
}

export async function statusOf({ url }: RunningMember): Promise<StatusPage> {
  return (await (await fetch(`${url}/polder/status`)).json()) as StatusPage;
}

export async function put(
  client: GrpcClient,
  key: string,
  value: string,
  metadata: Readonly<Record<string, string>> = {},
): Promise<void> {
  const none = PutRequest.decode(new Uint8Array(0));
  const request = PutRequest.encode({ ...none, key: utf8(key), value: utf8(value) }).finish();
  await client.call('/etcdserverpb.KV/Put', request, { timeoutMs: 40_000, metadata });
}

export async function get(client: GrpcClient, key: string): Promise<void> {
  const request = RangeRequest.encode({ ...RangeRequest.decode(new Uint8Array(0)), key: utf8(key) }).finish();
  await client.call('/etcdserverpb.KV/Range', request, { timeoutMs: 40_000 });
}
