import { PolderError } from '../../../base/error.ts';
import type { HistoryEvent } from '../history.ts';
import { type InitialValues, inferInitialValues } from '../models/initial-value.ts';

/** The combined values of all `--first-value` flags. */
export interface InitialValueFlags extends InitialValues {
  /** Whether to infer the initial values of the remaining keys from their first responses. */
  readonly shouldInfer?: boolean;
}

const MAX_SHOWN_KEYS = 8;

/**
 * Returns the initial values for the checker, and those of them that were inferred. Throws if a flag names a key that
 * is not in the history, because that is probably a typo.
 */
export function resolveInitialValues(
  { shouldInfer, ...explicitValues }: InitialValueFlags,
  events: readonly HistoryEvent[],
): { readonly values: InitialValues; readonly inferredValues: ReadonlyMap<string, unknown> | null } {
  const keys = new Set(events.map(({ key }) => key));
  const unknownKey = [...(explicitValues.firstValues?.keys() ?? [])].find((key) => !keys.has(key));
  if (unknownKey !== undefined) {
    const problem = `--first-value names the key ${JSON.stringify(unknownKey)}, which no operation uses`;
    const knownKeys = [...keys].slice(0, MAX_SHOWN_KEYS).map((key) => JSON.stringify(key));
    throw new PolderError('InvalidFirstValue', `${problem}. Use one of ${knownKeys.join(', ')}`);
  }
  if (shouldInfer !== true) return { values: explicitValues, inferredValues: null };
  const inferred = [...inferInitialValues(events)].filter(([key]) => explicitValues.firstValues?.has(key) !== true);
  return {
    values: { ...explicitValues, firstValues: new Map([...inferred, ...(explicitValues.firstValues ?? [])]) },
    inferredValues: new Map(inferred),
  };
}
