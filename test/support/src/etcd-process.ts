/** Runs the `etcd` on PATH (Debian: etcd-server) as the members of a `ProcessCluster`. */
import { spawnSync } from 'node:child_process';
import { loopbackMembers } from './ports.ts';
import { fetchLeaderView, ProcessCluster, type ProcessMember, type ServerProgram } from './process-cluster.ts';
import { FaultyProxy } from './proxy.ts';
import { waitFor } from './waiting.ts';

interface EtcdProgramOptions {
  /** Determines the cluster id, together with the peer URLs. */
  readonly clusterToken?: string;
  /** The `host:port` at which peers reach a member. Default: the member's listen address. */
  readonly getAdvertisedPeerAddress?: (member: ProcessMember) => string;
}

/** Returns null if etcd is not installed. */
export function etcdVersion(): string | null {
  const { status, stdout } = spawnSync('etcd', ['--version'], { encoding: 'utf8' });
  return status === 0 ? (/etcd Version: (\S+)/.exec(stdout)?.[1] ?? 'unknown') : null;
}

/** Returns whether etcd is installed, for `skipIf`. Prints a warning if it is not. */
export async function hasEtcd(): Promise<boolean> {
  if (etcdVersion() !== null) return true;
  console.warn('etcd is not on PATH, so the tests that need it are skipped. Install it (Debian: etcd-server).');
  return false;
}

export function etcdProgram({
  clusterToken = 'etcd-cluster',
  getAdvertisedPeerAddress = peerAddress,
}: EtcdProgramOptions = {}): ServerProgram {
  return {
    name: 'etcd',
    command: (member, { members }) => [
      'etcd',
      `--name=${member.name}`,
      `--data-dir=${member.directory}`,
      `--listen-client-urls=${member.clientUrl}`,
      `--advertise-client-urls=${member.clientUrl}`,
      `--listen-peer-urls=http://${peerAddress(member)}`,
      `--initial-advertise-peer-urls=http://${getAdvertisedPeerAddress(member)}`,
      `--initial-cluster=${members.map((each) => `${each.name}=http://${getAdvertisedPeerAddress(each)}`).join(',')}`,
      `--initial-cluster-token=${clusterToken}`,
      '--logger=zap',
      '--log-level=warn',
    ],
  };
}

/**
 * Starts an empty single-member etcd and calls `callback` with its address. Afterwards, stops etcd and deletes its
 * data.
 */
export async function withEtcd<Result>(callback: (address: string) => Promise<Result>): Promise<Result> {
  const cluster = await ProcessCluster.launch(etcdProgram(), 1);
  try {
    return await callback((await cluster.leader()).address);
  } finally {
    await cluster.close();
  }
}

/**
 * Starts a three-member cluster whose members can be partitioned with `isolate`. Peers connect through proxies, which
 * recognize the sender by etcd's `X-Server-From` header.
 */
export async function startBreakableEtcd(): Promise<ProcessCluster> {
  const addresses = await loopbackMembers(3);
  const proxies = new Map<string, FaultyProxy>();
  for (const { name, peerPort } of addresses) proxies.set(name, await FaultyProxy.start(peerPort));
  const program: ServerProgram = {
    ...etcdProgram({ getAdvertisedPeerAddress: ({ name }) => proxies.get(name)?.address ?? '' }),
    setIsolated: async (member, isIsolated) => {
      const { self } = await waitFor(`the id of ${member.name}`, () => fetchLeaderView(member));
      const fromMember = new RegExp(`^X-Server-From: ${self}\\r$`, 'im');
      for (const [name, proxy] of proxies) {
        proxy.shouldReject = (firstBytes) => isIsolated && (name === member.name || fromMember.test(firstBytes));
        proxy.disconnect(true);
      }
    },
    close: async () => void (await Promise.all([...proxies.values()].map((proxy) => proxy.close()))),
  };
  return new ProcessCluster(program, addresses).launch();
}

function peerAddress({ host, peerPort }: ProcessMember): string {
  return `${host}:${peerPort}`;
}
