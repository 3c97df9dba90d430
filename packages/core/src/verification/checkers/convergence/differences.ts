import { isObject } from '../../../base/is-object.ts';
import { formatValue, quoteKey, toMapKey } from '../recorded.ts';

/** A key whose value differs between replicas. */
export interface ConvergenceViolation {
  readonly key: string;
  /** The distinct values with the replicas that hold them, the most common first. */
  readonly groups: readonly { readonly value: unknown; readonly holders: readonly string[] }[];
  /** A human-readable description of the difference. */
  readonly sentence: string;
}

/**
 * Returns how the replicas' values for a key differ, or null if they agree. A value is undefined if the replica lacks
 * the key.
 */
export function findDifference(
  key: string,
  observations: readonly { readonly replicaName: string; readonly value: unknown }[],
): ConvergenceViolation | null {
  const byValue = new Map<unknown, { value: unknown; holders: string[] }>();
  for (const { replicaName, value } of observations) {
    const identity = value === undefined ? undefined : toMapKey(value);
    const group = byValue.get(identity);
    if (group === undefined) byValue.set(identity, { value, holders: [replicaName] });
    else group.holders.push(replicaName);
  }
  if (byValue.size < 2) return null;
  const groups = [...byValue.values()].sort((a, b) => b.holders.length - a.holders.length);
  const [majority, ...others] = groups;
  if (majority === undefined) return null;
  // Print a stored null explicitly, to distinguish it from a key that another replica lacks.
  const format = (value: unknown): string => (value === null && byValue.has(undefined) ? 'null' : formatValue(value));
  const minorityClauses = others.map(({ value, holders }) => {
    return `${holders.join(', ')} ${holders.length === 1 ? 'has' : 'have'} ${format(value)}${describeDifference(value, majority.value)}`;
  });
  const majorityClause = `${majority.holders.join(', ')} ${majority.holders.length === 1 ? 'has' : 'have'} ${format(majority.value)}`;
  return { key, groups, sentence: `At ${quoteKey(key)}, ${majorityClause}, but ${minorityClauses.join('; ')}.` };
}

/** Describes which list elements or object entries differ. Returns an empty string for other types. */
function describeDifference(value: unknown, majorityValue: unknown): string {
  if (Array.isArray(value) && Array.isArray(majorityValue)) {
    const [missing, extra] = [subtract(majorityValue, value), subtract(value, majorityValue)];
    if (missing.length === 0 && extra.length === 0) {
      return value.length === majorityValue.length
        ? ': the same elements in a different order'
        : ': different numbers of duplicates';
    }
    return `: ${describeChanges(missing, extra)}`;
  }
  if (isObject(value) && isObject(majorityValue)) {
    const [missing, extra] = [
      subtract(Object.entries(majorityValue), Object.entries(value)),
      subtract(Object.entries(value), Object.entries(majorityValue)),
    ];
    return `: ${describeChanges(missing, extra)}`;
  }
  return '';
}

function describeChanges(missing: readonly unknown[], extra: readonly unknown[]): string {
  const parts: string[] = [];
  if (missing.length > 0) parts.push(`without ${missing.map(formatValue).join(', ')}`);
  if (extra.length > 0) parts.push(`with ${extra.map(formatValue).join(', ')} added`);
  return parts.join(' and ');
}

function subtract(items: readonly unknown[], others: readonly unknown[]): unknown[] {
  const otherKeys = new Set(others.map(toMapKey));
  return items.filter((item) => !otherKeys.has(toMapKey(item)));
}
