/** Arranges histories of clients, and logs with vector clocks, as charts. */
import { clientOf, type HistoryEvent } from '@polder/core/checkers';
import {
  type Chart,
  type ChartBar,
  ChartBuilder,
  type ChartLane,
  type ChartTone,
  directCauses,
  type EventLog,
  printableText,
} from '@polder/core/clocks';
import { deedText, shortened } from './words.ts';

// ── Histories. Their axis has even steps, because the order is what matters ──────────────────────────────────────────

const TONES: Readonly<Record<ChartBar['outcome'], ChartTone>> = { ok: 'plain', fail: 'fault', info: 'unknown' };
const ENDINGS = { ok: '', fail: ' It failed.', info: ' Nobody knows whether it happened.' } as const;

interface Open {
  readonly mark: number;
  readonly x: number;
  readonly invoke: HistoryEvent;
}

/** Marks have the positions of their events as IDs. `key`: only this object, or null for all. */
export function historyChart(events: readonly HistoryEvent[], key: string | null): Chart {
  const builder = new ChartBuilder();
  const shown = events.filter((event) => key === null || event.key === key);
  const names = new Map(shown.map((event) => [event.process, printableText(String(clientOf(event)))]));
  const { lanes, laneOf } = clientLanes(
    shown.map(({ process }) => process),
    'process',
    names,
  );
  builder.lanes.push(...lanes);
  const open = new Map<number, Open>();
  const close = (process: number, to: number, endX: number, end: HistoryEvent | null): void => {
    const begun = open.get(process);
    if (begun === undefined) return;
    open.delete(process);
    const outcome = end === null || end.type === 'invoke' ? 'info' : end.type;
    const value =
      outcome === 'ok' ? (end?.value ?? (begun.invoke.f === 'read' ? null : begun.invoke.value)) : begun.invoke.value;
    builder.bar(begun.mark, to, endX, deedText({ ...begun.invoke, value, outcome }), outcome);
  };
  let x = 0;
  for (const [position, event] of events.entries()) {
    if (key !== null && event.key !== key) continue;
    const lane = laneOf.get(event.process) as number;
    const { type, process, value } = event;
    const outcome = type === 'invoke' ? 'info' : type;
    const deed = deedText({ ...event, value, outcome });
    const who = `Process ${names.get(process)}`;
    const text = type === 'invoke' ? `${who} begins: ${deed}.` : `${who}: ${deed}.${ENDINGS[type]}`;
    const tone = type === 'invoke' ? 'plain' : TONES[type];
    const mark = builder.mark({ id: position, lane, x, text, label: '', tone });
    if (type === 'invoke') {
      close(process, -1, x - 0.3, null);
      open.set(process, { mark, x, invoke: event });
    } else close(process, mark, x, event);
    x++;
  }
  for (const process of [...open.keys()]) close(process, -1, x, null);
  return builder.finish(Math.max(1, x), null);
}

// ── Logs. Their axis is logical time: each event is right of all its causes ──────────────────────────────────────────

const LONGEST_LABEL = 28;

/** Marks have the numbers of their events as IDs. */
export function logChart(log: EventLog): Chart {
  const builder = new ChartBuilder();
  for (const process of log.processes) builder.lanes.push({ name: printableText(process), type: 'process' });
  const causes = Array.from({ length: log.size }, (_, event) => directCauses(log, event));
  const places = placesOf(log, causes);
  for (const [event, x] of places.entries()) {
    const { process, sequence, text, line } = log.event(event);
    const plain = printableText(text).trim();
    const where = line === 0 ? '' : ` (line ${line})`;
    const sentence = `${printableText(process)}, event ${sequence}: ${plain}${where}`;
    builder.mark({
      id: event,
      lane: log.processSlotOf(event),
      x,
      text: sentence,
      label: shortened(plain, LONGEST_LABEL),
      tone: 'plain',
    });
  }
  for (const [event, from] of causes.entries()) for (const cause of from) builder.arrow(cause, event, '');
  return builder.finish(Math.max(...laneEnds(log, places), 0) + 1, null);
}

/** Returns the length of the longest chain of causes that leads to each event. */
function placesOf(log: EventLog, causes: readonly (readonly number[])[]): Float64Array {
  const places = new Float64Array(log.size);
  const next = new Int32Array(log.slots);
  // Goes along each process as far as its causes are placed, and comes back for the rest.
  for (let placed = 0; placed < log.size; ) {
    const before = placed;
    for (let slot = 0; slot < log.slots; slot++) {
      const events = log.eventsOf(slot);
      for (let i = next[slot] as number; i < events.length; i++) {
        const event = events[i] as number;
        const from = causes[event] as readonly number[];
        if (from.some((cause) => places[cause] === 0)) break;
        const previous = i === 0 ? 0 : (places[events[i - 1] as number] as number);
        places[event] = 1 + Math.max(previous, ...from.map((cause) => places[cause] as number));
        next[slot] = i + 1;
        placed++;
      }
    }
    // Checked clocks have no cycle, so each round places something.
    if (placed === before) break;
  }
  return places;
}

function laneEnds(log: EventLog, places: Float64Array): number[] {
  return Array.from({ length: log.slots }, (_, slot) => places[log.eventsOf(slot).at(-1) ?? -1] ?? 0);
}

// ── Lanes of clients ─────────────────────────────────────────────────────────────────────────────────────────────────

/** Up to this many, each has its own lane. More share lanes: a client with an unknown outcome continues under a new number. */
const OWN_LANES = 8;
const NAMED = 2;

export interface ClientLanes {
  readonly lanes: readonly ChartLane[];
  /** The lane of each client. */
  readonly laneOf: ReadonlyMap<number, number>;
}

/** `moments`: which client did something, in order. `noun`: what the clients are called. `names`: used instead of numbers. */
export function clientLanes(
  moments: readonly number[],
  noun: string,
  names?: ReadonlyMap<number, string>,
): ClientLanes {
  const first = new Map<number, number>();
  const last = new Map<number, number>();
  for (const [i, client] of moments.entries()) {
    if (!first.has(client)) first.set(client, i);
    last.set(client, i);
  }
  const clients = [...first.keys()];
  if (clients.length <= OWN_LANES) clients.sort((a, b) => a - b);
  const members: number[][] = [];
  const laneOf = new Map<number, number>();
  for (const client of clients) {
    const begin = first.get(client) as number;
    const isFree = (lane: readonly number[]): boolean => (last.get(lane.at(-1) as number) as number) < begin;
    const free = clients.length <= OWN_LANES ? -1 : members.findIndex(isFree);
    const lane = free < 0 ? members.push([]) - 1 : free;
    members[lane]?.push(client);
    laneOf.set(client, lane);
  }
  const nameOf = (numbers: readonly number[]): string =>
    `${noun} ${numbers
      .slice(0, NAMED)
      .map((client) => names?.get(client) ?? client)
      .join(', ')}${numbers.length > NAMED ? '…' : ''}`;
  return { lanes: members.map((numbers) => ({ name: nameOf(numbers), type: 'client' })), laneOf };
}
