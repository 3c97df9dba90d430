/** Display labels for faults and counters. Traces and `--json` keep the identifiers. */
import { formatCount } from '../format-count.ts';

type Counts = Readonly<Record<string, number | undefined>>;

const FAULT_LABELS = new Map([
  ['weather', 'network change'],
  ['bad weather', 'unreliable network'],
  ['rumour', 'false suspicion'],
  ['control', 'operator command'],
]);

const BUILT_IN_COUNTER_LABELS = new Map([
  ['leasesKeptAlive', 'leases renewed'],
  ['leasesRanOut', 'leases expired'],
  ['membershipChanges', 'membership changes'],
  ['snapshotsInstalled', 'snapshots installed'],
  ['malformedFrames', 'malformed frames'],
  ['walked', 'complete member turnovers'],
  ['lies', 'Byzantine faults'],
]);

export function getFaultLabel(identifier: string): string {
  return FAULT_LABELS.get(identifier) ?? identifier;
}

/** Formats `{ crash: 3, weather: 1 }` as `crash 3, network change 1`. */
export function formatFaultCounts(counts: Counts): string {
  return formatCounts(counts, FAULT_LABELS);
}

/** Formats a protocol's counters. Counters of a user-defined protocol are shown under their own names. */
export function formatCounters(counts: Counts): string {
  // Every built-in protocol that needs labels reports one of these two counters.
  const isBuiltIn = 'leasesRanOut' in counts || 'malformedFrames' in counts;
  return formatCounts(counts, isBuiltIn ? BUILT_IN_COUNTER_LABELS : undefined);
}

export function formatCounts(counts: Counts, labels?: ReadonlyMap<string, string>): string {
  const parts = Object.entries(counts).map(
    ([name, count]) => `${labels?.get(name) ?? name} ${formatCount(count ?? 0)}`,
  );
  return parts.length === 0 ? 'none' : parts.join(', ');
}
