/** Three members of one cluster, each a process of its own. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePort } from '@polder/test-support/ports';
import { MoveLeaderRequest, StatusRequest, StatusResponse } from '../generated/etcdserverpb/rpc.ts';
import { GrpcClient } from '../grpc/client.ts';
import { Proxy } from './proxy.ts';

const SIZE = 3;
const PATIENT_MS = 60_000;
const POLDER = fileURLToPath(new URL('../../../cli/bin/polder.js', import.meta.url));

export interface MemberPorts {
  readonly name: string;
  readonly directory: string;
  readonly client: number;
  readonly peer: number;
}

/** How to run one kind of server. */
interface Kind {
  command(member: MemberPorts, all: readonly MemberPorts[]): readonly string[];
  /** Separates a member from the others, which still see each other; or ends that. */
  isolate(member: MemberPorts, isIsolated: boolean): Promise<void>;
  close(): Promise<void>;
}

interface Status {
  readonly id: bigint;
  readonly leader: bigint;
}

export class TestCluster {
  readonly members: readonly MemberPorts[];
  readonly #kind: Kind;
  readonly #root: string;
  readonly #processes = new Map<MemberPorts, ChildProcess>();
  #isolated: MemberPorts | null = null;

  private constructor(kind: Kind, root: string, members: readonly MemberPorts[]) {
    this.#kind = kind;
    this.#root = root;
    this.members = members;
  }

  static async start(kindOf: (members: readonly MemberPorts[]) => Promise<Kind>): Promise<TestCluster> {
    const root = await mkdtemp(join(tmpdir(), 'polder-cluster-'));
    const members: MemberPorts[] = [];
    for (let at = 1; at <= SIZE; at++) {
      const name = `m${at}`;
      members.push({ name, directory: join(root, name), client: await freePort(), peer: await freePort() });
    }
    const cluster = new TestCluster(await kindOf(members), root, members);
    for (const member of members) cluster.start(member);
    await cluster.leader();
    return cluster;
  }

  get addresses(): string[] {
    return this.members.map(addressOf);
  }

  memberAt(address: string): MemberPorts {
    const member = this.members.find((each) => addressOf(each) === address);
    if (member === undefined) throw new Error(`no member has the address ${address}`);
    return member;
  }

  start(member: MemberPorts): void {
    const [command = '', ...words] = this.#kind.command(member, this.members);
    this.#processes.set(member, spawn(command, words, { stdio: 'ignore' }));
  }

  async kill(member: MemberPorts): Promise<void> {
    const process = this.#processes.get(member);
    if (process === undefined || process.exitCode !== null || process.signalCode !== null) return;
    const ended = once(process, 'exit');
    process.kill('SIGKILL');
    await ended;
  }

  /** The process keeps its connections, but does nothing. */
  pause(member: MemberPorts): void {
    this.#processes.get(member)?.kill('SIGSTOP');
  }

  resume(member: MemberPorts): void {
    this.#processes.get(member)?.kill('SIGCONT');
  }

  /** Separates a member from the others. */
  async isolate(member: MemberPorts): Promise<void> {
    this.#isolated = member;
    await this.#kind.isolate(member, true);
  }

  /** Ends all faults. */
  async repair(): Promise<void> {
    for (const member of this.members) {
      const process = this.#processes.get(member);
      if (process?.signalCode === 'SIGKILL') this.start(member);
      else process?.kill('SIGCONT');
    }
    if (this.#isolated !== null) await this.#kind.isolate(this.#isolated, false);
    this.#isolated = null;
    await this.leader();
  }

  /** Waits until all members follow the same leader. */
  async leader(): Promise<MemberPorts> {
    for (;;) {
      const statuses = await Promise.all(this.members.map(statusOf));
      const [id = 0n, ...others] = new Set(statuses.map((status) => status?.leader ?? 0n));
      const leader = this.members.find((_, at) => statuses[at]?.id === id);
      if (id !== 0n && others.length === 0 && leader !== undefined) return leader;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }

  async moveLeader(): Promise<void> {
    const leader = await this.leader();
    const next = await statusOf(this.members.find((member) => member !== leader) as MemberPorts);
    const request = MoveLeaderRequest.encode({ targetID: next?.id ?? 0n }).finish();
    await ask(leader, 'MoveLeader', request);
  }

  async close(): Promise<void> {
    await Promise.all(this.members.map((member) => this.kill(member)));
    await this.#kind.close();
    await rm(this.#root, { recursive: true, force: true });
  }
}

export const polderCluster = (): Promise<TestCluster> => TestCluster.start(async () => new PolderKind());
export const etcdCluster = (): Promise<TestCluster> => TestCluster.start((members) => EtcdKind.start(members));

class PolderKind implements Kind {
  command({ name, directory }: MemberPorts, all: readonly MemberPorts[]): readonly string[] {
    const members = all.map((each, at) => `${each.name}=${at + 1}@127.0.0.1:${each.peer}/127.0.0.1:${each.client}`);
    const words = ['--name', name, '--members', members.join(','), '--data', directory, '--breakable'];
    return [process.execPath, POLDER, 'serve', ...words, '--log-level', 'silent'];
  }

  async isolate(member: MemberPorts, isIsolated: boolean): Promise<void> {
    const rules = [{ peer: '*', direction: 'both', mode: isIsolated ? 'block' : 'clear' }];
    const answer = await fetch(`http://${addressOf(member)}/polder/links`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(rules),
    });
    if (!answer.ok) throw new Error(await answer.text());
  }

  async close(): Promise<void> {}
}

/** Members reach each other through proxies, which recognise the sender by a header. */
class EtcdKind implements Kind {
  readonly #proxies: ReadonlyMap<string, Proxy>;

  private constructor(proxies: ReadonlyMap<string, Proxy>) {
    this.#proxies = proxies;
  }

  static async start(members: readonly MemberPorts[]): Promise<EtcdKind> {
    const proxies = members.map(async ({ name, peer }) => [name, await Proxy.start(peer)] as const);
    return new EtcdKind(new Map(await Promise.all(proxies)));
  }

  command({ name, directory, client, peer }: MemberPorts, all: readonly MemberPorts[]): readonly string[] {
    const peers = all.map((each) => `${each.name}=http://${this.#proxies.get(each.name)?.address}`);
    return [
      'etcd',
      `--name=${name}`,
      `--data-dir=${directory}`,
      `--listen-client-urls=http://127.0.0.1:${client}`,
      `--advertise-client-urls=http://127.0.0.1:${client}`,
      `--listen-peer-urls=http://127.0.0.1:${peer}`,
      `--initial-advertise-peer-urls=http://${this.#proxies.get(name)?.address}`,
      `--initial-cluster=${peers.join(',')}`,
    ];
  }

  async isolate(member: MemberPorts, isIsolated: boolean): Promise<void> {
    const id = (await statusOf(member))?.id.toString(16) ?? '';
    const isFrom = new RegExp(`^X-Server-From: ${id}\\r$`, 'im');
    for (const [name, proxy] of this.#proxies) {
      proxy.refuses = (opening) => isIsolated && (name === member.name || isFrom.test(opening));
      proxy.disconnect(true);
    }
  }

  async close(): Promise<void> {
    await Promise.all([...this.#proxies.values()].map((proxy) => proxy.close()));
  }
}

function addressOf({ client }: MemberPorts): string {
  return `127.0.0.1:${client}`;
}

/** null: the member does not answer. */
async function statusOf(member: MemberPorts): Promise<Status | null> {
  try {
    const { header, leader } = StatusResponse.decode(await ask(member, 'Status', StatusRequest.encode({}).finish()));
    return { id: header?.memberId ?? 0n, leader };
  } catch {
    return null;
  }
}

async function ask({ client: port }: MemberPorts, method: string, request: Uint8Array): Promise<Uint8Array> {
  const client = await GrpcClient.connect('127.0.0.1', port, 1_000);
  try {
    return await client.call(`/etcdserverpb.Maintenance/${method}`, request, { timeoutMs: PATIENT_MS });
  } finally {
    await client.close();
  }
}
