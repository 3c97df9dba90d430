/**
 * The patterns of ShiViz (Beschastnikh, Wang, Brun, Ernst: "Debugging Distributed Systems", 2016). One regular
 * expression, with the groups `host`, `clock` and `event`, matches the events of a log. A second expression matches the
 * delimiter between traces. A log file can start with both, one per line.
 */
import { PolderError } from '../../base/error.ts';

/** ShiViz's default: the event, then a line with the process and its clock. */
export const DEFAULT_PARSER = '(?<event>.*)\\n(?<host>\\S*) (?<clock>{.*})';
/** The format of GoVector. */
export const HOST_FIRST_PARSER = '(?<host>\\S*) (?<clock>{.*})\\n(?<event>.*)';
/** GoVector's format with the option `UseTimestamps`: a timestamp precedes the process name. */
export const TIMESTAMPED_PARSER = '(?<date>\\d+) (?<host>\\S*) (?<clock>{.*})\\n(?<event>.*)';
/** The trace delimiter of GoVector's timestamped format. It may follow a line that has only a timestamp. */
export const TIMESTAMPED_DELIMITER = '^(?:\\d+ *\\n)?=== (?<trace>.*) ===$';
/** Polder's format. It adds the event's kind and its percent-encoded key (`-` if there is no key). */
export const POLDER_PARSER = '(?<host>\\S*) (?<clock>{.*}) (?<kind>\\S*) (?<key>\\S*)\\n(?<event>.*)';
export const POLDER_DELIMITER = '^=== (?<trace>.*) ===$';

export interface ShiVizPatterns {
  /** The regular expression that matches one event. ShiViz calls it the parser. */
  readonly parser: string;
  /** Null if the file has only one trace. */
  readonly delimiter: string | null;
}

/** Compiles a pattern in multiline mode, as ShiViz does. Throws `MalformedPattern`. */
export function compilePattern(pattern: string, groups: readonly string[], flags = ''): RegExp {
  const missing = groups.find((group) => !pattern.includes(`(?<${group}>`));
  if (missing !== undefined) {
    throw new PolderError('MalformedPattern', `the pattern ${pattern} has no group (?<${missing}>…): add it`);
  }
  try {
    return new RegExp(pattern, `gm${flags}`);
  } catch (cause) {
    throw new PolderError('MalformedPattern', `${pattern} is not a valid regular expression`, { cause });
  }
}
