/** A leader in this process, and two followers in a `ProcessCluster`. */
import { fileURLToPath } from 'node:url';
import { loopbackMembers } from '@polder/test-support/ports';
import { ProcessCluster, type ProcessMember } from '@polder/test-support/process-cluster';
import { waitFor } from '@polder/test-support/waiting';
import { type Embedded, type EmbeddedKind, startEmbedded } from './embedded-member.ts';
import { listPids, readCpuMs } from './kv/cluster.ts';
import { track, untrack } from './kv/running.ts';

const FOLLOWER = fileURLToPath(new URL('embedded-follower.ts', import.meta.url));

export interface Trio {
  readonly leader: Embedded;
  /** User and system CPU time of both followers since their start. */
  readonly followersCpuMs: () => number;
  stop(): Promise<void>;
}

/** Resolves once the member in this process is the leader. */
export async function startTrio(kind: EmbeddedKind, checkout = ''): Promise<Trio> {
  const addresses = await loopbackMembers(3);
  const members = addresses.map(({ name, id, peerPort }) => ({ name, id, peerPort }));
  const memberOptions = ({ name, directory }: ProcessMember) => ({ name, members, dataDirectory: directory });
  const cluster = new ProcessCluster(
    {
      name: kind,
      command: (member) => [process.execPath, FOLLOWER, kind, JSON.stringify(memberOptions(member)), 'm1', checkout],
    },
    addresses,
  );
  const [first, ...followers] = cluster.members as [ProcessMember, ...ProcessMember[]];
  for (const follower of followers) cluster.startMember(follower);
  const starting = startEmbedded(kind, memberOptions(first), checkout);
  const started = {
    stop: async (): Promise<void> => {
      untrack(started);
      try {
        await (await starting).close({ handOver: false });
      } finally {
        await cluster.close();
      }
    },
  };
  track(started);
  const leader = await starting;
  await waitFor('the member in this process to lead', () => leader.status().role === 'leader');
  return {
    leader,
    followersCpuMs: () => listPids(cluster).reduce((sum, pid) => sum + readCpuMs(pid), 0),
    stop: started.stop,
  };
}
