/** The members of a new cluster on this machine, and their ports. */
import { randomBytes } from 'node:crypto';
import { type ClusterFile, DEFAULT_BASE_PORT } from '../cluster/cluster-file.ts';
import { arePortsFree, assertPortsFree, findFreePorts, lockPort } from './free-ports.ts';

export const HOST = '127.0.0.1';

export type ClusterPlan = Pick<ClusterFile, 'cluster' | 'members'>;

/**
 * Plans a cluster with a unique name, on consecutive ports from `basePort`. If `basePort` is undefined or 0, any free
 * ports are used.
 */
export async function planNewCluster(memberCount: number, basePort: number | undefined): Promise<ClusterPlan> {
  const ports = await choosePorts(memberCount, basePort);
  const members = Array.from({ length: memberCount }, (_, index) => ({
    name: `m${index + 1}`,
    id: index + 1,
    peerHost: HOST,
    peerPort: ports[index * 2 + 1] ?? 0,
    clientHost: HOST,
    clientPort: ports[index * 2] ?? 0,
    pid: null,
  }));
  return { cluster: `polder-${randomBytes(6).toString('hex')}`, members };
}

/**
 * Reserves the default ports until this process ends. Returns false if they are taken. Members bind their ports long
 * after this check, so two clusters that start together could both find the ports free. To prevent that, the port just
 * below the range serves as a lock.
 */
export async function reserveDefaultPorts(memberCount: number): Promise<boolean> {
  const unlock = await lockPort(DEFAULT_BASE_PORT - 1);
  if (unlock === null) return false;
  if (await arePortsFree(consecutivePorts(DEFAULT_BASE_PORT, memberCount))) return true;
  unlock();
  return false;
}

/** Each member uses two consecutive ports: the first for clients, the second for peers. */
function consecutivePorts(base: number, memberCount: number): number[] {
  return Array.from({ length: memberCount * 2 }, (_, index) => base + index);
}

async function choosePorts(memberCount: number, base: number | undefined): Promise<number[]> {
  if (base === undefined || base === 0) return findFreePorts(memberCount * 2);
  const ports = consecutivePorts(base, memberCount);
  await assertPortsFree(
    ports,
    (port, reason) =>
      `Port ${port} on 127.0.0.1 is not free (${reason}). Stop the program that uses it, or choose another --base-port.`,
  );
  return ports;
}
