/** Discovers the members of a cluster of which only some endpoints are known, from the members' own configuration. */
import { type ClusterIds, OwnCluster } from '@polder/client/internal/own-cluster';
import type { LocatedCluster } from '../../cluster/locate.ts';
import { type ConfiguredMember, fetchStatus, isMember, type MemberStatus } from '../../cluster/member-http.ts';

/** On a busy machine, even healthy members respond slowly. */
const STATUS_TIMEOUT_MS = 2_000;

export class MemberDiscovery {
  readonly #fetchStatus: typeof fetchStatus;
  /** Another cluster may take the ports. As for a client, the one that has answered first stays the right one. */
  readonly #cluster = new OwnCluster();
  /** The URLs at which another cluster responded last. */
  readonly #foreignUrls = new Set<string>();
  /** The newest configuration among the last responses. */
  #configuration: readonly ConfiguredMember[] = [];
  /** The last status from each of the user's endpoints, by URL. */
  readonly #endpointStatuses = new Map<string, MemberStatus>();
  /** The advertised URLs at which the expected member responded last. */
  readonly #verifiedUrls = new Set<string>();

  constructor(fetchMemberStatus = fetchStatus) {
    this.#fetchStatus = fetchMemberStatus;
  }

  /** The ids that every request to a member must name. */
  get clusterIds(): ClusterIds {
    return this.#cluster.ids;
  }

  get isOtherClusterAnswering(): boolean {
    return this.#foreignUrls.size > 0;
  }

  /** Returns null if the member does not respond, or belongs to another cluster. */
  async fetchOwnStatus(url: string, signal: AbortSignal): Promise<MemberStatus | null> {
    const status = await this.#fetchStatus(url, signal);
    const ids = { clusterId: BigInt(status?.clusterId ?? 0), instanceId: status?.clusterInstance };
    if (this.#cluster.checkResponder(url, ids) !== undefined) {
      this.#foreignUrls.add(url);
      return null;
    }
    this.#foreignUrls.delete(url);
    // A namesake has no random id before its first commit. Neither has a process that waits to be added.
    const lacksId = this.#cluster.isPolder && status?.clusterId !== undefined && ids.instanceId === undefined;
    return lacksId && isMember(status) ? null : status;
  }

  /**
   * Returns the cluster with all known members. A member's URL is the user's endpoint for it, or else the one that it
   * advertises. It is empty if neither is known, as when the members hide their addresses from anonymous clients.
   */
  withAllMembers(cluster: LocatedCluster): LocatedCluster {
    if (cluster.local !== null || this.#configuration.length === 0) return cluster;
    const endpoints = cluster.members;
    const requiresTls = endpoints.some(({ url }) => url.startsWith('https:'));
    const configured = this.#configuration.map(({ id, name, clientUrl }) => {
      const endpoint = endpoints.find(({ url }) => this.#endpointStatuses.get(url)?.id === id);
      const advertised = URL.parse(clientUrl ?? '');
      const isUsable = advertised?.protocol === 'https:' || (advertised?.protocol === 'http:' && !requiresTls);
      return { name, url: endpoint?.url ?? (isUsable ? clientUrl : ''), pid: null };
    });
    const joining = endpoints.filter(({ url }) => {
      const status = this.#endpointStatuses.get(url);
      return status !== undefined && !isMember(status) && !this.#configuration.some(({ id }) => id === status.id);
    });
    return { ...cluster, members: [...configured, ...joining] };
  }

  /** Returns the cluster with the URLs that may be sent credentials: the user's endpoints, and the verified ones. */
  withTrustedMembers(cluster: LocatedCluster): LocatedCluster {
    const verified = this.withAllMembers(cluster).members.filter(({ url }) => this.#verifiedUrls.has(url));
    return { ...cluster, members: [...cluster.members, ...verified] };
  }

  /** Returns the statuses of those that respond, by URL. Members that the responses reveal are asked too. */
  async fetchStatuses(cluster: LocatedCluster): Promise<ReadonlyMap<string, MemberStatus>> {
    const statuses = new Map<string, MemberStatus>();
    const askedUrls = new Set(['']);
    const askNewMembers = async (): Promise<void> => {
      const urls = new Set([...cluster.members, ...this.withAllMembers(cluster).members].map(({ url }) => url));
      const requests = [...urls]
        .filter((url) => !askedUrls.has(url))
        .map(async (url) => {
          askedUrls.add(url);
          const status = await this.fetchOwnStatus(url, AbortSignal.timeout(STATUS_TIMEOUT_MS));
          if (this.#accept(cluster, url, status)) statuses.set(url, status);
        });
      await Promise.all(requests);
      const [newest] = [...statuses.values()]
        .filter(isMember)
        .sort((a, b) => b.configuration.index - a.configuration.index);
      this.#configuration = newest?.members ?? this.#configuration;
    };
    await askNewMembers();
    await askNewMembers();
    return statuses;
  }

  /** Rejects a response from another server, to which an advertised URL can lead if the user's endpoint is a tunnel. */
  #accept({ members }: LocatedCluster, url: string, status: MemberStatus | null): status is MemberStatus {
    if (members.some((endpoint) => endpoint.url === url)) {
      if (status !== null) this.#endpointStatuses.set(url, status);
      return status !== null;
    }
    const expected = this.#configuration.find(({ clientUrl }) => clientUrl === url);
    const isExpected = status !== null && status.id === expected?.id && status.name === expected.name;
    if (isExpected) this.#verifiedUrls.add(url);
    else this.#verifiedUrls.delete(url);
    return isExpected;
  }
}
