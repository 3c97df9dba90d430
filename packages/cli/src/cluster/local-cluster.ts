/** A cluster that `polder up` started on this machine, and the commands that start it again. */
import { polderCommand, shellWord } from '../shell-word.ts';
import type { ClusterFile } from './cluster-file.ts';

export interface LocalCluster {
  readonly directory: string;
  readonly file: ClusterFile;
}

/** The command that starts the cluster again with its data. By default it allows faults if the cluster does now. */
export function startCommand({ directory, file }: LocalCluster, breakable = file.breakable): string {
  const flags = [...(file.tls === undefined ? [] : ['--tls']), ...(breakable ? ['--breakable'] : [])];
  return [polderCommand(), 'up --data', shellWord(directory), ...flags].join(' ');
}

/** Whether the process exists. In a cluster file, the pid 0 means none. */
export function isAlive(pid: number): boolean {
  if (pid === 0) return false;
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ESRCH';
  }
}

export function notRunning(cluster: LocalCluster, breakable?: boolean): string {
  return `The cluster is not running. To start it again with its data: ${startCommand(cluster, breakable)}`;
}

/** Explains why a fault was rejected, and how to allow it. */
export function faultInjectionIsOff(cluster: LocalCluster): string {
  return `Fault injection is off. Restart this cluster with: ${startCommand(cluster, true)}`;
}
