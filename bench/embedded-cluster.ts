/** A leader in this process, and two followers in a `ProcessCluster`. */
import { fileURLToPath } from 'node:url';
import { loopbackMembers } from '@polder/test-support/ports';
import { ProcessCluster, type ProcessMember } from '@polder/test-support/process-cluster';
import { waitFor } from '@polder/test-support/waiting';
import { type EmbeddedKind, type EmbeddedMember, startEmbedded } from './embedded-member.ts';
import { listPids, readCpuMs } from './kv/cluster.ts';
import { track, untrack } from './kv/tracked-resources.ts';

const FOLLOWER_SCRIPT = fileURLToPath(new URL('embedded-follower.ts', import.meta.url));

export interface EmbeddedCluster {
  readonly leader: EmbeddedMember;
  /** User and system CPU time of both followers since their start. */
  readonly followersCpuMs: () => number;
  /** Makes follower 0 or 1 write, and resolves with its writes per second. */
  writeAtFollower(index: number, callers: number, durationMs: number): Promise<number>;
  stop(): Promise<void>;
}

/** Resolves once the member in this process is the leader. */
export async function startEmbeddedCluster(
  kind: EmbeddedKind,
  checkoutPath = '',
  options: { readonly peerSecret?: string } = {},
): Promise<EmbeddedCluster> {
  const addresses = await loopbackMembers(3);
  const members = addresses.map(({ name, id, peerPort }) => ({ name, id, peerPort }));
  const memberOptions = ({ name, directory }: ProcessMember) => ({
    ...options,
    name,
    members,
    dataDirectory: directory,
  });
  const cluster = new ProcessCluster(
    {
      name: kind,
      command: (member) => [
        process.execPath,
        FOLLOWER_SCRIPT,
        kind,
        JSON.stringify(memberOptions(member)),
        'm1',
        checkoutPath,
        String(member.clientPort),
      ],
    },
    addresses,
  );
  const [first, ...followers] = cluster.members as [ProcessMember, ...ProcessMember[]];
  for (const follower of followers) cluster.startMember(follower);
  const leaderPromise = startEmbedded(kind, memberOptions(first), checkoutPath);
  const handle = {
    stop: async (): Promise<void> => {
      untrack(handle);
      try {
        await (await leaderPromise).close({ graceful: false });
      } finally {
        await cluster.close();
      }
    },
  };
  track(handle);
  const leader = await leaderPromise;
  await waitFor('the member in this process to lead', () => leader.status().role === 'leader');
  return {
    leader,
    followersCpuMs: () => listPids(cluster).reduce((sum, pid) => sum + readCpuMs(pid), 0),
    async writeAtFollower(index, callers, durationMs) {
      const response = await fetch(`http://127.0.0.1:${followers[index]?.clientPort}/${callers}/${durationMs}`, {
        headers: { connection: 'close' },
      });
      return Number(await response.text());
    },
    stop: handle.stop,
  };
}
