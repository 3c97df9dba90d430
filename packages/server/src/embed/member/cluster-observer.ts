/** What a test cluster knows of the simulator in `@polder/testing`, which gives each program the global `polder`. */
import type { HostedMember } from '../../host/hosted-member.ts';

/** Implemented by `ClusterObserver` in `@polder/testing`, which documents each method. */
export interface ClusterObserver {
  reportFault(phrase: string): void;
  reportMember(name: string, phrase: string): void;
  observeClient(member: string, client: unknown): void;
}

/** Returns undefined outside the simulator. */
export function createClusterObserver(): ClusterObserver | undefined {
  return (globalThis as { polder?: { observeCluster?(): ClusterObserver } }).polder?.observeCluster?.();
}

/** Reports the changes of a member's leadership, and an error that stops it. */
export function observeMember(observer: ClusterObserver, { name, events }: HostedMember): void {
  let isLeader = false;
  events.on('role', ({ role, term }) => {
    if (isLeader === (role === 'leader')) return;
    isLeader = !isLeader;
    observer.reportMember(name, isLeader ? `becomes the leader in term ${term}` : 'stops leading');
  });
  events.on('stopped', ({ error }) => {
    if (error !== null) observer.reportMember(name, `stops with the error \`${error.message}\``);
  });
}
