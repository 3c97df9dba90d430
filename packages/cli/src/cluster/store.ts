import { ClientError, type ConnectOptions, connect, type Store } from '@polder/client';
import { clientCredentials } from './clients.ts';
import { DEFAULT_TIMEOUT_MS, type LocatedCluster } from './locate.ts';
import { fetchStatus } from './member-http.ts';
import { hasAnyResponse, probeMembers } from './probe.ts';

/** Connects to the cluster, using the credentials and certificates that this process was given. */
export async function connectStore(
  cluster: LocatedCluster,
  options: Omit<ConnectOptions, 'tls' | 'user'>,
): Promise<Store> {
  const urls = cluster.members.map(({ url }) => url);
  const deadlineMs = performance.now() + (cluster.timeoutMs || DEFAULT_TIMEOUT_MS);
  const attempt = () => connect(urls, { ...options, ...clientCredentials(urls[0] ?? '') });
  try {
    return await attempt();
  } catch (error) {
    if (!(error instanceof ClientError && error.code === 'NoAnswer')) throw error;
    // A longer timeout for `connect` would also wait for a cluster that is not running. A probe waits only for a busy one.
    const { responses } = await probeMembers(
      { ...cluster, timeoutMs: deadlineMs - performance.now() },
      (url, signal) => fetchStatus(url, AbortSignal.any([signal, options.signal ?? signal])),
      { isConclusive: hasAnyResponse },
    );
    if (!hasAnyResponse(responses)) throw error;
    return attempt();
  }
}
