/** Generates deterministic histories that are correct by construction, as input for the checkers. */
import { draw, scaled } from '@polder/core';
import type { HistoryEvent } from '@polder/core/checkers';

export type Pick = (bound: number) => number;

export function createPicker(seed: number): Pick {
  let n = 0;
  return (bound) => scaled(draw(seed, 1, 0, n++), bound);
}

export interface RegisterHistoryOptions {
  readonly operations: number;
  readonly clients: number;
  /** Number of distinct values. With 0, each write has a unique value. */
  readonly values: number;
  /** Percentage of compare-and-swap operations. The rest are reads and writes in equal parts. */
  readonly swapPercent: number;
  /** Percentage of operations that time out. They may take effect at any later time, or never. */
  readonly crashPercent: number;
}

interface Call {
  readonly process: number;
  readonly f: string;
  readonly value: unknown;
  done: boolean;
  result: unknown;
}

/** Generates reads, writes and swaps on one register. After a timeout, a client continues under a new process id. */
export function registerHistory(pick: Pick, options: RegisterHistoryOptions): HistoryEvent[] {
  const events: HistoryEvent[] = [];
  const calls: Call[] = [];
  const timedOutCalls: Call[] = [];
  let currentValue: unknown = null;
  let startedCount = 0;
  let processes = options.clients;
  const free = Array.from({ length: options.clients }, (_, process) => process);
  const emit = ({ process, f }: Call, type: HistoryEvent['type'], value: unknown): void => {
    events.push({ index: events.length, process, type, f, key: '', value, time: events.length });
  };
  const apply = (call: Call): void => {
    call.done = true;
    call.result = currentValue;
    if (call.f === 'write') currentValue = call.value;
    else if (call.f === 'cas' && (call.value as unknown[])[0] === currentValue)
      currentValue = (call.value as unknown[])[1];
  };
  const value = (): number => (options.values === 0 ? startedCount + 1 : 1 + pick(options.values));
  const startCall = (): void => {
    const process = free.splice(pick(free.length), 1)[0] as number;
    const roll = pick(100);
    const f = roll < options.swapPercent ? 'cas' : roll % 2 === 0 ? 'read' : 'write';
    const argument = f === 'read' ? null : f === 'write' ? value() : [pick(2) === 0 ? currentValue : value(), value()];
    const call: Call = { process, f, value: argument, done: false, result: null };
    startedCount++;
    emit(call, 'invoke', argument);
    calls.push(call);
  };
  const finishCall = (index: number, call: Call): void => {
    calls.splice(index, 1);
    if (pick(100) < options.crashPercent) {
      emit(call, 'info', call.value);
      timedOutCalls.push(call);
      free.push(processes++);
      return;
    }
    if (!call.done) apply(call);
    const swapped = call.f !== 'cas' || (call.value as unknown[])[0] === call.result;
    emit(call, swapped ? 'ok' : 'fail', call.f === 'read' ? call.result : call.value);
    free.push(call.process);
  };
  while (startedCount < options.operations || calls.length > 0) {
    const late = timedOutCalls[pick(4 * options.clients)];
    if (late !== undefined && !late.done) apply(late);
    if (startedCount < options.operations && free.length > 0 && pick(2) === 0) {
      startCall();
      continue;
    }
    const index = pick(options.clients);
    const call = calls[index];
    if (call === undefined) continue;
    if (!call.done && pick(2) === 0) apply(call);
    else finishCall(index, call);
  }
  return events;
}

/** Returns a copy of the history in which one random read returns the result of another random read. */
export function withStaleRead(pick: Pick, events: readonly HistoryEvent[]): readonly HistoryEvent[] {
  const reads = events.filter((event) => event.type === 'ok' && event.f === 'read');
  const [victim, other] = [reads[pick(reads.length)], reads[pick(reads.length)]];
  return events.map((event) => (event === victim ? { ...event, value: other?.value } : event));
}
