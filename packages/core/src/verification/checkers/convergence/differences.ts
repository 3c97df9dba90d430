import { formatValue, identityOf, quoteKey } from '../recorded.ts';

/** A key that does not have the same value everywhere. */
export interface ConvergenceViolation {
  readonly key: string;
  /** The distinct values with the replicas that hold them, the most common first. */
  readonly groups: readonly { readonly value: unknown; readonly holders: readonly string[] }[];
  /** A human-readable description of the difference. */
  readonly sentence: string;
}

/** Returns how the holders of a key differ, or null. A value is undefined if the holder lacks the key. */
export function findDifference(
  key: string,
  held: readonly { readonly holder: string; readonly value: unknown }[],
): ConvergenceViolation | null {
  const byValue = new Map<unknown, { value: unknown; holders: string[] }>();
  for (const { holder, value } of held) {
    const identity = value === undefined ? undefined : identityOf(value);
    const group = byValue.get(identity);
    if (group === undefined) byValue.set(identity, { value, holders: [holder] });
    else group.holders.push(holder);
  }
  if (byValue.size < 2) return null;
  const groups = [...byValue.values()].sort((a, b) => b.holders.length - a.holders.length);
  const [most, ...others] = groups;
  if (most === undefined) return null;
  // A stored null must not read like a key that is missing elsewhere.
  const text = (value: unknown): string => (value === null && byValue.has(undefined) ? 'null' : formatValue(value));
  const differs = others.map(({ value, holders }) => {
    return `${holders.join(', ')} has ${text(value)}${describeDifference(value, most.value)}`;
  });
  const agreed = `${most.holders.join(', ')} ${most.holders.length === 1 ? 'has' : 'have'} ${text(most.value)}`;
  return { key, groups, sentence: `At ${quoteKey(key)}, ${agreed}, but ${differs.join('; ')}.` };
}

/** Names the parts that differ, for lists and objects. */
function describeDifference(value: unknown, from: unknown): string {
  if (Array.isArray(value) && Array.isArray(from)) {
    const [missing, extra] = [absentIn(from, value), absentIn(value, from)];
    if (missing.length === 0 && extra.length === 0) {
      return value.length === from.length ? ': the same in another order' : ': different numbers of duplicates';
    }
    return `: ${changes(missing, extra)}`;
  }
  if (isObject(value) && isObject(from)) {
    const [missing, extra] = [
      absentIn(Object.entries(from), Object.entries(value)),
      absentIn(Object.entries(value), Object.entries(from)),
    ];
    return `: ${changes(missing, extra)}`;
  }
  return '';
}

function changes(missing: readonly unknown[], extra: readonly unknown[]): string {
  const parts: string[] = [];
  if (missing.length > 0) parts.push(`without ${missing.map(formatValue).join(', ')}`);
  if (extra.length > 0) parts.push(`with ${extra.map(formatValue).join(', ')} besides`);
  return parts.join(' and ');
}

function absentIn(items: readonly unknown[], others: readonly unknown[]): unknown[] {
  const known = new Set(others.map(identityOf));
  return items.filter((item) => !known.has(identityOf(item)));
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
