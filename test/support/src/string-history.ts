import type { HistoryEvent } from '@polder/core/checkers';

interface Request {
  readonly process: number;
  readonly f: string;
  readonly key: string;
  readonly value: unknown;
  isApplied: boolean;
}

/**
 * Generates a history of put, append and get operations on strings. Each client always has one request in flight. Most
 * requests are applied just before their response, some long before. One client at a time gets much faster responses
 * than the others.
 */
export function generateStringHistory(
  randomBelow: (bound: number) => number,
  clientCount: number,
  keyCount: number,
  requestCount: number,
) {
  const events: HistoryEvent[] = [];
  const values = new Map<string, string>();
  const inFlight: (Request & { answer: string })[] = [];
  let nextValueId = 0;
  let fastClient = 0;
  const record = ({ process, f, key }: Request, type: HistoryEvent['type'], value: unknown): void => {
    events.push({ index: events.length, process, type, f, key, value, time: 0 });
  };
  const invoke = (process: number): void => {
    const roll = randomBelow(100);
    const f = roll < 40 ? 'get' : roll < 47 ? 'put' : 'append';
    const value = f === 'get' ? null : `x ${process} ${nextValueId++} y`;
    const request = { process, f, key: `${randomBelow(keyCount)}`, value, isApplied: false, answer: '' };
    record(request, 'invoke', value);
    inFlight.push(request);
  };
  const apply = (request: Request & { answer: string }): void => {
    if (request.isApplied) return;
    request.isApplied = true;
    const currentValue = values.get(request.key) ?? '';
    if (request.f === 'get') request.answer = currentValue;
    else values.set(request.key, request.f === 'put' ? `${request.value}` : `${currentValue}${request.value}`);
  };
  for (let process = 0; process < clientCount; process++) invoke(process);
  for (let responseCount = 0; inFlight.length > 0;) {
    if (randomBelow(30) === 0) fastClient = randomBelow(clientCount);
    if (randomBelow(20) === 0) {
      apply(inFlight[randomBelow(inFlight.length)] as Request & { answer: string });
      continue;
    }
    const index = randomBelow(20) === 0 ? -1 : inFlight.findIndex(({ process }) => process === fastClient);
    const [request] = inFlight.splice(index < 0 ? randomBelow(inFlight.length) : index, 1) as [
      Request & { answer: string },
    ];
    apply(request);
    record(request, 'ok', request.f === 'get' ? request.answer : request.value);
    if (++responseCount <= requestCount - clientCount) invoke(request.process);
  }
  return events;
}
