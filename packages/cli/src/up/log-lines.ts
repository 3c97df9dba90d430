/** Formats a member's JSON log as readable text. */

interface LogEntry {
  readonly msg?: unknown;
  readonly err?: { readonly message?: unknown };
}

const TAIL_LINE_COUNT = 10;

/** Returns the last messages of a log. Lines that are not JSON, such as Node's crash output, are kept unchanged. */
export function formatLogTail(log: string): string {
  return log
    .split('\n')
    .filter((line) => line.trim() !== '')
    .slice(-TAIL_LINE_COUNT)
    .map((line) => `  ${formatLogLine(line)}`)
    .join('\n');
}

function formatLogLine(line: string): string {
  let entry: LogEntry | null;
  try {
    entry = JSON.parse(line) as LogEntry | null;
  } catch {
    return line;
  }
  const messages = [entry?.msg, entry?.err?.message].filter((text) => typeof text === 'string' && text !== '');
  return messages.length === 0 ? line : messages.join(': ');
}
