import type { LocatedCluster } from './locate.ts';
import { fetchStatus } from './member-http.ts';

export interface NamedCluster extends LocatedCluster {
  /** Replaces each address in a comma-separated list by the name of its member. */
  readonly toNames: (list: string) => string;
}

/** With --endpoints, only the members themselves know their names. One that does not respond keeps its address. */
export async function withMemberNames(cluster: LocatedCluster): Promise<NamedCluster> {
  const statuses = cluster.local === null ? await Promise.all(cluster.members.map(({ url }) => fetchStatus(url))) : [];
  const members = cluster.members.map((member, i) => ({ ...member, name: statuses[i]?.name ?? member.name }));
  const toName = (text: string): string =>
    members.find((_, i) => cluster.members[i]?.name === text.trim())?.name ?? text;
  return { ...cluster, members, toNames: (list) => list.split(',').map(toName).join() };
}
