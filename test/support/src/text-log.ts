import type { HistoryEvent } from '@polder/core/checkers';

interface Request {
  readonly process: number;
  readonly f: string;
  readonly key: string;
  readonly value: unknown;
  applied: boolean;
}

/**
 * A log of clients that put, append to and get texts, each with one request always open. Most requests are applied just
 * before they are answered, some long before; a few clients are answered much sooner than the others.
 */
export function textLog(pick: (bound: number) => number, clients: number, keys: number, requests: number) {
  const events: HistoryEvent[] = [];
  const texts = new Map<string, string>();
  const open: (Request & { answer: string })[] = [];
  let begun = 0;
  let quick = 0;
  const say = ({ process, f, key }: Request, type: HistoryEvent['type'], value: unknown): void => {
    events.push({ index: events.length, process, type, f, key, value, time: 0 });
  };
  const begin = (process: number): void => {
    const dice = pick(100);
    const f = dice < 40 ? 'get' : dice < 47 ? 'put' : 'append';
    const value = f === 'get' ? null : `x ${process} ${begun++} y`;
    const request = { process, f, key: `${pick(keys)}`, value, applied: false, answer: '' };
    say(request, 'invoke', value);
    open.push(request);
  };
  const apply = (request: Request & { answer: string }): void => {
    if (request.applied) return;
    request.applied = true;
    const before = texts.get(request.key) ?? '';
    if (request.f === 'get') request.answer = before;
    else texts.set(request.key, request.f === 'put' ? `${request.value}` : `${before}${request.value}`);
  };
  for (let process = 0; process < clients; process++) begin(process);
  for (let answered = 0; open.length > 0; ) {
    if (pick(30) === 0) quick = pick(clients);
    if (pick(20) === 0) {
      apply(open[pick(open.length)] as Request & { answer: string });
      continue;
    }
    const at = pick(20) === 0 ? -1 : open.findIndex(({ process }) => process === quick);
    const [request] = open.splice(at < 0 ? pick(open.length) : at, 1) as [Request & { answer: string }];
    apply(request);
    say(request, 'ok', request.f === 'get' ? request.answer : request.value);
    if (++answered <= requests - clients) begin(request.process);
  }
  return events;
}
