/**
 * Handles --first-value, which sets the initial values of a history's objects. Also suggests the flag if it could
 * explain a violation.
 */

import { checkLinearizable, type HistoryEvent, type Verdict } from '@polder/core/checkers';
import { type InitialValueFlags, inferInitialValues } from '@polder/core/checkers/internal';
import { parseExactJson } from '@polder/core/internal';
import { InvalidArgumentError } from 'commander';
import { shellQuote } from '../shell-command.ts';

const INFER_KEYWORD = 'seen';
const MAX_SHOWN_KEYS = 8;

/** Parses one `--first-value` flag, and merges it with the earlier flags. */
export function addInitialValue(text: string, previous: InitialValueFlags = {}): InitialValueFlags {
  if (text === INFER_KEYWORD) return { ...previous, shouldInfer: true };
  const valueForAllKeys = tryParseJson(text);
  if (valueForAllKeys !== undefined) return { ...previous, firstValue: valueForAllKeys };
  // Keys and values may themselves contain `=`.
  for (let equalsIndex = text.indexOf('='); equalsIndex >= 0; equalsIndex = text.indexOf('=', equalsIndex + 1)) {
    const value = tryParseJson(text.slice(equalsIndex + 1));
    if (value === undefined) continue;
    return { ...previous, firstValues: new Map(previous.firstValues).set(text.slice(0, equalsIndex), value) };
  }
  throw new InvalidArgumentError(
    `It must be JSON, such as 0 or '"text"', or KEY=JSON for one key, or "${INFER_KEYWORD}".`,
  );
}

/** Returns undefined if the text is not JSON. */
function tryParseJson(json: string): unknown {
  try {
    return parseExactJson(json);
  } catch {
    return undefined;
  }
}

/** Returns an output line that lists the inferred initial values. */
export function formatInferredValues(inferredValues: ReadonlyMap<string, unknown>): string {
  const nonNull = [...inferredValues].filter(([, value]) => value !== null);
  const list = nonNull
    .slice(0, MAX_SHOWN_KEYS)
    .map(([key, value]) => (key === '' ? toJson(value) : `${key}=${toJson(value)}`));
  if (nonNull.length > MAX_SHOWN_KEYS) list.push(`and ${nonNull.length - MAX_SHOWN_KEYS} more`);
  return `first values, inferred from the first responses: ${nonNull.length === 0 ? 'none' : list.join(', ')}`;
}

/** If a different initial value could explain a violation, describes the assumed value and how to change it. */
export function describeAssumption(
  events: readonly HistoryEvent[],
  { assumed, violation, model, keys }: Verdict,
): string[] {
  if (assumed === undefined || violation === undefined) return [];
  const { key, prefixLength } = violation;
  const formatFlag = (value: string): string => `--first-value ${shellQuote(key === '' ? value : `${key}=${value}`)}`;
  const keyEvents = events.slice(0, prefixLength).filter((event) => event.key === key);
  const inferredValue = inferInitialValues(keyEvents).get(key) ?? null;
  const isExplained =
    inferredValue !== null && checkLinearizable(keyEvents, { model, firstValue: inferredValue }).result === 'valid';
  if (!isExplained) return [`this assumes that ${assumed}; if not, add ${formatFlag('VALUE')}`];
  const otherKeysHint = keys > 1 ? `, or --first-value ${INFER_KEYWORD} if other keys held values, too` : '';
  return [
    `this assumes that ${assumed}; if it held ${toJson(inferredValue)}, add ${formatFlag(toJson(inferredValue))}${otherKeysHint}`,
  ];
}

function toJson(value: unknown): string {
  return JSON.stringify(value);
}
