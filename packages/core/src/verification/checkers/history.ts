import { checkArgument, FUNCTION } from '../../base/argument-checks.ts';
import { assert } from '../../base/assert.ts';
import { PolderError } from '../../base/error.ts';
import { parseExactInteger } from '../../base/exact-json.ts';
import { checkEvents } from './arguments.ts';

/**
 * One event of a history, in Jepsen's format. Events are in the order in which clients observed them. `invoke` starts
 * an operation of a process. `ok` means that it happened, `fail` that it definitely did not, and `info` that the
 * outcome is unknown, as after a timeout: the operation may take effect at any later time, or never.
 */
export interface HistoryEvent {
  readonly index: number;
  readonly process: number;
  /** The client's name, if the history names its clients. `process` is then an arbitrary unique number. */
  readonly processName?: string;
  readonly type: 'invoke' | 'ok' | 'fail' | 'info';
  /**
   * What the operation does, such as `read`, `write`, `cas` or `append`. Each model lists the values that it accepts.
   */
  readonly f: string;
  /** The object that the operation uses. Histories of a single object use an empty key. */
  readonly key: string;
  /** In an `invoke`, the argument, such as the value to write. In an `ok`, the result, such as the value read. */
  readonly value: unknown;
  readonly time: number;
}

/** How an operation ended; `info` means that the outcome is unknown. */
export type Outcome = 'ok' | 'fail' | 'info';

/** An invocation paired with its completion. An operation that never completed has the outcome `info`. */
export interface Operation {
  readonly f: string;
  readonly key: string;
  readonly process: number;
  /** The client's name, if the history names its clients. `process` is then an arbitrary unique number. */
  readonly processName?: string;
  readonly outcome: Outcome;
  /**
   * For a `read`, the value returned. For any other `f`, the value of the `ok` event, falling back to the value of
   * the invocation.
   */
  readonly value: unknown;
  /** The `index` field of the invocation event. It may differ from the event's position in the history array. */
  readonly invokeIndex: number;
  readonly completeIndex: number | null;
  /** The invocation's position in the history array. Positions, not timestamps, define the real-time order. */
  readonly invokedAt: number;
  /** The completion's position. Infinity for `info`, because such an operation stays open forever. */
  readonly completedAt: number;
}

/** Formats a position in the history for error messages, such as "line 7". */
export type PositionFormatter = (position: number) => string;

export const describeByPosition: PositionFormatter = (position) => `the event at position ${position}`;

/** Returns the client's name if it has one, or else its process number. */
export function clientOf({ process, processName }: Pick<HistoryEvent, 'process' | 'processName'>): string | number {
  return processName ?? process;
}

const TYPES: readonly string[] = ['invoke', 'ok', 'fail', 'info'];

/** Writes a history as JSON lines. `parseHistory` reads them back as the same events. */
export function formatHistory(history: readonly HistoryEvent[]): string {
  checkEvents(history, 'formatHistory(events)');
  let lines = '';
  for (const event of history) {
    const { index, type, f, key, value, time } = event;
    const process = clientOf(event);
    lines += `${JSON.stringify({ index, process, type, f, key, value: value ?? null, time }, (_, part: unknown) => convertNonJsonType(part))}\n`;
  }
  return lines;
}

/** Pairs invocations with completions. Throws `MalformedHistory` if an event is inconsistent with earlier ones. */
export class EventPairer {
  readonly #describePosition: PositionFormatter;
  readonly #openInvocations = new Map<number, { position: number; invoke: HistoryEvent }>();
  #lastIndex = -1;

  constructor(describePosition: PositionFormatter = describeByPosition) {
    this.#describePosition = describePosition;
  }

  /** Returns the position of the invocation that this event completes, or -1 if it is an invocation itself. */
  add(event: HistoryEvent, position: number): number {
    checkEvent(event, position, this.#describePosition);
    const index = getIndex(event, position);
    if (index <= this.#lastIndex) {
      const problem = `has index ${index} after ${this.#lastIndex}: put the events in order of index`;
      throw malformedHistoryError(this.#describePosition(position), problem);
    }
    this.#lastIndex = index;
    const openInvocation = this.#openInvocations.get(event.process);
    if (event.type === 'invoke') {
      if (openInvocation !== undefined) throw this.#stillOpenError(event, position, openInvocation.position);
      this.#openInvocations.set(event.process, { position, invoke: event });
      return -1;
    }
    if (openInvocation === undefined) {
      const advice = 'record the invocation before the request is sent';
      const problem = `completes an operation that process ${clientOf(event)} never invoked: ${advice}`;
      throw malformedHistoryError(this.#describePosition(position), problem);
    }
    const { invoke } = openInvocation;
    if (invoke.f !== event.f || invoke.key !== event.key) throw this.#mismatchError(invoke, event, position);
    this.#openInvocations.delete(event.process);
    return openInvocation.position;
  }

  #stillOpenError(event: HistoryEvent, position: number, openPosition: number): PolderError {
    const conflict = `process ${clientOf(event)} still has the operation of ${this.#describePosition(openPosition)} open`;
    return malformedHistoryError(
      this.#describePosition(position),
      `is an invocation, but ${conflict}: complete it (info if unknown) first`,
    );
  }

  #mismatchError(invoke: HistoryEvent, event: HistoryEvent, position: number): PolderError {
    const invoked = `${invoke.f} of key ${JSON.stringify(invoke.key)}`;
    const completed = `${event.f} of key ${JSON.stringify(event.key)}`;
    const problem = `completes a ${completed}, but process ${clientOf(event)} invoked a ${invoked}: make them the same`;
    return malformedHistoryError(this.#describePosition(position), problem);
  }
}

/** Returns the operations of a history in invocation order. Throws `MalformedHistory` if its events do not pair up. */
export function pairOperations(
  history: readonly HistoryEvent[],
  where: PositionFormatter = describeByPosition,
): Operation[] {
  checkEvents(history, 'pairOperations(events, where)');
  checkArgument(FUNCTION, where, 'where', 'pairOperations(events, where)');
  const pairer = new EventPairer(where);
  const operations: Operation[] = [];
  const slotByInvokePosition = new Map<number, number>();
  for (const [position, event] of history.entries()) {
    const invokedAt = pairer.add(event, position);
    if (invokedAt < 0) {
      slotByInvokePosition.set(position, operations.length);
      operations.push(buildOperation(event, position, null, Number.POSITIVE_INFINITY));
      continue;
    }
    const slot = slotByInvokePosition.get(invokedAt);
    const invoke = history[invokedAt];
    assert(slot !== undefined && invoke !== undefined, 'a completion is paired with an event of this history');
    slotByInvokePosition.delete(invokedAt);
    operations[slot] = buildOperation(invoke, invokedAt, event, position);
  }
  return operations;
}

/** Builds an operation. `completion` is null if it never completed. */
export function buildOperation(
  invoke: HistoryEvent,
  invokedAt: number,
  completion: HistoryEvent | null,
  completionPosition: number,
): Operation {
  const outcome = completion === null || completion.type === 'invoke' ? 'info' : completion.type;
  const isCompleted = outcome !== 'info';
  assert(!isCompleted || completionPosition > invokedAt, 'an operation completes after its invocation');
  return {
    f: invoke.f,
    key: invoke.key,
    process: invoke.process,
    ...(invoke.processName === undefined ? null : { processName: invoke.processName }),
    outcome,
    value: getOperationValue(invoke, outcome === 'ok' ? completion : null),
    invokeIndex: getIndex(invoke, invokedAt),
    completeIndex: completion === null ? null : getIndex(completion, completionPosition),
    invokedAt,
    completedAt: isCompleted ? completionPosition : Number.POSITIVE_INFINITY,
  };
}

/** Returns an event's index, which defaults to its position because JavaScript callers may omit it. */
function getIndex({ index }: Partial<HistoryEvent>, position: number): number {
  return index ?? position;
}

function getOperationValue(invoke: HistoryEvent, okEvent: HistoryEvent | null): unknown {
  if (invoke.f === 'read') return okEvent === null ? null : (okEvent.value ?? null);
  return okEvent?.value ?? invoke.value ?? null;
}

/** Checks that a value has the shape of an event. The event's `value` field is left for the model to validate. */
export function checkEvent(value: unknown, position: number, describePosition: PositionFormatter): HistoryEvent {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw malformedHistoryError(
      describePosition(position),
      'is not an object: write {index, process, type, f, key, value, time}',
    );
  }
  const event = value as Record<keyof HistoryEvent, unknown>;
  if (event.index !== undefined && (!Number.isSafeInteger(event.index) || (event.index as number) < 0)) {
    throw malformedHistoryError(describePosition(position), 'has no valid index: number the events from 0');
  }
  // JavaScript callers may pass a name instead of a number. The checkers only compare and print it.
  if (!Number.isFinite(event.process) && (typeof event.process !== 'string' || event.process === '')) {
    throw malformedHistoryError(describePosition(position), 'has no process: give each client a number or a name');
  }
  if (!TYPES.includes(event.type as string)) {
    const advice = `use one of ${TYPES.join(', ')}`;
    throw malformedHistoryError(
      describePosition(position),
      `has the unknown type ${canonicalJson(event.type)}: ${advice}`,
    );
  }
  if (typeof event.f !== 'string' || event.f === '') {
    throw malformedHistoryError(describePosition(position), 'has no f: write what the operation does, such as "read"');
  }
  if (typeof event.key !== 'string')
    throw malformedHistoryError(
      describePosition(position),
      'has no key: write a string, which may be empty if there is only one object',
    );
  if (event.time !== undefined && typeof event.time !== 'number')
    throw malformedHistoryError(describePosition(position), 'has no valid time: write a number');
  return value as HistoryEvent;
}

/** Returns the JSON form of a value. Programs may record arbitrary objects, such as dates. */
export function toJsonValue(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return convertNonJsonType(value);
  const { toJSON } = value as { readonly toJSON?: unknown };
  return convertNonJsonType(typeof toJSON === 'function' ? (toJSON.call(value) as unknown) : value);
}

/** Converts a BigInt, Set or Map. `JSON.stringify` would throw on a BigInt, and serialize every Set or Map as `{}`. */
function convertNonJsonType(value: unknown): unknown {
  if (typeof value === 'bigint') return parseExactInteger(`${value}`);
  if (!(value instanceof Set || value instanceof Map)) return value;
  return { [value instanceof Set ? '#set' : '#map']: inCanonicalOrder(Array.from<unknown>(value)) };
}

/** Sorts the elements of an unordered collection, so that equal collections give equal JSON. */
export function inCanonicalOrder(items: readonly unknown[]): unknown[] {
  const sorted = items.map((item) => [canonicalJson(item), item] as const).sort(([a], [b]) => (a < b ? -1 : 1));
  return sorted.map(([, item]) => item);
}

/** Serializes a value as canonical JSON, which does not depend on the order of object keys. */
export function canonicalJson(value: unknown): string {
  return stringifyCanonical(toJsonValue(value));
}

/**
 * Like `canonicalJson`, but for a value that `toJsonValue` has already converted. As in `JSON.stringify`, `toJSON` is
 * not called a second time on the converted value.
 */
export function stringifyCanonical(value: unknown): string {
  if (typeof value === 'number' && Number.isSafeInteger(value)) return `${value}`;
  if (Array.isArray(value)) return `[${value.map(canonicalJson).join(',')}]`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value) ?? 'null';
  // A number with more digits than a JavaScript number can hold.
  if (JSON.isRawJSON(value)) return value.rawJSON;
  const members = Object.entries(value)
    .filter(([, member]) => member !== undefined && typeof member !== 'function')
    .sort(([a], [b]) => (a < b ? -1 : 1));
  return `{${members.map(([name, member]) => `${JSON.stringify(name)}:${canonicalJson(member)}`).join(',')}}`;
}

export function malformedHistoryError(location: string, problem: string, cause?: unknown): PolderError {
  return new PolderError('MalformedHistory', `${location} ${problem}`, { cause });
}
