import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { VirtualClock } from '../../../test/virtual-clock.ts';
import { VirtualServer } from '../../../test/virtual-server.ts';
import { withRecipes } from '../../connect/with-recipes.ts';
import type { Store } from '../../store/types.ts';
import { embeddedStore } from '../../transport/in-process/in-process.ts';

const MINUTE = 60_000;

let clock: VirtualClock;
let server: VirtualServer;
let warnings: unknown[];

beforeEach(() => {
  clock = new VirtualClock();
  server = new VirtualServer(clock);
  warnings = [];
  vi.spyOn(process, 'emitWarning').mockImplementation((warning) => void warnings.push(warning));
});
afterEach(() => {
  clock.stop();
  vi.restoreAllMocks();
});

function connect(): Store {
  const member = server.connect();
  return withRecipes(embeddedStore(member, { clock: member.clock }), member.clock);
}

function throwError(): never {
  throw new Error('broken');
}

type Work = (context: { readonly signal: AbortSignal }) => Promise<void>;

const startSchedule = (store: Store, work: Work, signal: AbortSignal) =>
  store.schedule('a', work, { every: '1d', signal });
const startWorker = (store: Store, work: Work, signal: AbortSignal) => store.queue('a').work(work, { signal });

test.each([
  ['a job', 'close', startWorker],
  ['a scheduled run', 'close', startSchedule],
  ['a scheduled run', 'an abort', startSchedule],
])('%s interrupted by %s is rerun only if its handler read context.signal', async (_, cause, start) => {
  for (const accessesSignal of [true, false]) {
    server = new VirtualServer(clock);
    const [firstStore, secondStore, stop] = [connect(), connect(), new AbortController()];
    await firstStore.queue('a').add(1);
    let runs = 0;
    const work: Work = async (context) => {
      runs++;
      await clock.sleep(1_000, accessesSignal ? context.signal : undefined);
    };
    const completion = start(firstStore, work, stop.signal).catch(() => undefined);
    await clock.sleep(500);
    await (cause === 'close' ? firstStore.close() : stop.abort());
    await completion;
    void start(secondStore, work, new AbortController().signal).catch(() => undefined);
    await clock.sleep(MINUTE);
    expect(runs).toBe(accessesSignal ? 2 : 1);
  }
});

test.each([
  ['retry', 'throws', throwError],
  ['retry', 'returns an invalid duration', () => Number.NaN],
  ['retry', 'rejects', async () => throwError()],
  ['onEnd', 'throws', throwError],
  ['onEnd', 'rejects', async () => throwError()],
])('a worker warns and continues if its `%s` callback %s', async (option, _, callback) => {
  const queue = connect().queue<string>('a');
  await queue.addAll([{ value: 'bad' }, { value: 'good' }]);
  const started: string[] = [];
  void queue.work(({ value }) => started.push(value) && value === 'bad' && throwError(), {
    attempts: 3,
    [option]: callback,
  });
  await clock.sleep(MINUTE);
  expect(started).toEqual(['bad', 'good', 'bad', 'bad']);
  expect(await queue.failed()).toMatchObject([{ value: 'bad', attempts: 3 }]);
  expect(warnings).toContainEqual(expect.stringContaining(`option ${option} of work`));
});

test('a schedule warns and continues if its `onError` callback throws', async () => {
  let runs = 0;
  void connect().schedule('a', () => ++runs === 1 && throwError(), { every: '1d', onError: throwError });
  await clock.sleep(MINUTE);
  expect([runs, warnings]).toEqual([2, [expect.stringContaining('option onError of schedule')]]);
});
