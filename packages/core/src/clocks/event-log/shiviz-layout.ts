/** Infers the parser pattern of a headerless ShiViz log from the positions of the lines that contain vector clocks. */
import {
  DEFAULT_PARSER,
  HOST_FIRST_PARSER,
  POLDER_DELIMITER,
  POLDER_PARSER,
  type ShiVizPatterns,
  TIMESTAMPED_DELIMITER,
  TIMESTAMPED_PARSER,
} from './shiviz-pattern.ts';

const CLOCK_LINE = /^\S+ \{.*\}\s*$/;
const POLDER_CLOCK_LINE = /^\S+ \{.*\} (?:local|send|receive|-) \S+$/m;
const TIMED_CLOCK_LINE = /^\d+ \S+ \{.*\}$/m;
const TITLE_LINE = new RegExp(POLDER_DELIMITER);

/** `none` marks a boundary: the start of the log, or a delimiter between executions. */
type LineKind = 'clock' | 'text' | 'blank' | 'none';

/** Counts the clock lines that contradict each candidate layout. */
interface Mismatches {
  clockLines: number;
  /** Number of clock lines that have no text line above them. */
  noTextAbove: number;
  /** Number of clock lines that have no text line below them. */
  noTextBelow: number;
  /** Like `noTextAbove` and `noTextBelow`, but tolerating events without text. */
  noTextAboveLenient: number;
  noTextBelowLenient: number;
}

/**
 * Returns the patterns that parse the log. Returns 'ambiguous' if it is unclear whether each event's text is above or
 * below its clock, e.g. when the log has a stray first line.
 */
export function detectLayout(text: string): ShiVizPatterns | 'ambiguous' {
  const hasTitles = /^=== .* ===\s*$/m.test(text);
  const mismatches = countMismatches(text, false);
  if (mismatches.clockLines === 0) {
    if (POLDER_CLOCK_LINE.test(text)) return { parser: POLDER_PARSER, delimiter: POLDER_DELIMITER };
    if (TIMED_CLOCK_LINE.test(text))
      return { parser: TIMESTAMPED_PARSER, delimiter: hasTitles ? TIMESTAMPED_DELIMITER : null };
  }
  if (hasTitles) {
    // A title line (`=== … ===`) usually delimits executions, but it can also be the text of an event.
    const parser = chooseParser(countMismatches(text, true));
    if (parser !== null) return { parser, delimiter: POLDER_DELIMITER };
  }
  const parser = chooseParser(mismatches);
  return parser === null ? 'ambiguous' : { parser, delimiter: null };
}

function chooseParser({
  clockLines,
  noTextAbove,
  noTextBelow,
  noTextAboveLenient,
  noTextBelowLenient,
}: Mismatches): string | null {
  if (clockLines === 0) return DEFAULT_PARSER;
  const [isTextAbove, isTextBelow] =
    noTextAbove === 0 || noTextBelow === 0
      ? [noTextAbove === 0, noTextBelow === 0]
      : [noTextAboveLenient === 0, noTextBelowLenient === 0];
  if (isTextAbove === isTextBelow) return null;
  return isTextAbove ? DEFAULT_PARSER : HOST_FIRST_PARSER;
}

function countMismatches(text: string, titlesAreDelimiters: boolean): Mismatches {
  const mismatches: Mismatches = {
    clockLines: 0,
    noTextAbove: 0,
    noTextBelow: 0,
    noTextAboveLenient: 0,
    noTextBelowLenient: 0,
  };
  let previousLine: LineKind = 'none';
  for (let start = 0; start <= text.length;) {
    const newline = text.indexOf('\n', start);
    const end = newline < 0 ? text.length : newline;
    const line = classifyLine(text.slice(start, end), titlesAreDelimiters);
    if (previousLine === 'clock') {
      if (line !== 'text') mismatches.noTextBelow++;
      if (line === 'clock' || line === 'none') mismatches.noTextBelowLenient++;
    }
    if (line === 'clock') {
      mismatches.clockLines++;
      if (previousLine !== 'text') mismatches.noTextAbove++;
      if (previousLine === 'none') mismatches.noTextAboveLenient++;
    }
    previousLine = line;
    start = end + 1;
  }
  if (previousLine === 'clock') {
    mismatches.noTextBelow++;
    mismatches.noTextBelowLenient++;
  }
  return mismatches;
}

function classifyLine(line: string, titlesAreDelimiters: boolean): LineKind {
  if (line.trim() === '') return 'blank';
  if (CLOCK_LINE.test(line)) return 'clock';
  return titlesAreDelimiters && TITLE_LINE.test(line.trimEnd()) ? 'none' : 'text';
}
