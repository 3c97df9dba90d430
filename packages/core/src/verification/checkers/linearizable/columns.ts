import { defined } from '../../../base/assert.ts';
import { EventPairer, type HistoryEvent, malformedHistoryError, type PositionFormatter } from '../history.ts';
import type { Call, Model } from '../models/model.ts';

export const OK = 0;
export const FAIL = 1;
/** An unknown outcome, called `info` as in Jepsen. */
export const INFO = 2;

/**
 * A history in columnar form, so that a million operations need little memory. Operations are numbered in invocation
 * order.
 */
export interface ColumnarHistory {
  readonly operationCount: number;
  /** Each operation's invocation and completion, as positions in the history. -1 means that it never completed. */
  readonly invokedAt: Int32Array;
  readonly completedAt: Int32Array;
  readonly outcome: Uint8Array;
  readonly keys: readonly string[];
  /** For each key, its events in order. The invocation of operation n is stored as `n`, and its completion as `~n`. */
  readonly eventsByKey: readonly Int32Array[];
  /** Number of operations, by function and outcome. */
  readonly counts: ReadonlyMap<string, number[]>;
}

/** Converts a history to columns. Throws `MalformedHistory`. */
export function toColumns(
  history: readonly HistoryEvent[],
  model: Model,
  describePosition: PositionFormatter,
): ColumnarHistory {
  const pairer = new EventPairer(describePosition);
  const eventByPosition = new Int32Array(history.length);
  const invokedAt = new Int32Array(history.length);
  const completedAt = new Int32Array(history.length).fill(-1);
  const outcome = new Uint8Array(history.length).fill(INFO);
  const keyByOperation = new Int32Array(history.length);
  const keyIds = new Map<string, number>();
  const eventCountByKey: number[] = [];
  const counts = new Map(Object.keys(model.functions).map((f) => [f, [0, 0, 0]]));
  let operationCount = 0;
  for (let position = 0; position < history.length; position++) {
    const event = history[position] as HistoryEvent;
    const invocationPosition = pairer.add(event, position);
    if (invocationPosition < 0) {
      validateCall(model, event, null, position, describePosition);
      const key = model.partitioned ? event.key : '';
      let id = keyIds.get(key);
      if (id === undefined) {
        id = eventCountByKey.push(0) - 1;
        keyIds.set(key, id);
      }
      invokedAt[operationCount] = position;
      keyByOperation[operationCount] = id;
      eventByPosition[position] = operationCount++;
    } else {
      const invoke = history[invocationPosition] as HistoryEvent;
      if (event.type === 'ok') validateCall(model, invoke, event, position, describePosition);
      const operation = eventByPosition[invocationPosition] as number;
      completedAt[operation] = position;
      outcome[operation] = event.type === 'ok' ? OK : event.type === 'fail' ? FAIL : INFO;
      eventByPosition[position] = ~operation;
    }
    const encodedEvent = eventByPosition[position] as number;
    const id = keyByOperation[encodedEvent < 0 ? ~encodedEvent : encodedEvent] as number;
    eventCountByKey[id] = (eventCountByKey[id] as number) + 1;
  }
  for (let operation = 0; operation < operationCount; operation++) {
    const { f } = history[invokedAt[operation] as number] as HistoryEvent;
    const count = defined(counts.get(f), 'the model knows every function');
    const outcomeCode = outcome[operation] as number;
    count[outcomeCode] = (count[outcomeCode] as number) + 1;
  }
  const eventsByKey = groupByKey(eventByPosition, keyByOperation, eventCountByKey);
  return { operationCount, invokedAt, completedAt, outcome, keys: [...keyIds.keys()], eventsByKey, counts };
}

function groupByKey(eventByPosition: Int32Array, keyByOperation: Int32Array, sizes: readonly number[]): Int32Array[] {
  const events = sizes.map((size) => new Int32Array(size));
  const filledCounts = sizes.map(() => 0);
  for (const encodedEvent of eventByPosition) {
    const key = keyByOperation[encodedEvent < 0 ? ~encodedEvent : encodedEvent] as number;
    const writeIndex = filledCounts[key] as number;
    (events[key] as Int32Array)[writeIndex] = encodedEvent;
    filledCounts[key] = writeIndex + 1;
  }
  return events;
}

export function toCall(invoke: HistoryEvent, okEvent: HistoryEvent | null, model: Model): Call {
  const hasResult = okEvent !== null && model.functions[invoke.f]?.answers === true;
  return { f: invoke.f, key: invoke.key, argument: invoke.value, result: hasResult ? okEvent.value : undefined };
}

/** Throws `MalformedHistory` if the model rejects the values of an invocation or of a successful operation. */
export function validateCall(
  model: Model,
  invoke: HistoryEvent,
  okEvent: HistoryEvent | null,
  position: number,
  describePosition: PositionFormatter,
): void {
  const functionSpec = Object.hasOwn(model.functions, invoke.f) ? model.functions[invoke.f] : undefined;
  if (functionSpec === undefined) {
    const supportedFunctions = `the model ${model.name} knows ${Object.keys(model.functions).join(', ')}`;
    throw malformedHistoryError(
      describePosition(position),
      `has the unknown f ${JSON.stringify(invoke.f)}: ${supportedFunctions}`,
    );
  }
  if (okEvent !== null && functionSpec.answers && okEvent.value === undefined) {
    throw malformedHistoryError(
      describePosition(position),
      `completes a ${invoke.f} without a value: record the result, or null`,
    );
  }
  const call = {
    f: invoke.f,
    key: invoke.key,
    argument: invoke.value,
    result: okEvent === null ? undefined : okEvent.value,
  };
  const problem = model.complaint(call);
  if (problem !== null) throw malformedHistoryError(describePosition(position), problem);
}
