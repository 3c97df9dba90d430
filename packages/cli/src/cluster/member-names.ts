import { CommandError, ExitCode } from '../exit-code.ts';
import type { LocatedCluster } from './locate.ts';
import { fetchStatus } from './member-http.ts';
import { probeMembers } from './probe.ts';

export interface NamedCluster extends LocatedCluster {
  /** Replaces each address in a comma-separated list by the name of its member. */
  readonly toNames: (list: string) => string;
}

/**
 * With --endpoints, only the members themselves know their names. Waits for the members in `lists`, which are
 * comma-separated names or addresses. Any other member that has not responded by then keeps its address.
 */
export async function withMemberNames(cluster: LocatedCluster, lists: readonly string[]): Promise<NamedCluster> {
  if (cluster.local !== null) return { ...cluster, toNames: (list) => list };
  const wanted = lists.flatMap((list) => list.split(',')).map((text) => text.trim());
  const { responses: statuses, timeoutReason } = await probeMembers(cluster, fetchStatus, {
    isConclusive: (responses) =>
      wanted.every((text) =>
        responses.some((status, i) => status !== null && [status.name, cluster.members[i]?.name].includes(text)),
      ),
  });
  if (timeoutReason !== undefined)
    throw new CommandError(
      ExitCode.failure,
      `Cannot find ${wanted.join(', ')}: ${timeoutReason}. Check the names, or raise --timeout-ms.`,
    );
  const members = cluster.members.map((member, i) => ({ ...member, name: statuses[i]?.name ?? member.name }));
  const toName = (text: string): string =>
    members.find((_, i) => cluster.members[i]?.name === text.trim())?.name ?? text;
  return { ...cluster, members, toNames: (list) => list.split(',').map(toName).join() };
}
