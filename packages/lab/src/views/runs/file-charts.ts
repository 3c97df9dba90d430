/**
 * Builds charts from client histories and from vector-clock logs. A chart has one lane per process and one point (a
 * mark) per event.
 */
import { clientOf, type HistoryEvent } from '@polder/core/checkers';
import type { EventLog } from '@polder/core/clocks';
import {
  type Chart,
  type ChartBar,
  ChartBuilder,
  type ChartLane,
  type ChartTone,
  directCauses,
  formatLine,
  printableText,
} from '@polder/core/clocks/internal';
import { formatOperation, truncate } from './format.ts';

// ── Histories. Events are evenly spaced, because only their order matters ─ ──────────────────────────────────────────

const TONES: Readonly<Record<ChartBar['outcome'], ChartTone>> = { ok: 'plain', fail: 'fault', info: 'unknown' };
const OUTCOME_SUFFIXES = { ok: '', fail: ' It failed.', info: ' Nobody knows whether it happened.' } as const;

interface PendingOperation {
  readonly mark: number;
  readonly x: number;
  readonly invocation: HistoryEvent;
}

/** Each mark's ID is its event's index in `events`. `key` restricts the chart to one key; null shows all. */
export function historyChart(events: readonly HistoryEvent[], key: string | null): Chart {
  const builder = new ChartBuilder();
  const shownEvents = events.filter((event) => key === null || event.key === key);
  const names = new Map(shownEvents.map((event) => [event.process, printableText(String(clientOf(event)))]));
  const { lanes, laneByClient } = assignClientLanes(
    shownEvents.map(({ process }) => process),
    'process',
    names,
  );
  builder.lanes.push(...lanes);
  const pendingByProcess = new Map<number, PendingOperation>();
  const finishOperation = (process: number, endMark: number, endX: number, endEvent: HistoryEvent | null): void => {
    const pending = pendingByProcess.get(process);
    if (pending === undefined) return;
    pendingByProcess.delete(process);
    const outcome = endEvent === null || endEvent.type === 'invoke' ? 'info' : endEvent.type;
    const value =
      outcome === 'ok'
        ? (endEvent?.value ?? (pending.invocation.f === 'read' ? null : pending.invocation.value))
        : pending.invocation.value;
    builder.bar(pending.mark, endMark, endX, formatOperation({ ...pending.invocation, value, outcome }), outcome);
  };
  let x = 0;
  for (const [position, event] of events.entries()) {
    if (key !== null && event.key !== key) continue;
    const lane = laneByClient.get(event.process) as number;
    const { type, process, value } = event;
    const outcome = type === 'invoke' ? 'info' : type;
    const summary = formatOperation({ ...event, value, outcome });
    const processName = `Process ${names.get(process)}`;
    const text =
      type === 'invoke' ? `${processName} begins: ${summary}.` : `${processName}: ${summary}.${OUTCOME_SUFFIXES[type]}`;
    const tone = type === 'invoke' ? 'plain' : TONES[type];
    const mark = builder.mark({ id: position, lane, x, text, label: '', tone });
    if (type === 'invoke') {
      finishOperation(process, -1, x - 0.3, null);
      pendingByProcess.set(process, { mark, x, invocation: event });
    } else finishOperation(process, mark, x, event);
    x++;
  }
  for (const process of [...pendingByProcess.keys()]) finishOperation(process, -1, x, null);
  return builder.finish(Math.max(1, x), null);
}

// ── Logs. Their axis is logical time: each event lies to the right of its causes ─────────────────────────────────────

const MAX_LABEL_LENGTH = 28;

/** Each mark's ID is its event's number in the log, plus `firstId`. */
export function logChart(log: EventLog, firstId: number): Chart {
  const builder = new ChartBuilder();
  for (const process of log.processes) builder.lanes.push({ name: printableText(process), type: 'process' });
  const causes = Array.from({ length: log.size }, (_, event) => directCauses(log, event));
  const depths = causalDepths(log, causes);
  for (const [event, x] of depths.entries()) {
    const { process, sequence, text, key, data, line, file } = log.event(event);
    const eventText = printableText(text).trim();
    const details = [
      ...(key === null ? [] : [`key ${JSON.stringify(key)}`]),
      ...(data === undefined ? [] : [`data ${JSON.stringify(data)}`]),
      ...(line === 0 ? [] : [formatLine(line, file)]),
    ];
    const suffix = details.length === 0 ? '' : ` (${printableText(details.join(', '))})`;
    const sentence = `${printableText(process)}, event ${sequence}: ${eventText}${suffix}`;
    builder.mark({
      id: firstId + event,
      lane: log.processSlotOf(event),
      x,
      text: sentence,
      label: truncate(eventText, MAX_LABEL_LENGTH),
      tone: 'plain',
    });
  }
  for (const [event, eventCauses] of causes.entries()) for (const cause of eventCauses) builder.arrow(cause, event, '');
  return builder.finish(Math.max(...laneEnds(log, depths), 0) + 1, null);
}

/** Returns the length of the longest chain of causes that leads to each event. */
function causalDepths(log: EventLog, causes: readonly (readonly number[])[]): Float64Array {
  const depths = new Float64Array(log.size);
  const nextIndexBySlot = new Int32Array(log.slots);
  // Each pass assigns depths to the events of every process in order, up to the first event with a cause that has no
  // depth yet. The next pass resumes from there.
  for (let placedCount = 0; placedCount < log.size;) {
    const countBeforePass = placedCount;
    for (let slot = 0; slot < log.slots; slot++) {
      const events = log.eventsOf(slot);
      for (let i = nextIndexBySlot[slot] as number; i < events.length; i++) {
        const event = events[i] as number;
        const eventCauses = causes[event] as readonly number[];
        if (eventCauses.some((cause) => depths[cause] === 0)) break;
        const previousDepth = i === 0 ? 0 : (depths[events[i - 1] as number] as number);
        depths[event] = 1 + Math.max(previousDepth, ...eventCauses.map((cause) => depths[cause] as number));
        nextIndexBySlot[slot] = i + 1;
        placedCount++;
      }
    }
    // Validated clocks have no cycles, so every pass makes progress.
    if (placedCount === countBeforePass) break;
  }
  return depths;
}

function laneEnds(log: EventLog, depths: Float64Array): number[] {
  return Array.from({ length: log.slots }, (_, slot) => depths[log.eventsOf(slot).at(-1) ?? -1] ?? 0);
}

// ── Lanes of clients ─────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * With up to this many clients, each gets its own lane. With more, they share lanes. Large counts are common, because a
 * client gets a new process number after every unknown outcome.
 */
const MAX_DEDICATED_LANES = 8;
const MAX_NAMES_PER_LANE = 2;

export interface ClientLanes {
  readonly lanes: readonly ChartLane[];
  readonly laneByClient: ReadonlyMap<number, number>;
}

/**
 * Assigns clients to lanes. `eventClients` holds the client of each event, in order. A lane is labelled with
 * `labelPrefix` followed by its clients, as names from `names` or else as numbers.
 */
export function assignClientLanes(
  eventClients: readonly number[],
  labelPrefix: string,
  names?: ReadonlyMap<number, string>,
): ClientLanes {
  const firstIndexByClient = new Map<number, number>();
  const lastIndexByClient = new Map<number, number>();
  for (const [i, client] of eventClients.entries()) {
    if (!firstIndexByClient.has(client)) firstIndexByClient.set(client, i);
    lastIndexByClient.set(client, i);
  }
  const clients = [...firstIndexByClient.keys()];
  if (clients.length <= MAX_DEDICATED_LANES) clients.sort((a, b) => a - b);
  const clientsByLane: number[][] = [];
  const laneByClient = new Map<number, number>();
  for (const client of clients) {
    const firstIndex = firstIndexByClient.get(client) as number;
    const isFree = (lane: readonly number[]): boolean =>
      (lastIndexByClient.get(lane.at(-1) as number) as number) < firstIndex;
    const freeLane = clients.length <= MAX_DEDICATED_LANES ? -1 : clientsByLane.findIndex(isFree);
    const lane = freeLane < 0 ? clientsByLane.push([]) - 1 : freeLane;
    clientsByLane[lane]?.push(client);
    laneByClient.set(client, lane);
  }
  const laneName = (numbers: readonly number[]): string =>
    `${labelPrefix} ${numbers
      .slice(0, MAX_NAMES_PER_LANE)
      .map((client) => names?.get(client) ?? client)
      .join(', ')}${numbers.length > MAX_NAMES_PER_LANE ? '…' : ''}`;
  return { lanes: clientsByLane.map((numbers) => ({ name: laneName(numbers), type: 'client' })), laneByClient };
}
