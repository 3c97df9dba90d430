/** Patterns of working links between members. A link is a pair of member numbers, the lower one first. */

export const numbersUpTo = (count) => Array.from({ length: count }, (_, index) => index + 1);

export function listLinks(members) {
  return members.flatMap((a) => members.filter((b) => b > a).map((b) => [a, b]));
}

/** Returns the members that form a majority through these links, or none. */
export function findConnectedMajority(members, links) {
  const findComponent = (member) => {
    const component = new Set([member]);
    for (const reached of component)
      for (const link of links) if (link.includes(reached)) for (const end of link) component.add(end);
    return [...component];
  };
  return members.map(findComponent).find((component) => 2 * component.length > members.length) ?? [];
}

function listPermutations(items) {
  if (items.length < 2) return [items];
  return items.flatMap((item, index) => listPermutations(items.toSpliced(index, 1)).map((rest) => [item, ...rest]));
}

/**
 * Returns the patterns that leave a majority connected, one for each class of isomorphic ones, with the size of its
 * class. Member 1 is the leader, and the next `staleCount` members have shorter logs.
 */
export function listPatterns(memberCount, staleCount) {
  const members = numbersUpTo(memberCount);
  const allLinks = listLinks(members);
  const roleOf = (member) => (member === 1 ? 'leader' : member <= 1 + staleCount ? 'stale' : 'current');
  const symmetries = listPermutations(members).filter((to) =>
    members.every((from) => roleOf(from) === roleOf(to[from - 1])),
  );
  const patterns = new Map();
  for (let mask = 0; mask < 2 ** allLinks.length; mask++) {
    const links = allLinks.filter((_, index) => (mask >> index) & 1);
    if (findConnectedMajority(members, links).length === 0) continue;
    const describe = (to) =>
      links
        .map((link) =>
          link
            .map((end) => to[end - 1])
            .sort((a, b) => a - b)
            .join('-'),
        )
        .sort()
        .join(' ');
    const [key] = symmetries.map(describe).sort();
    patterns.set(key, { links: patterns.get(key)?.links ?? links, size: (patterns.get(key)?.size ?? 0) + 1 });
  }
  return [...patterns.values()];
}
