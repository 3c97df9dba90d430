/** Turns a partition into faults on the members' links, and clears such faults. */
import type { LocatedCluster } from '../cluster/locate.ts';
import { fetchStatus, type LinkFault, postLinkFaults } from '../cluster/member-http.ts';
import { probeMembers, UNTIL_QUORUM } from '../cluster/probe.ts';
import { unreachableError } from '../cluster/unreachable.ts';
import { CommandError, ExitCode, usageError } from '../exit-code.ts';

/** The link faults to inject at each member, by member name. */
export type LinkPlan = ReadonlyMap<string, readonly LinkFault[]>;

/** Parses a comma-separated list of member names. Throws for unknown and duplicate names. */
export function parseGroup(text: string, memberNames: readonly string[]): string[] {
  const names = text.split(',').map((name) => name.trim());
  for (const name of names) {
    if (!memberNames.includes(name))
      throw usageError(`There is no member "${name}". The members are ${memberNames.join(', ')}.`);
  }
  if (new Set(names).size !== names.length) throw usageError(`"${text}" names a member twice.`);
  return names;
}

/** Blocks every link between the groups, at both ends. `oneWay` blocks only from earlier to later groups. */
export function planPartition(groups: readonly (readonly string[])[], oneWay: boolean): LinkPlan {
  if (groups.length < 2)
    throw usageError('A partition needs at least two groups, such as: polder partition m1,m2 m3,m4,m5');
  const memberNames = groups.flat();
  if (new Set(memberNames).size !== memberNames.length) throw usageError('A member is in two groups.');
  const plan = new Map<string, LinkFault[]>();
  groups.forEach((group, ownIndex) => {
    for (const name of group) {
      const faults = groups.flatMap((others, otherIndex) =>
        ownIndex === otherIndex
          ? []
          : others.map((peer): LinkFault => {
              const direction = oneWay ? (ownIndex < otherIndex ? 'out' : 'in') : 'both';
              return { peer, direction, mode: 'block' };
            }),
      );
      plan.set(name, faults);
    }
  });
  return plan;
}

/** Breaks the direct link between two members, at both ends. Unlike a partition, it leaves them their tunnels. */
export function planBrokenLink(first: string, second: string): LinkPlan {
  const breakTo = (peer: string): LinkFault[] => [{ peer, direction: 'both', mode: 'break' }];
  return new Map([
    [first, breakTo(second)],
    [second, breakTo(first)],
  ]);
}

export async function applyPlan(cluster: LocatedCluster, plan: LinkPlan): Promise<void> {
  const affectedMembers = cluster.members.filter((member) => plan.has(member.name));
  // Checks reachability first, because a member that is down would leave the plan half applied.
  const { responses: statuses } = await probeMembers({ ...cluster, members: affectedMembers }, fetchStatus, {});
  const unreachable = affectedMembers.filter((_, index) => statuses[index] === null).map(({ name }) => name);
  if (unreachable.length > 0) {
    const text = `No response from ${unreachable.join(', ')}, so no link was changed. Start, resume or omit each such member.`;
    throw new CommandError(ExitCode.failure, text);
  }
  await Promise.all(
    affectedMembers.map((member) =>
      postLinkFaults(member, plan.get(member.name) ?? [], cluster.local, cluster.timeoutMs),
    ),
  );
}

/**
 * Clears all link faults on the members that respond. A member that is down can be skipped, because its faults do not
 * survive a restart. A silent member keeps them.
 */
export async function heal(cluster: LocatedCluster) {
  const { responses, silentMembers, timeoutReason } = await probeMembers(cluster, fetchStatus, UNTIL_QUORUM);
  const reachable = cluster.members.filter((_, index) => responses[index] !== null);
  if (reachable.length === 0) throw await unreachableError(cluster, timeoutReason);
  const clear: LinkFault = { peer: '*', direction: 'both', mode: 'clear' };
  await Promise.all(reachable.map((member) => postLinkFaults(member, [clear], cluster.local, cluster.timeoutMs)));
  return { healedMembers: reachable.map(({ name }) => name).toSorted(), silentMembers };
}
