/**
 * Joins the event logs of a cluster's members. While the cluster runs, or after a power failure, one file may have the receipt
 * of a message that the other file does not have yet. Such events are removed, so that every event has its causes.
 */
import { shiVizDelimiter, shiVizHeader } from '@polder/core/clocks';

interface Log {
  readonly process: string;
  /** Each event has two lines, and a clock that counts the events of each process. */
  readonly events: { readonly text: string; readonly clock: Readonly<Record<string, number>> }[];
}

const EVENT = /^(\S+) (\{.*\}) \S+ \S+$/;

/** Joins the files of members, and notes removed events in the label. Concatenates files from other programs unchanged. */
export function joinLogs(texts: readonly string[]): string {
  const logs = texts.map(parse).filter((log) => log !== null);
  if (logs.length < texts.length) return texts.map((text) => (text.endsWith('\n') ? text : `${text}\n`)).join('');
  const before = count(logs);
  const lengths = new Map(logs.map(({ process, events }) => [process, events.length]));
  const lacksCause = (log: Log): boolean => {
    const last = log.events.at(-1);
    const counts = Object.entries(last?.clock ?? {});
    return counts.some(([process, number]) => number > (lengths.get(process) ?? Number.POSITIVE_INFINITY));
  };
  let changed = true;
  while (changed) {
    changed = false;
    for (const log of logs) {
      // Clocks only grow, so if an event's causes are all present, so are those of earlier events.
      while (log.events.length > 0 && lacksCause(log)) {
        log.events.pop();
        lengths.set(log.process, log.events.length);
        changed = true;
      }
    }
  }
  const bodies = logs.map(({ events }) => events.map(({ text }) => text).join(''));
  const cut = before - count(logs);
  const label = cut === 0 ? '' : shiVizDelimiter(`without ${cut} events whose causes are in no file yet`);
  return `${shiVizHeader('polder')}${label}${bodies.join('')}`;
}

/** Returns null for files from other programs. Drops an incomplete last event, which no other member can have seen. */
function parse(text: string): Log | null {
  const head = shiVizHeader('polder');
  if (!text.startsWith(head)) return null;
  const lines = text.slice(head.length).split('\n');
  const events: Log['events'] = [];
  let process = '';
  // A complete file ends with a line break, so its last element is empty.
  const isWhole = lines.at(-1) === '';
  for (let at = 0; at + (isWhole ? 2 : 1) < lines.length; at += 2) {
    const [first = '', second = ''] = lines.slice(at, at + 2);
    const match = EVENT.exec(first);
    if (match === null) return null;
    process = match[1] ?? '';
    events.push({ text: `${first}\n${second}\n`, clock: parseClock(match[2] ?? '') });
  }
  return { process, events };
}

/** Returns an empty clock if the text is invalid. The reader of the joined log reports it. */
function parseClock(clock: string): Readonly<Record<string, number>> {
  try {
    return JSON.parse(clock) as Record<string, number>;
  } catch {
    return {};
  }
}

function count(logs: readonly Log[]): number {
  return logs.reduce((sum, { events }) => sum + events.length, 0);
}
