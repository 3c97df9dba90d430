/**
 * Starts the stores under test. `Cluster` extends `ProcessCluster` with a readiness check (every member acknowledges a
 * put) and with resource usage figures.
 */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { etcdProgram, etcdVersion } from '@polder/test-support/etcd-process';
import { type PolderProgramOptions, polderProgram } from '@polder/test-support/polder-process';
import { loopbackMembers } from '@polder/test-support/ports';
import { isAlive, ProcessCluster, type ProcessMember } from '@polder/test-support/process-cluster';
import { waitFor } from '@polder/test-support/waiting';
import { couchDbProgram } from '../registers/couchdb.ts';
import { Http2Connection } from './http2-connection.ts';
import { createKvRequests } from './requests.ts';
import { track, untrack } from './tracked-resources.ts';

const PUT_TIMEOUT_MS = 1_000;
const POLL_MS = 20;
/** The unit of `stat`'s block count. */
const BLOCK_BYTES = 512;
/** The unit of CPU times in /proc: Linux's USER_HZ. */
const TICK_MS = 10;

/** The stores that have etcd's gRPC API. */
export type ComparedStore = 'polder' | 'etcd';
export type StoreName = ComparedStore | 'couchdb';

/** Options for starting a cluster. */
export interface ClusterOptions extends PolderProgramOptions {
  readonly name: StoreName;
  readonly members: number;
}

const PROGRAMS = {
  polder: polderProgram,
  etcd: () => etcdProgram(),
  couchdb: couchDbProgram,
};

export class Cluster extends ProcessCluster {
  readonly name: StoreName;
  readonly #cleanupHandle = { stop: () => this.stop() };

  private constructor(options: ClusterOptions, addresses: Awaited<ReturnType<typeof loopbackMembers>>) {
    super(PROGRAMS[options.name](options), addresses);
    this.name = options.name;
  }

  /** Returns once every member has acknowledged a put. */
  static async start(options: ClusterOptions): Promise<Cluster> {
    const cluster = await Cluster.spawn(options);
    for (const member of cluster.members) await cluster.waitUntilServing(member);
    return cluster;
  }

  /** Returns as soon as the processes are spawned, without waiting for them to serve requests. */
  static async spawn(options: ClusterOptions): Promise<Cluster> {
    const cluster = new Cluster(options, await loopbackMembers(options.members));
    track(cluster.#cleanupHandle);
    for (const member of cluster.members) cluster.startMember(member);
    return cluster;
  }

  /** Waits until the member acknowledges a put. */
  async waitUntilServing(member: ProcessMember): Promise<void> {
    const isServing = (): Promise<boolean> => {
      if (!isAlive(member)) throw new Error(`${member.name} of ${this.name} has exited. Last output:\n${this.output}`);
      return sendProbePut(member, PUT_TIMEOUT_MS);
    };
    await waitFor(`${member.name} of ${this.name} to acknowledge a put`, isServing, { pollMs: POLL_MS });
  }

  /** User and system time of all members since they were started. */
  cpuMs(): number {
    return this.cpuMsByMember().reduce((sum, each) => sum + each, 0);
  }

  cpuMsByMember(): number[] {
    return listPids(this).map(readCpuMs);
  }

  /** Resident memory of each member. */
  residentBytes(): number[] {
    return listPids(this).map((pid) => readResidentBytes(pid));
  }

  /** Disk space allocated by all members. Their files are sparse, so this is less than the sum of the file sizes. */
  diskBytes(): number {
    return readDiskBytes(this.directory);
  }

  /** Shuts down gracefully, so that the members flush their data. */
  async stop(): Promise<void> {
    await this.close('SIGTERM');
    untrack(this.#cleanupHandle);
  }
}

export function listPids({ members }: ProcessCluster): number[] {
  return members.flatMap(({ child }) => (child?.pid === undefined ? [] : [child.pid]));
}

/** Sends one put over a new connection. Returns false if it is not acknowledged in time. */
export async function sendProbePut(
  member: Pick<ProcessMember, 'host' | 'clientPort'>,
  timeoutMs: number,
): Promise<boolean> {
  let connection: Http2Connection;
  try {
    connection = await Http2Connection.connect(member.host, member.clientPort, () => undefined);
  } catch {
    return false;
  }
  const response = new Promise<boolean>((resolve) => {
    const timer = setTimeout(() => resolve(false), timeoutMs);
    const { path, buildRequest } = createKvRequests('put', new Uint8Array(1));
    connection.call(path, buildRequest(0), (bytes) => {
      clearTimeout(timer);
      resolve(bytes !== null);
    });
  });
  const isAcknowledged = await response;
  connection.close();
  return isAcknowledged;
}

export function installedStores(): ComparedStore[] {
  return etcdVersion() === null ? ['polder'] : ['polder', 'etcd'];
}

/** This checkout's Polder, and then its peer: the checkout `against`, or else etcd if it is installed. */
export function listContenders(against: string | null): Pick<ClusterOptions, 'name' | 'checkout'>[] {
  return against === null
    ? installedStores().map((name) => ({ name }))
    : [{ name: 'polder' }, { name: 'polder', checkout: against }];
}

/** User and system time of a process since it was started. */
export function readCpuMs(pid: number): number {
  return readTimesMs(pid, 11);
}

/** User and system time of this process's children that have ended. */
export function readChildrenCpuMs(): number {
  return readTimesMs(process.pid, 13);
}

function readTimesMs(pid: number, firstField: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  // Skips the command name, which may contain any character.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[firstField]) + Number(fields[firstField + 1])) * TICK_MS;
}

/** `VmRSS` is the present size, and `VmHWM` its peak. */
export function readResidentBytes(pid: number, field: 'VmRSS' | 'VmHWM' = 'VmRSS'): number {
  const [, kilobytes] =
    new RegExp(`^${field}:\\s+(\\d+) kB$`, 'm').exec(readFileSync(`/proc/${pid}/status`, 'utf8')) ?? [];
  return Number(kilobytes) * 1_024;
}

function readDiskBytes(directory: string): number {
  const entries = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  return entries.reduce((sum, entry) => {
    const stat = statSync(join(directory, entry), { throwIfNoEntry: false });
    return sum + (stat?.blocks ?? 0) * BLOCK_BYTES;
  }, 0);
}
