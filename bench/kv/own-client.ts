/** Measures one caller of Polder's own client, which first reaches a follower, as two of three clients do. */
import { importClient } from '../checkouts.ts';
import type { Cluster } from './cluster.ts';
import type { Slice } from './load.ts';

/** Returns the leader's address if the cluster has no other member. */
export async function findFollowerAddress(cluster: Cluster): Promise<string> {
  const leader = await cluster.leader();
  return (cluster.members.find((member) => member !== leader) ?? leader).address;
}

/** Returns a function that puts values for the given time. The client is that of `checkout`, or of this checkout. */
export async function startOwnClient(
  resources: AsyncDisposableStack,
  cluster: Cluster,
  valueBytes: number,
  checkout?: string,
): Promise<(durationMs: number) => Promise<Slice>> {
  const { connect } = await importClient(checkout);
  const store = resources.use(await connect(await findFollowerAddress(cluster)));
  const value = new Uint8Array(valueBytes);
  return async (durationMs) => {
    const serverCpuBeforeMs = cluster.cpuMs();
    const cpuBefore = process.cpuUsage();
    const startMs = performance.now();
    const latenciesMs: number[] = [];
    for (let sentMs = startMs; sentMs < startMs + durationMs; sentMs = performance.now()) {
      await store.put(`own-client/${latenciesMs.length}`, value);
      latenciesMs.push(performance.now() - sentMs);
    }
    const { user, system } = process.cpuUsage(cpuBefore);
    return {
      seconds: (performance.now() - startMs) / 1_000,
      latenciesMs: Float64Array.from(latenciesMs),
      serverCpuMs: cluster.cpuMs() - serverCpuBeforeMs,
      loaderCpuMs: (user + system) / 1_000,
    };
  };
}
