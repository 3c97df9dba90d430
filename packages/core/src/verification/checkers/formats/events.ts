import {
  canonicalJson,
  type HistoryEvent,
  malformedHistoryError,
  type PositionFormatter,
  pairOperations,
} from '../history.ts';
import { toMapKey } from '../recorded.ts';
import { isStepList } from '../transactions/parse.ts';
import { getSetElements } from './edn-values.ts';
import { extractIndependentKeys } from './independent-keys.ts';
import type { RecordedHistory, SkippedLines } from './recorded-history.ts';

/** An event from another tool's format, such as Jepsen's, before it has an index. */
export interface ForeignEvent {
  readonly process: number;
  readonly type: HistoryEvent['type'];
  readonly f: string;
  readonly key: string;
  readonly value: unknown;
  readonly time?: number;
}

const TYPES: ReadonlyMap<string, HistoryEvent['type']> = new Map([
  ['invoke', 'invoke'],
  ['ok', 'ok'],
  ['fail', 'fail'],
  ['info', 'info'],
]);

export function parseEventType(name: string): HistoryEvent['type'] | undefined {
  return TYPES.get(name);
}

/**
 * Whether the process is Jepsen's nemesis, which injects faults. The nemesis is not a client, so its events are not
 * checked.
 */
export function isNemesis(process: unknown): boolean {
  return process === ':nemesis' || process === 'nemesis';
}

/** Parses a numeric string, since some programs quote all numbers. Other values are returned unchanged. */
export function unquoteNumber(value: unknown): unknown {
  return typeof value === 'string' && /^\d{1,15}$/.test(value) ? Number(value) : value;
}

/** Collects the events of a file, and counts the lines that are skipped. */
export class EventCollector {
  readonly events: HistoryEvent[] = [];
  readonly #lines: number[] = [];
  readonly #skippedLines = new Map<string, { count: number; firstLine: number }>();
  readonly #keyIdentities = new Map<string, unknown>();
  /** The provisional process number of each named client: -1, -2 and so on. */
  readonly #provisionalNumbers = new Map<string, number>();
  /** The first line in which the nemesis invokes each function. */
  readonly #nemesisLineByFunction = new Map<unknown, number>();
  #uncertaintyReason: string | null = null;
  #lastIndex = -1;

  /**
   * Adds an event from another tool's format. For a failed or timed-out operation, such formats put the reason
   * (`:timed-out`) in place of the value. The reason is irrelevant to the check, so it is dropped.
   */
  addImportedEvent({ process, type, f, key, value, time }: ForeignEvent, line: number): void {
    const effectiveValue = type === 'fail' || type === 'info' ? null : value;
    const index = this.events.length;
    this.add({ index, process, type, f, key, value: effectiveValue, time: time ?? index }, line);
  }

  /**
   * Maps a client's number or name to a process number. Some programs quote all numbers, so "1" is treated as 1. A name
   * gets a provisional number until `finish` knows which numbers are free. Throws `MalformedHistory`.
   */
  resolveProcess(client: unknown, line: number): number {
    const unquoted = unquoteNumber(client);
    if (Number.isSafeInteger(unquoted) && (unquoted as number) >= 0) return unquoted as number;
    const isNumber = typeof unquoted === 'number' || JSON.isRawJSON(unquoted);
    const name = isNumber ? canonicalJson(unquoted) : unquoted;
    if (typeof name !== 'string' || name.trim() === '') {
      const foundSuffix = client === undefined || client === null ? '' : `, only ${canonicalJson(client)}`;
      throw malformedHistoryError(`line ${line}`, `has no process${foundSuffix}: give each client a number or a name`);
    }
    if (!this.#provisionalNumbers.has(name)) this.#provisionalNumbers.set(name, -1 - this.#provisionalNumbers.size);
    return this.#provisionalNumbers.get(name) as number;
  }

  skipNemesisEvent(type: unknown, f: unknown, line: number): void {
    this.skipLine('events of the nemesis', line);
    if (type === 'invoke' && !this.#nemesisLineByFunction.has(f)) this.#nemesisLineByFunction.set(f, line);
  }

  add(event: HistoryEvent, line: number): void {
    this.events.push(event);
    this.#lines.push(line);
  }

  /** Counts an ignored line. `category` is a description such as "events of the nemesis". */
  skipLine(category: string, line: number): void {
    const existing = this.#skippedLines.get(category);
    if (existing === undefined) this.#skippedLines.set(category, { count: 1, firstLine: line });
    else existing.count++;
  }

  /** Records why any verdict on this file is uncertain, for example because a skipped line may have been an event. */
  markUncertain(reason: string): void {
    this.#uncertaintyReason ??= reason;
  }

  /**
   * Checks that the file's event indexes increase. If they do not, the file may hold several runs that each start from the
   * initial state.
   */
  checkIndexOrder(index: unknown, line: number): void {
    if (typeof index !== 'number') return;
    if (index <= this.#lastIndex) {
      const order = `line ${line} has the index ${index} after ${this.#lastIndex}`;
      this.markUncertain(
        `${order}: if the file holds several runs, check each run separately; otherwise put the events in order`,
      );
    }
    this.#lastIndex = index;
  }

  /**
   * Infers a missing function name (`f`), or returns undefined. Elle's histories omit this field. A value that lists
   * micro-operations implies `txn`. Otherwise a completion inherits the `f` of its process's last invocation.
   */
  inferFunction(process: unknown, type: unknown, value: unknown): string | undefined {
    if (isStepList(value)) return 'txn';
    return type === 'invoke' ? undefined : this.events.findLast((event) => event.process === process)?.f;
  }

  /** Converts a key of any type to a string. Different keys always get different strings. */
  formatKey(key: unknown): string {
    const identity = toMapKey(key);
    let text = typeof key === 'string' ? key : canonicalJson(key);
    while (this.#keyIdentities.has(text) && this.#keyIdentities.get(text) !== identity) text = JSON.stringify(text);
    this.#keyIdentities.set(text, identity);
    return text;
  }

  /**
   * Applies `translate` to each event and returns the history. Throws `MalformedHistory`, with a line number, if
   * invocations and completions do not pair up.
   */
  finish(translate?: (event: HistoryEvent) => HistoryEvent): RecordedHistory {
    const lines = this.#lines;
    const where: PositionFormatter = (position) => `line ${lines[position] ?? '?'}`;
    for (const [f, line] of this.#nemesisLineByFunction) {
      if (!this.events.some((event) => event.f === f)) continue;
      this.markUncertain(
        `line ${line} is a ${canonicalJson(f)} by "nemesis", whose events are skipped: if that process is a client, rename it`,
      );
    }
    const numberedEvents = this.#assignProcessNumbers();
    const translated = translate === undefined ? numberedEvents : numberedEvents.map(translate);
    const events = convertSetsToLists(extractIndependentKeys(translated, where, (key) => this.formatKey(key)));
    try {
      pairOperations(events, where);
    } catch (error) {
      // The missing event was probably in a line that could not be read.
      throw this.#uncertaintyReason === null
        ? error
        : malformedHistoryError('the events do not pair up:', this.#uncertaintyReason, error);
    }
    const leftOut = [...this.#skippedLines].map(([what, occurrences]): SkippedLines => ({ what, ...occurrences }));
    return { events, where, leftOut, doubt: this.#uncertaintyReason };
  }

  /** Gives the named clients the lowest numbers that no other client has. */
  #assignProcessNumbers(): HistoryEvent[] {
    if (this.#provisionalNumbers.size === 0) return this.events;
    const usedNumbers = new Set(this.events.map(({ process }) => process));
    const clients = new Map<number, Pick<HistoryEvent, 'process' | 'processName'>>();
    let process = 0;
    for (const [processName, provisional] of this.#provisionalNumbers) {
      while (usedNumbers.has(process)) process++;
      clients.set(provisional, { process: process++, processName });
    }
    return this.events.map((event) => ({ ...event, ...clients.get(event.process) }));
  }
}

/**
 * Converts results from sets to lists, because the models expect lists. The conversion is skipped if the history also
 * writes sets as values, because sets and lists must then stay distinct.
 */
function convertSetsToLists(events: HistoryEvent[]): HistoryEvent[] {
  const isSet = ({ value }: HistoryEvent): boolean => getSetElements(value) !== undefined;
  if (!events.some(isSet) || events.some((event) => event.type === 'invoke' && event.f !== 'add' && isSet(event))) {
    return events;
  }
  return events.map((event) =>
    event.f === 'add' ? event : { ...event, value: getSetElements(event.value) ?? event.value },
  );
}
