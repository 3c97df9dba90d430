import { PolderError } from '../../base/error.ts';
import { detectLayout } from './shiviz-layout.ts';
import { DEFAULT_PARSER, HOST_FIRST_PARSER, type ShiVizPatterns } from './shiviz-pattern.ts';

/** The regular expressions (patterns) that parse a ShiViz log, and the offset at which its events start. */
export interface ShiVizHeader extends ShiVizPatterns {
  readonly bodyStart: number;
}

const LOOKS_LIKE_PATTERN = /^\^|\(\?<|^\W+$/;

/** Whether the first line is the pattern of the log's events. */
export function hasPatternLine(text: string): boolean {
  const [first = ''] = text.split('\n', 1);
  return ['host', 'clock', 'event'].every((group) => first.includes(`(?<${group}>`));
}

/** Returns the offset behind the two header lines, which have the pattern and the delimiter, or 0 if there are none. */
export function findBodyStart(text: string): number {
  const [first = '', second = ''] = text.split('\n', 2);
  // ShiViz treats an empty first line as "use the default pattern", but a log may also just start with blank lines.
  const hasBlankHeader = first.trim() === '' && (second.trim() === '' || LOOKS_LIKE_PATTERN.test(second.trim()));
  return hasPatternLine(text) || hasBlankHeader ? Math.min(text.length, first.length + second.length + 2) : 0;
}

/**
 * Determines the log's patterns. The `patterns` argument takes precedence over the file's two header lines. As a
 * fallback, the pattern is inferred from the layout: event descriptions are either above or below their clocks. Throws
 * `UnknownPattern` if the layout is ambiguous.
 */
export function parseHeader(text: string, patterns: Partial<ShiVizPatterns>): ShiVizHeader {
  const [first = '', second = ''] = text.split('\n', 2);
  const bodyStart = findBodyStart(text);
  const delimiter = bodyStart === 0 || second.trim() === '' ? null : second.trim();
  if (patterns.parser !== undefined || hasPatternLine(text)) {
    return { parser: patterns.parser ?? first.trim(), delimiter: patterns.delimiter ?? delimiter, bodyStart };
  }
  const layout = detectLayout(text.slice(bodyStart));
  if (layout !== 'ambiguous') {
    return { parser: layout.parser, delimiter: patterns.delimiter ?? delimiter ?? layout.delimiter, bodyStart };
  }
  if (bodyStart > 0) return { parser: DEFAULT_PARSER, delimiter: patterns.delimiter ?? delimiter, bodyStart };
  throw new PolderError(
    'UnknownPattern',
    'cannot determine whether event texts are above or below their clocks: give the pattern, or write it above ' +
      `the log, with an empty line after it. Events above: ${DEFAULT_PARSER} Events below: ${HOST_FIRST_PARSER}`,
  );
}
