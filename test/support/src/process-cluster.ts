/** A cluster on loopback in which each member is a separate process with its own data directory. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { StatusRequest, StatusResponse } from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcClient } from '@polder/client/internal/grpc/client';
import type { MemberAddresses } from '@polder/server';
import { withParentDeathSignal } from './child-processes.ts';
import { temporaryDirectory } from './directories.ts';
import { type LeaderView, waitForLeader } from './leader.ts';
import { loopbackMembers } from './ports.ts';
import { waitFor } from './waiting.ts';

const STATUS_TIMEOUT_MS = 5_000;
const LEADER_POLL_MS = 25;
/** Time for a graceful shutdown, after which the process is killed. */
const STOP_TIMEOUT_MS = 5_000;
const MAX_OUTPUT_CHARS = 2_000;

export interface ProcessMember {
  readonly name: string;
  readonly id: number;
  readonly host: string;
  readonly peerPort: number;
  readonly clientPort: number;
  /** `host:clientPort`. */
  readonly address: string;
  readonly clientUrl: string;
  readonly directory: string;
  /** The member's most recent process, or null before the first start. */
  child: ChildProcess | null;
}

/** How to run one kind of server. */
export interface ServerProgram {
  readonly name: string;
  /** Returns the executable and its arguments. */
  command(member: ProcessMember, cluster: ProcessCluster): readonly [string, ...string[]];
  /**
   * Partitions a member from the others, or heals the partition. Implemented only by servers that support fault
   * injection.
   */
  setIsolated?(member: ProcessMember, isIsolated: boolean): Promise<void>;
  /** Releases any resources other than the processes. */
  close?(): Promise<void>;
}

export class ProcessCluster {
  readonly members: readonly ProcessMember[];
  /** Contains the members' data directories and any files that they share. */
  readonly directory = temporaryDirectory();
  readonly #program: ServerProgram;
  readonly #isolatedMembers = new Set<ProcessMember>();
  readonly #killAll = (): void => this.signalAll('SIGKILL');
  #output = '';

  /** Call `launch` to start the processes. */
  constructor(program: ServerProgram, addresses: readonly Required<MemberAddresses>[]) {
    this.#program = program;
    this.members = addresses.map(({ name, id, clientHost: host, peerPort, clientPort }) => {
      const address = `${host}:${clientPort}`;
      const directory = join(this.directory, name);
      return { name, id, host, peerPort, clientPort, address, clientUrl: `http://${address}`, directory, child: null };
    });
    // Prepend the listener, so that members are killed before the temporary directories are removed.
    process.prependListener('exit', this.#killAll);
  }

  /** Starts `size` members and waits for their leader. */
  static async launch(program: ServerProgram, size: number): Promise<ProcessCluster> {
    return new ProcessCluster(program, await loopbackMembers(size)).launch();
  }

  /** Starts all members and waits for their leader. Closes the cluster if that fails. */
  async launch(): Promise<this> {
    try {
      await this.repair();
      return this;
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  get addresses(): string[] {
    return this.members.map(({ address }) => address);
  }

  /** The tail of all members' combined output, for error messages. */
  get output(): string {
    return this.#output;
  }

  /** Spawns the member's process, without waiting for it to become ready. */
  startMember(member: ProcessMember): void {
    const [command, ...args] = this.#program.command(member, this);
    const child = spawn(...withParentDeathSignal(command, args), { stdio: ['ignore', 'pipe', 'pipe'] });
    const appendOutput = (text: Buffer | Error): void => {
      this.#output = (this.#output + text.toString()).slice(-MAX_OUTPUT_CHARS);
    };
    child.stdout.on('data', appendOutput);
    child.stderr.on('data', appendOutput);
    child.on('error', appendOutput);
    member.child = child;
  }

  /** Stops a member, and resolves when its process has exited. Its data is kept. */
  async kill(member: ProcessMember, signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<void> {
    const { child } = member;
    if (child === null || !isAlive(member)) return;
    const exited = once(child, 'exit');
    const forceKillTimer = setTimeout(() => child.kill('SIGKILL'), STOP_TIMEOUT_MS);
    child.kill(signal);
    await exited.finally(() => clearTimeout(forceKillTimer));
  }

  /** Freezes the process until `repair`. Its connections stay open. */
  async pause({ name, child }: ProcessMember): Promise<void> {
    if (child?.kill('SIGSTOP') !== true) return;
    // Wait until the process has really stopped. On a busy machine, background threads keep serving requests until the
    // main thread handles SIGSTOP.
    await waitFor(`the pause of ${name}`, async () => {
      const { stdout } = await promisify(execFile)('ps', ['-o', 'stat=', '-p', String(child.pid)]);
      return stdout.trim().startsWith('T') ? true : null;
    });
  }

  /** Partitions a member from the others until `repair`. Clients still reach it. */
  async isolate(member: ProcessMember): Promise<void> {
    if (this.#program.setIsolated === undefined) {
      const message = `This cluster of ${this.#program.name} cannot be partitioned. Start a breakable cluster.`;
      throw Object.assign(new Error(message), { code: 'NotBreakable' });
    }
    this.#isolatedMembers.add(member);
    await this.#program.setIsolated(member, true);
  }

  signalAll(signal: NodeJS.Signals): void {
    for (const { child } of this.members) child?.kill(signal);
  }

  /** Resumes paused members, heals partitions, starts members that are down, and waits for a leader. */
  async repair(): Promise<void> {
    // Windows cannot pause a process, and has no SIGCONT.
    if (process.platform !== 'win32') this.signalAll('SIGCONT');
    for (const member of this.members) if (!isAlive(member)) this.startMember(member);
    for (const member of this.#isolatedMembers) {
      // The member may have just restarted. Wait until it responds, because healing the partition requires a request to
      // it.
      await waitFor(`a response from ${member.name}`, () => fetchLeaderView(member));
      await this.#program.setIsolated?.(member, false);
    }
    this.#isolatedMembers.clear();
    await this.leader();
  }

  /** Waits until all members follow the same leader. Rejects immediately if a member has exited. */
  leader(): Promise<ProcessMember> {
    const fetchView = (member: ProcessMember): Promise<LeaderView | null> => {
      if (isAlive(member)) return fetchLeaderView(member);
      const message = `Member ${member.name} of ${this.#program.name} is not running. Last output:\n${this.#output}`;
      throw Object.assign(new Error(message), { code: 'MemberExited' });
    };
    return waitForLeader(this.members, fetchView, { pollMs: LEADER_POLL_MS });
  }

  /** Stops all processes, and deletes their data immediately because a benchmark may have written gigabytes. */
  async close(signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<void> {
    await Promise.all(this.members.map((member) => this.kill(member, signal)));
    process.off('exit', this.#killAll);
    await this.#program.close?.();
    await rm(this.directory, { recursive: true, force: true });
  }
}

export function isAlive({ child }: ProcessMember): boolean {
  return child?.pid !== undefined && child.exitCode === null && child.signalCode === null;
}

/**
 * Asks a member who its leader is, through etcd's `Maintenance/Status`. IDs are hexadecimal, as etcd prints them.
 * Returns null if the member does not respond.
 */
export async function fetchLeaderView({ host, clientPort }: ProcessMember): Promise<LeaderView | null> {
  let client: GrpcClient | undefined;
  try {
    client = await GrpcClient.connect(host, clientPort, STATUS_TIMEOUT_MS);
    const request = StatusRequest.encode({}).finish();
    const response = await client.call('/etcdserverpb.Maintenance/Status', request, { timeoutMs: STATUS_TIMEOUT_MS });
    const { header, leader, raftTerm } = StatusResponse.decode(response);
    const self = (header?.memberId ?? 0n).toString(16);
    return { self, leader: leader === 0n ? null : leader.toString(16), term: Number(raftTerm) };
  } catch {
    return null;
  } finally {
    await client?.close();
  }
}
