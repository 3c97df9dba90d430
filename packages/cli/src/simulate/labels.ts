/** Display labels for faults and counters. Traces and `--json` keep the identifiers. */
import { formatCount } from './duration.ts';

const LABELS = new Map([
  ['weather', 'network change'],
  ['bad weather', 'unreliable network'],
  ['rumour', 'false suspicion'],
  ['control', 'operator command'],
  ['leasesKeptAlive', 'leases renewed'],
  ['leasesRanOut', 'leases expired'],
  ['membershipChanges', 'membership changes'],
  ['snapshotsInstalled', 'snapshots installed'],
  ['malformedFrames', 'malformed frames'],
  ['walked', 'complete member turnovers'],
  ['lies', 'Byzantine faults'],
]);

export function getLabel(identifier: string): string {
  return LABELS.get(identifier) ?? identifier;
}

/** Formats `{ crash: 3, weather: 1 }` as `crash 3, network change 1`. */
export function formatCounts(counts: Readonly<Record<string, number | undefined>>): string {
  const parts = Object.entries(counts).map(([name, count]) => `${getLabel(name)} ${formatCount(count ?? 0)}`);
  return parts.length === 0 ? 'none' : parts.join(', ');
}
