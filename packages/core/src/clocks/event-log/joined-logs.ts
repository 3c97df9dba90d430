/** Joins the event logs of several processes. Each file is parsed by itself, so it has its own format and line numbers. */
import { PolderError } from '../../base/error.ts';
import { EventTable } from './event-table.ts';
import { findBodyStart } from './shiviz-header.ts';
import type { ParsedTrace } from './shiviz-reader.ts';
import { shiVizHeader } from './shiviz-writer.ts';

export interface LogFile {
  readonly name: string;
  readonly text: string;
}

type FileTrace = ParsedTrace & { readonly file: string };

interface Log {
  readonly name: string;
  readonly process: string;
  /** The two lines of text of each event, and its vector clock. */
  readonly events: { readonly text: string; readonly clock: Readonly<Record<string, number>> }[];
}

const EVENT_HEADER = /^(\S+) (\{.*\}) \S+ \S+$/;

/** Joins the traces that have the same label, and ignores files without events. An error names its file. */
export function joinLogs(files: readonly LogFile[], parseFile: (text: string) => ParsedTrace[]): ParsedTrace[] {
  const cut = findConsistentCut(files.filter(hasEvents));
  const partsByTrace = new Map<string, FileTrace[]>();
  for (const { name, text } of cut.files.filter(hasEvents)) {
    const labelCounts = new Map<string, number>();
    for (const trace of parseNamedFile(name, () => parseFile(text))) {
      // One file may use a label for several traces.
      const occurrence = labelCounts.get(trace.label) ?? 0;
      labelCounts.set(trace.label, occurrence + 1);
      const id = `${occurrence} ${trace.label}`;
      partsByTrace.set(id, [...(partsByTrace.get(id) ?? []), { ...trace, file: name }]);
    }
  }
  if (partsByTrace.size === 0)
    throw new PolderError('NoEvents', 'none of the logs has an event: read them after events have been recorded');
  const traces = [...partsByTrace.values()].map(joinTraces);
  if (cut.removedCount === 0) return traces;
  return traces.map((trace) => ({
    ...trace,
    label: `without ${cut.removedCount} events whose causes are not logged yet`,
  }));
}

function hasEvents({ text }: LogFile): boolean {
  return text.slice(findBodyStart(text)).trim() !== '';
}

function parseNamedFile(name: string, parseFile: () => ParsedTrace[]): ParsedTrace[] {
  try {
    return parseFile();
  } catch (cause) {
    throw cause instanceof PolderError ? new PolderError(cause.code, `${name}: ${cause.message}`, { cause }) : cause;
  }
}

/** Returns a function that says whether an earlier file has the same event, as when one file is a merge of the others. */
function createCopyDetector(parts: readonly FileTrace[]): (part: FileTrace, event: number) => boolean {
  const fileCounts = new Map<string, number>();
  for (const { table } of parts) {
    const processes = new Set(
      table.texts.map((_, event) => table.processes[table.processOf[event] as number] as string),
    );
    for (const process of processes) fileCounts.set(process, (fileCounts.get(process) ?? 0) + 1);
  }
  const firstFiles = new Map<string, string>();
  return ({ file, table }, event) => {
    const process = table.processes[table.processOf[event] as number] as string;
    if (fileCounts.get(process) === 1) return false;
    const clock = table.processes.map((name, slot) => [name, table.count(event, slot)]).filter(([, count]) => count);
    const id = JSON.stringify([process, table.texts[event], clock.map(String).sort()]);
    if (!firstFiles.has(id)) firstFiles.set(id, file);
    return firstFiles.get(id) !== file;
  };
}

function joinTraces(parts: readonly FileTrace[]): ParsedTrace {
  const joined = new EventTable();
  const isCopy = createCopyDetector(parts);
  for (const part of parts) {
    const { file, table } = part;
    const slots = table.processes.map((process) => joined.slotOf(process));
    for (const [event, text] of table.texts.entries()) {
      if (isCopy(part, event)) continue;
      const ownSlot = slots[table.processOf[event] as number] as number;
      const key = table.keys[table.keyOf(event)] ?? null;
      const copy = joined.append(ownSlot, table.kindOf(event), key, text, table.lineOf(event));
      joined.files.push(file);
      for (const [slot, joinedSlot] of slots.entries()) joined.setCount(copy, joinedSlot, table.count(event, slot));
      if (table.data.has(event)) joined.data.set(copy, table.data.get(event));
      const parseError = table.clockParseErrors.get(event);
      if (parseError !== undefined) joined.clockParseErrors.set(copy, parseError);
    }
  }
  const count = parts.reduce((sum, { skipped }) => sum + skipped.count, 0);
  const first = parts.find(({ skipped }) => skipped.count > 0);
  const skipped =
    first === undefined ? { count, firstLine: 0 } : { count, firstLine: first.skipped.firstLine, file: first.file };
  return { label: parts[0]?.label ?? '', table: joined, skipped };
}

/**
 * While a cluster runs, or after a power failure, a log may record the receipt of a message whose send event is missing
 * from the sender's log. This removes such events from the ends of the logs, if Polder has written all of them.
 */
function findConsistentCut(files: readonly LogFile[]): { files: readonly LogFile[]; removedCount: number } {
  const logs = files.map(parse).filter((log) => log !== null);
  if (logs.length < files.length) return { files, removedCount: 0 };
  const initialCount = countEvents(logs);
  const eventCounts = new Map(logs.map(({ process, events }) => [process, events.length]));
  const lastEventLacksCause = (log: Log): boolean => {
    const last = log.events.at(-1);
    const clockEntries = Object.entries(last?.clock ?? {});
    return clockEntries.some(
      ([process, clockEntry]) => clockEntry > (eventCounts.get(process) ?? Number.POSITIVE_INFINITY),
    );
  };
  let hasChanged = true;
  while (hasChanged) {
    hasChanged = false;
    for (const log of logs) {
      // Checking the last event is enough: vector clocks only grow, so the last event depends on everything that
      // earlier events depend on.
      while (log.events.length > 0 && lastEventLacksCause(log)) {
        log.events.pop();
        eventCounts.set(log.process, log.events.length);
        hasChanged = true;
      }
    }
  }
  return {
    files: logs.map(({ name, events }) => ({
      name,
      text: shiVizHeader('polder') + events.map(({ text }) => text).join(''),
    })),
    removedCount: initialCount - countEvents(logs),
  };
}

/** Returns null if Polder did not write the file. Drops an incomplete last event, which no peer can have seen. */
function parse({ name, text }: LogFile): Log | null {
  const header = shiVizHeader('polder');
  if (!text.startsWith(header)) return null;
  const lines = text.slice(header.length).split('\n');
  const events: Log['events'] = [];
  let process = '';
  // A complete file ends with a line break, so the last element of `lines` is empty.
  const isComplete = lines.at(-1) === '';
  for (let lineIndex = 0; lineIndex + (isComplete ? 2 : 1) < lines.length; lineIndex += 2) {
    const [headerLine = '', descriptionLine = ''] = lines.slice(lineIndex, lineIndex + 2);
    const match = EVENT_HEADER.exec(headerLine);
    if (match === null) return null;
    process = match[1] ?? '';
    events.push({ text: `${headerLine}\n${descriptionLine}\n`, clock: parseClock(match[2] ?? '') });
  }
  return { name, process, events };
}

/** Returns an empty clock for invalid JSON. The error is reported later, when the clocks are checked. */
function parseClock(clock: string): Readonly<Record<string, number>> {
  try {
    return JSON.parse(clock) as Record<string, number>;
  } catch {
    return {};
  }
}

function countEvents(logs: readonly Log[]): number {
  return logs.reduce((sum, { events }) => sum + events.length, 0);
}
