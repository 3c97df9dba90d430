/**
 * Runs watch scenarios against an empty etcd-compatible server, and returns a transcript of the responses in each
 * scenario, for comparison with a real etcd.
 */
import { createWatchClient, type WatchClient, type WatchStream } from './watch-client.ts';

const bytes = (text: string): Buffer => Buffer.from(text);
const UNBOUNDED_END = bytes('\0');
const LARGE_VALUE = 'x'.repeat(700_000);

/**
 * One step of a scenario. If the step returns an array of responses, those are recorded; if not, the runner reads and
 * records one response.
 */
type Step = (stream: WatchStream, store: KvWriter) => unknown;

class KvWriter {
  readonly #kv: WatchClient['kv'];

  constructor(kv: WatchClient['kv']) {
    this.#kv = kv;
  }

  put(key: string, value: string): Promise<unknown> {
    return this.#kv.put({ key: bytes(key), value: bytes(value) });
  }

  putAll(keys: readonly string[], value: string): Promise<unknown> {
    return this.#kv.txn({
      success: keys.map((key) => ({ request_put: { key: bytes(key), value: bytes(value) } })),
    });
  }

  delete(key: string, end = ''): Promise<unknown> {
    return this.#kv.deleteRange({ key: bytes(key), range_end: bytes(end) });
  }

  compact(revision: number): Promise<unknown> {
    return this.#kv.compact({ revision, physical: true });
  }
}

const createWatch =
  (key: string, overrides: object = {}): Step =>
  (stream) =>
    stream.create({ key: bytes(key), ...overrides });
const put =
  (key: string, value: string): Step =>
  (_, store) =>
    store.put(key, value);
const remove =
  (key: string, end?: string): Step =>
  (_, store) =>
    store.delete(key, end);
/** Sends nothing, so the runner only reads one more response. */
const awaitResponse: Step = () => {};

const WATCH_ID_STEPS: readonly Step[] = [
  createWatch('a'),
  createWatch('a', { watch_id: 1 }),
  createWatch('a'),
  createWatch('a', { watch_id: 1 }),
  createWatch('a', { watch_id: -7 }),
  (stream) => stream.cancel(1),
  (stream) => {
    // The server does not respond to the first two requests.
    stream.cancel(99);
    stream.sendEmptyRequest();
    stream.requestProgress();
  },
  createWatch('a', { watch_id: 1 }),
];

const SCENARIOS: Readonly<Record<string, readonly Step[]>> = {
  'a negative start revision': [createWatch('a', { start_revision: -5 }), awaitResponse],
  'changes of one key': [createWatch('a'), put('a', '1'), put('a', '2'), remove('a')],
  'previous values': [createWatch('a', { prev_kv: true }), put('a', '3'), put('a', '4'), remove('a')],
  ids: WATCH_ID_STEPS,
  'a half-closed stream': [
    createWatch('a'),
    (stream, store) => {
      stream.end();
      return store.put('a', '5');
    },
  ],
  'one revision': [
    createWatch('b', { range_end: bytes('d') }),
    (_, store) => store.putAll(['c', 'a', 'd', 'b'], '1'),
    remove('a', 'z'),
  ],
  'a past start revision': [
    createWatch('a', { range_end: UNBOUNDED_END, start_revision: 2, prev_kv: true }),
    // The server may split the events over any number of responses.
    (stream) => stream.readEvents(15),
  ],
  'a future start revision': [
    createWatch('a', { start_revision: 13 }),
    async (_, store) => {
      for (const value of ['11', '12', '13']) await store.put('a', value);
    },
  ],
  filters: [
    createWatch('f', { filters: ['NOPUT'] }),
    createWatch('f', { filters: ['NODELETE'] }),
    put('f', '1'),
    remove('f'),
  ],
  'empty key, unbounded range, empty range': [
    createWatch(''),
    createWatch('', { range_end: UNBOUNDED_END }),
    put('g', '1'),
    createWatch('b', { range_end: bytes('a') }),
    createWatch('b', { range_end: bytes('b') }),
  ],
  compacted: [
    async (stream, store) => {
      await store.put('h', '1');
      await store.put('i', '1');
      await store.delete('h');
      await store.compact(18);
      stream.create({ key: bytes('h'), start_revision: 3 });
    },
    awaitResponse,
    createWatch('h', { start_revision: 18, range_end: UNBOUNDED_END, prev_kv: true }),
    awaitResponse,
    createWatch('h', { start_revision: -1 }),
    awaitResponse,
  ],
  fragments: [
    async (stream, store) => {
      await store.putAll(['x', 'y'], LARGE_VALUE);
      stream.create({ key: bytes('x'), range_end: UNBOUNDED_END, prev_kv: true, fragment: true });
    },
    (_, store) => store.putAll(['x', 'y'], LARGE_VALUE),
    awaitResponse,
  ],
};

export async function recordWatchTranscripts(address: string): Promise<Record<string, readonly string[]>> {
  const client = createWatchClient(address);
  const store = new KvWriter(client.kv);
  const transcripts: Record<string, readonly string[]> = {};
  for (const [name, steps] of Object.entries(SCENARIOS)) {
    const stream = client.open();
    const responses: string[] = [];
    for (const step of steps) {
      const lines = await step(stream, store);
      responses.push(...(Array.isArray(lines) ? (lines as string[]) : [await stream.nextLine()]));
    }
    stream.abort();
    transcripts[name] = responses;
  }
  client.close();
  return transcripts;
}
