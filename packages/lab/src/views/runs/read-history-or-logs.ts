/** On the command line, the user chooses between `polder check` and `polder trace`. The page tries both readers. */
import { type RecordedHistory, readHistory } from '@polder/core/checkers';
import { readEventLogs } from '@polder/core/checkers/internal';
import type { Trace } from '@polder/core/clocks';

/** Every history format contains this word. */
const HISTORY_PATTERN = /\binvoke\b/i;
/** Matches a ShiViz pattern, or the clock of an event in JSON. */
const CLOCK_FIELD_PATTERN = /\(\?<clock>|"clock"\s*:/;
/** Matches a brace that may begin a clock, unlike that of an EDN map. */
const CLOCK_START_PATTERN = / \{\s*[^:\s]/;
const SUPPORTED_FILES_ADVICE = 'Open a saved run, a trace, a history or a log with vector clocks.';

/** If both readers accept the text, the one that skips fewer lines wins. If neither does, returns the likelier error. */
export function readHistoryOrLogs(name: string, text: string): RecordedHistory | Trace[] | Error {
  const history = tryRead(() => readHistory(text));
  const hasOperations = !(history instanceof Error) && history.events.length > 0;
  if (hasOperations && history.leftOut.length === 0) return history;
  const hasClockField = CLOCK_FIELD_PATTERN.test(text);
  // Files without clocks are kept from ShiViz's patterns, whose time is quadratic in the length of a line.
  const logs = hasClockField || CLOCK_START_PATTERN.test(text) ? tryRead(() => readEventLogs(text)) : null;
  const looksLikeHistory = HISTORY_PATTERN.test(text);
  if (Array.isArray(logs)) {
    const skippedLines = sumCounts(logs.map(({ skipped }) => skipped));
    const isLog = hasOperations
      ? skippedLines < sumCounts(history.leftOut)
      : !looksLikeHistory || skippedLines === 0 || logs.some(({ result }) => result.type === 'valid');
    if (isLog) return logs;
  }
  if (!(history instanceof Error)) return history;
  if (logs instanceof Error && (hasClockField || !looksLikeHistory)) {
    return new Error(`${name} cannot be read as a log with vector clocks: ${logs.message}.`, { cause: logs });
  }
  if (looksLikeHistory) return history;
  return new Error(`${name} is not a run. ${SUPPORTED_FILES_ADVICE} Read as a history, ${history.message}.`, {
    cause: history,
  });
}

function tryRead<Content>(read: () => Content): Content | Error {
  try {
    return read();
  } catch (error) {
    if (error instanceof Error) return error;
    throw error;
  }
}

function sumCounts(items: readonly { readonly count: number }[]): number {
  return items.reduce((sum, { count }) => sum + count, 0);
}
