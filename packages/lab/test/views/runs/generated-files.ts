/** Generates histories and event logs from a seed, and saves them as people and their tools do. */
import { gzipSync } from 'node:zlib';
import { EventRecorder, formatShiViz, type LoggedEvent } from '@polder/core/clocks';
import { shiVizDelimiter, shiVizHeader } from '@polder/core/clocks/internal';
import { randomAt, scaleRandom } from '@polder/core/internal';

export interface GeneratedFile {
  readonly name: string;
  readonly bytes: Uint8Array<ArrayBuffer>;
}

class Choices {
  readonly #seed: number;
  #count = 0;

  constructor(seed: number) {
    this.#seed = seed;
  }

  below(bound: number): number {
    return scaleRandom(randomAt(this.#seed, 0, 0, this.#count++), bound);
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.below(items.length)] as Item;
  }
}

type Call = readonly [f: string, request: unknown, response: unknown];

/** Each returns the `n`th operation of a history. The responses are guesses, so that many histories are invalid. */
const WORKLOADS: readonly ((choices: Choices, n: number) => Call)[] = [
  (choices, n) => (n % 2 === 1 ? ['write', n, n] : ['read', null, choices.pick([null, n - 1, n - 1])]),
  // Stores answer `get` with an empty string for a missing key.
  (choices, n) =>
    n % 2 === 0 ? ['put', `v${n}`, `v${n}`] : ['get', null, n === 1 ? '' : choices.pick(['', `v${n - 1}`])],
  // Reads alone fit several models.
  (choices) => ['read', null, choices.pick([null, null, 0, []])],
  (choices, n) => (n % 2 === 1 ? ['add', 1, 1] : ['read', null, choices.pick([1, 1, 2])]),
  (choices, n) => {
    if (choices.below(12) === 0) return ['read', null, null];
    if (n % 2 === 1) return ['txn', [['w', 'x', n]], [['w', 'x', n]]];
    return ['txn', [['r', 'x', null]], [['r', 'x', choices.pick([null, n - 1, 99])]]];
  },
  (choices, n) => ['put', { key: 'x', value: `v${n}` }, { revision: n + choices.pick([1, 1, 1, 0]) }],
];

const JSON_LAYOUTS: readonly ((events: readonly object[]) => string)[] = [
  (events) => events.map((event) => `${JSON.stringify(event)}\n`).join(''),
  (events) => JSON.stringify(events),
  (events) => JSON.stringify(events, null, 2),
  // Python's layout.
  (events) =>
    events.map((event) => `${JSON.stringify(event).replaceAll('":', '": ').replaceAll(',"', ', "')}\n`).join(''),
];

export function generateHistory(seed: number): GeneratedFile {
  const choices = new Choices(seed);
  const workload = choices.pick(WORKLOADS);
  const operations = Array.from({ length: 2 + choices.below(3) }, (_, i) => {
    const [f, request, response] = workload(choices, i + 1);
    const type = choices.below(8) === 0 ? choices.pick(['fail', 'info']) : 'ok';
    return [
      { process: i, type: 'invoke', f, value: request, time: 10 * i + 1 },
      { process: i, type, f, value: response, time: 10 * i + choices.pick([2, 2, 2, 2, 2, 15, 15, 0]) },
    ];
  });
  // The clients' logs may have been concatenated in any order.
  const events = (choices.below(2) === 0 ? operations.toReversed() : operations).flat();
  const toEdn = (value: unknown): string =>
    JSON.stringify(value)
      .replaceAll('null', 'nil')
      .replace(/"(\w+)":/g, ':$1 ');
  const edn = events.map(
    ({ process, type, f, value, time }) =>
      `{:process ${process}, :type :${type}, :f :${f}, :value ${toEdn(value)}, :time ${time}}\n`,
  );
  const log = events.map(
    ({ process, type, f, value }) => `INFO  jepsen.util - ${process}\t:${type}\t:${f}\t${toEdn(value)}\n`,
  );
  return save(choices, choices.pick([...JSON_LAYOUTS.map((layout) => layout(events)), edn.join(''), log.join('')]));
}

export function generateLog(seed: number): GeneratedFile {
  const choices = new Choices(seed);
  const events = recordEvents(choices);
  const toShiViz = (run: readonly LoggedEvent[]): string => run.map((event) => formatShiViz(event)).join('');
  const runs = Array.from(
    { length: choices.pick([2, 10]) },
    (_, i) => shiVizDelimiter(`run ${i}`) + toShiViz(recordEvents(choices)),
  );
  const layouts = [
    ...JSON_LAYOUTS.map((layout) => layout(events)),
    shiVizHeader() + toShiViz(events),
    shiVizHeader() + runs.join(''),
    toShiViz(events),
    events.map((event) => formatShiViz(event, 'default')).join(''),
  ];
  return save(choices, choices.pick(layouts));
}

function recordEvents(choices: Choices): LoggedEvent[] {
  const events: LoggedEvent[] = [];
  const recorders = ['a', 'b', 'shop:1'].map(
    (process) => new EventRecorder({ process, sink: (event) => void events.push(event) }),
  );
  for (let count = 3 + choices.below(6); count > 0; count--) {
    const text = choices.pick(['saves', '<html> is sent', 'will invoke it', '{"order":17}', '0 :invoke :read nil']);
    const details = choices.pick([{}, { key: 'x' }, { key: 'x', data: { type: 'invoke' } }, { key: 'a cart' }]);
    const recorder = choices.pick(recorders);
    if (choices.below(3) === 0) choices.pick(recorders).receive(recorder.send(text).clock, text, details);
    else recorder.local(text, details);
  }
  // Without one of its events, a log usually has a wrong clock.
  return choices.below(8) === 0 ? events.slice(1) : events;
}

const EDITS: readonly ((text: string) => string)[] = [
  (text) => `\ufeff${text.replaceAll('\n', '\r\n')}`,
  (text) => text.replaceAll('\n', '\r'),
  (text) => text.replaceAll('\n', ' \n'),
  (text) => `\n\n${text}\n\n`,
  (text) => `Run of Tuesday\n${text}`,
  (text) => `config {"nodes":5}\n${text}`,
  (text) => `<html>\n${text}`,
  (text) => `${'The server starts.\n'.repeat(6_000)}${text}`,
  (text) => `${text}\nDone.\n`,
  (text) => text.slice(0, -9),
  (text) => text + text,
];

function save(choices: Choices, original: string): GeneratedFile {
  const text = choices.below(2) === 0 ? original : choices.pick(EDITS)(original);
  const bytes = Buffer.from(text, choices.below(30) === 0 ? 'utf16le' : 'utf8');
  if (choices.below(8) > 0) return { name: 'file.txt', bytes };
  return { name: 'file.gz', bytes: gzipSync(bytes).subarray(0, choices.below(5) === 0 ? -9 : undefined) };
}
