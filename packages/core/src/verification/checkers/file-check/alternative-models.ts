import type { HistoryEvent } from '../history.ts';
import { type CheckOptions, checkLinearizable, type Verdict } from '../linearizable.ts';
import { findAlternativeModels } from '../models/infer.ts';

/**
 * Calls `checkLinearizable`. Some histories fit several models, for example read-only histories. Unless all of these
 * models agree, the verdict is undecided.
 */
export function checkOperations(events: readonly HistoryEvent[], options: CheckOptions): Verdict {
  const verdict = checkLinearizable(events, options);
  if (options.model !== undefined || verdict.result === 'unknown') return verdict;
  for (const model of findAlternativeModels(events, verdict.model)) {
    const otherVerdict = tryCheck(events, { ...options, model });
    if (otherVerdict === null || otherVerdict.result === verdict.result) continue;
    const comparison = `as ${verdict.model} it is ${verdict.result}, as ${model.name} it is ${otherVerdict.result}`;
    const reason = `the operations fit several models, with different results: ${comparison}; choose one with --model`;
    const { violation: _violation, ...summary } = verdict;
    return { ...summary, result: 'unknown', reason };
  }
  return verdict;
}

/** Returns null if the values do not fit the model. */
function tryCheck(events: readonly HistoryEvent[], options: CheckOptions): Verdict | null {
  try {
    return checkLinearizable(events, options);
  } catch {
    return null;
  }
}
