/** Describes a cluster that `polder up` started on this machine, and formats advice on how to restart it. */
import { polderCommand, shellQuote } from '../shell-command.ts';
import type { ClusterFile } from './cluster-file.ts';

export interface LocalCluster {
  readonly directory: string;
  readonly file: ClusterFile;
}

/**
 * Returns the command line that restarts the cluster with its data. By default, the cluster keeps its `--breakable`
 * setting.
 */
export function formatStartCommand({ directory, file }: LocalCluster, breakable = file.breakable): string {
  const flags = [...(file.tls === undefined ? [] : ['--tls']), ...(breakable ? ['--breakable'] : [])];
  return [polderCommand(), 'up --data', shellQuote(directory), ...flags].join(' ');
}

/** Whether the process exists. In a cluster file, pid 0 means that there is no process. */
export function isAlive(pid: number): boolean {
  if (pid === 0) return false;
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ESRCH';
  }
}

export function notRunningMessage(cluster: LocalCluster, breakable?: boolean): string {
  return `The cluster is not running. To start it again with its data: ${formatStartCommand(cluster, breakable)}`;
}

/** Tells the user that fault injection is off, and how to enable it. */
export function faultInjectionOffMessage(cluster: LocalCluster): string {
  return `Fault injection is off. Restart this cluster with: ${formatStartCommand(cluster, true)}`;
}
