/** What members know of the simulator in `@polder/testing`, which gives each program the global `polder`. */
import { relative, resolve } from 'node:path';
import type { HostedMember } from '../host/hosted-member.ts';
import type { HostOptions } from '../host/options.ts';

/** Implemented by `ClusterObserver` in `@polder/testing`, which documents each method. */
export interface ClusterObserver {
  readonly title: string | null;
  label(text: string): string;
  reportFault(phrase: string): void;
  reportMember(name: string, phrase: string): void;
  observeClient(member: string | null, client: unknown): void;
  observeMember(member: HostedMember, methods: readonly string[]): void;
  hide(directories: readonly string[], ports: readonly number[]): void;
}

/** The networks of `startCluster`, which reports the calls of its clients itself. */
const testNetworks = new WeakSet<object>();

/** `identity` is the same for all members and starts of one cluster. Returns undefined outside the simulator. */
function findObserver(identity: unknown, name?: string): ClusterObserver | undefined {
  const { polder } = globalThis as { polder?: { observeCluster?(identity: unknown, name?: string): ClusterObserver } };
  return polder?.observeCluster?.(identity, name);
}

export function createClusterObserver(network: object): ClusterObserver | undefined {
  testNetworks.add(network);
  return findObserver(network);
}

/**
 * Leaves the files and frames of a member that is about to start out of stories. The returned function has the calls of
 * its `methods` and its leadership reported instead.
 */
export function observeStart(
  { cluster, network, dataDirectory, members }: Pick<HostOptions, 'cluster' | 'network' | 'dataDirectory' | 'members'>,
  methods: readonly string[],
): <Member extends HostedMember>(member: Member) => Member {
  const isTestCluster = network !== undefined && testNetworks.has(network);
  const ports = members.flatMap(({ peerPort }) => peerPort ?? []);
  const identity = network ?? JSON.stringify([cluster, methods, ports]);
  const observer = isTestCluster ? undefined : findObserver(identity, cluster === 'polder' ? undefined : cluster);
  observer?.hide(dataDirectory === undefined ? [] : [resolve(dataDirectory), relative('.', dataDirectory)], ports);
  return (member) => {
    if (observer !== undefined) observeMember(observer, member);
    observer?.observeMember(member, methods);
    return member;
  };
}

/** Reports the changes of a member's leadership, and an error that stops it. */
export function observeMember(observer: ClusterObserver, member: HostedMember): void {
  const { name, events } = member;
  let isLeader = member.leader()?.name === name;
  if (isLeader) observer.reportMember(name, 'starts as the leader');
  events.on('role', ({ role, term }) => {
    if (isLeader === (role === 'leader')) return;
    isLeader = !isLeader;
    observer.reportMember(name, isLeader ? `becomes the leader in term ${term}` : 'stops leading');
  });
  events.on('stopped', ({ error }) => {
    if (error !== null) observer.reportMember(name, `stops with the error \`${error.message}\``);
  });
}
