/** Generates deterministic histories that are correct by construction, as input for the checkers. */
import { randomAt, scaleRandom } from '@polder/core';
import type { HistoryEvent } from '@polder/core/checkers';

export type RandomInt = (bound: number) => number;

export function createRandomInt(seed: number): RandomInt {
  let n = 0;
  return (bound) => scaleRandom(randomAt(seed, 1, 0, n++), bound);
}

export interface RegisterHistoryOptions {
  readonly operations: number;
  readonly clients: number;
  /** Number of distinct values. With 0, each write has a unique value. */
  readonly distinctValues: number;
  /** Percentage of compare-and-swap operations. The rest are reads and writes in equal parts. */
  readonly casPercent: number;
  /** Percentage of operations that time out. They may take effect at any later time, or never. */
  readonly timeoutPercent: number;
}

interface Call {
  readonly process: number;
  readonly f: string;
  readonly value: unknown;
  isApplied: boolean;
  result: unknown;
}

/** Generates reads, writes and compare-and-swaps on one register. After a timeout, a client gets a new process id. */
export function generateRegisterHistory(randomInt: RandomInt, options: RegisterHistoryOptions): HistoryEvent[] {
  const events: HistoryEvent[] = [];
  const calls: Call[] = [];
  const timedOutCalls: Call[] = [];
  let currentValue: unknown = null;
  let startedCount = 0;
  let nextProcessId = options.clients;
  const idleProcesses = Array.from({ length: options.clients }, (_, process) => process);
  const emit = ({ process, f }: Call, type: HistoryEvent['type'], value: unknown): void => {
    events.push({ index: events.length, process, type, f, key: '', value, time: events.length });
  };
  const apply = (call: Call): void => {
    call.isApplied = true;
    call.result = currentValue;
    if (call.f === 'write') currentValue = call.value;
    else if (call.f === 'cas' && (call.value as unknown[])[0] === currentValue)
      currentValue = (call.value as unknown[])[1];
  };
  const nextValue = (): number =>
    options.distinctValues === 0 ? startedCount + 1 : 1 + randomInt(options.distinctValues);
  const startCall = (): void => {
    const process = idleProcesses.splice(randomInt(idleProcesses.length), 1)[0] as number;
    const roll = randomInt(100);
    const f = roll < options.casPercent ? 'cas' : roll % 2 === 0 ? 'read' : 'write';
    const argument =
      f === 'read'
        ? null
        : f === 'write'
          ? nextValue()
          : [randomInt(2) === 0 ? currentValue : nextValue(), nextValue()];
    const call: Call = { process, f, value: argument, isApplied: false, result: null };
    startedCount++;
    emit(call, 'invoke', argument);
    calls.push(call);
  };
  const finishCall = (index: number, call: Call): void => {
    calls.splice(index, 1);
    if (randomInt(100) < options.timeoutPercent) {
      emit(call, 'info', call.value);
      timedOutCalls.push(call);
      idleProcesses.push(nextProcessId++);
      return;
    }
    if (!call.isApplied) apply(call);
    const succeeded = call.f !== 'cas' || (call.value as unknown[])[0] === call.result;
    emit(call, succeeded ? 'ok' : 'fail', call.f === 'read' ? call.result : call.value);
    idleProcesses.push(call.process);
  };
  while (startedCount < options.operations || calls.length > 0) {
    const lateCall = timedOutCalls[randomInt(4 * options.clients)];
    if (lateCall !== undefined && !lateCall.isApplied) apply(lateCall);
    if (startedCount < options.operations && idleProcesses.length > 0 && randomInt(2) === 0) {
      startCall();
      continue;
    }
    const index = randomInt(options.clients);
    const call = calls[index];
    if (call === undefined) continue;
    if (!call.isApplied && randomInt(2) === 0) apply(call);
    else finishCall(index, call);
  }
  return events;
}

/** Returns a copy of the history in which one random read returns the result of another random read. */
export function withStaleRead(randomInt: RandomInt, events: readonly HistoryEvent[]): readonly HistoryEvent[] {
  const reads = events.filter((event) => event.type === 'ok' && event.f === 'read');
  const [victim, other] = [reads[randomInt(reads.length)], reads[randomInt(reads.length)]];
  return events.map((event) => (event === victim ? { ...event, value: other?.value } : event));
}
