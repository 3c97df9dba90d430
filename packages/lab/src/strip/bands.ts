/** Computes the coloured bands that show who leads over the course of a run. */
import { latestAt, type Recording } from '../run/recording.ts';
import { leadsQuorum } from '../run/scene.ts';

export interface Band {
  /** A leader `leads` while it has a quorum, and is `isolated` otherwise. `none` means no leader and no election. */
  readonly type: 'none' | 'election' | 'leads' | 'isolated';
  /** The leader, or 0. */
  readonly member: number;
  readonly fromUs: number;
  readonly toUs: number;
}

/** Returns the bands, sorted by start time. Two simultaneous leaders get a band each. */
export function computeBands(recording: Recording): Band[] {
  const times = new Set([0, ...recording.partitions.map(({ atUs }) => atUs)]);
  for (const states of recording.members) {
    for (const [i, { atUs, up, role, paused }] of states.entries()) {
      const previous = states[i - 1];
      if (previous?.up !== up || previous.role !== role || previous.paused !== paused) times.add(atUs);
    }
  }
  const sortedTimes = [...times].filter((atUs) => atUs < recording.endUs).sort((a, b) => a - b);
  const openBands = new Map<string, { type: Band['type']; member: number; fromUs: number }>();
  const bands: Band[] = [];
  for (const atUs of sortedTimes) {
    const currentLeadership = new Map(
      leadershipAt(recording, atUs).map((entry) => [`${entry.type}${entry.member}`, entry]),
    );
    for (const [key, band] of openBands) {
      if (currentLeadership.has(key)) continue;
      bands.push({ ...band, toUs: atUs });
      openBands.delete(key);
    }
    for (const [key, entry] of currentLeadership)
      if (!openBands.has(key)) openBands.set(key, { ...entry, fromUs: atUs });
  }
  for (const band of openBands.values()) bands.push({ ...band, toUs: recording.endUs });
  return bands.sort((a, b) => a.fromUs - b.fromUs || a.member - b.member);
}

function leadershipAt(recording: Recording, atUs: number): Pick<Band, 'type' | 'member'>[] {
  const states = recording.members.map((each) => latestAt(each, atUs));
  const cutLinks = latestAt(recording.partitions, atUs)?.links ?? [];
  const leaders = states.flatMap((state, member) => (state?.up === true && state.role === 'leader' ? [member] : []));
  if (leaders.length > 0) {
    return leaders.map((member) => ({ type: leadsQuorum(states, cutLinks, member) ? 'leads' : 'isolated', member }));
  }
  const hasCandidate = states.some((state) => state?.up === true && state.role !== 'follower');
  return [{ type: hasCandidate ? 'election' : 'none', member: 0 }];
}
