import { readFileSync } from 'node:fs';
import { formatHistory, type HistoryEvent } from '@polder/core/checkers';
import { type Chart, ChartBuilder } from '@polder/core/clocks/internal';
import { describe, expect, test, vi } from 'vitest';
import { createTestRun } from '../../../test/engine/session.ts';
import { type ReportContent, renderReport } from '../../report/content.ts';
import { DEFAULT_SETUP } from '../../run/setup.ts';
import { assignClientLanes } from './file-charts.ts';
import { causalCone, FileViewer, type ReaderWorker } from './files.ts';
import { layOut, markAt } from './layout.ts';
import { open } from './open.ts';
import { createReplayRequest } from './open-files.ts';
import type { Finding, OpenedFile, OpenRequest } from './opened-file.ts';
import { replay } from './replay.ts';

/** The bug that is injected in the example trace. */
const BUG = 'r9-leader-reads-unconfirmed';

const readExample = (file: string): string => readFileSync(new URL(`./examples/${file}`, import.meta.url), 'utf8');

/** Opens a file, and returns the view's final state. `finding.result` is `broken` for a violation, `kept` for none. */
async function openContent(content: string | Uint8Array, bug: string | null = null): Promise<OpenedFile> {
  let openedFile: OpenedFile | null = null;
  const source = typeof content === 'string' ? new TextEncoder().encode(content) : content;
  await open({ name: 'file', source, bug, ownScenario: null }, (message) => {
    if (message.type === 'opened') openedFile = message.opened;
    if (message.type !== 'found' || openedFile === null) return;
    const { finding, view } = message;
    openedFile = {
      ...(openedFile as OpenedFile),
      finding,
      views: [...(view === null ? [] : [view]), ...(openedFile as OpenedFile).views],
    };
  });
  return openedFile as unknown as OpenedFile;
}

const buildHistory = (events: readonly Partial<HistoryEvent>[]): string =>
  formatHistory(
    events.map((event, index) => ({
      index,
      process: 0,
      type: 'ok',
      f: 'read',
      key: 'x',
      value: null,
      time: 0,
      ...event,
    })),
  );

const getChart = (file: OpenedFile, view = 0): Chart => file.views[view]?.chart as Chart;
const fullViewport = (chart: Chart) => ({
  width: 900,
  height: 600,
  scrollTop: 0,
  window: { from: 0, to: chart.length },
});

describe('a saved page', () => {
  const TEMPLATE = readFileSync(new URL('../../../report.html', import.meta.url), 'utf8');
  const renderPage = (openedFile: ReportContent['shown'], link = '', hints: string[] = []): Promise<string> =>
    renderReport(TEMPLATE, { shown: openedFile, hints, link });

  test('restores its run; the run is playable only if the page links to the lab', async () => {
    const { told: replayedRun, finding } = await openContent(readExample('stale-read.trace.json'), BUG);
    if (replayedRun === null) expect.fail('expected the file to be a run');
    const linkedRun = await openContent(
      await renderPage({ told: replayedRun }, 'https://example.org/lab/#cluster?raft=3&seed=9&at=5'),
    );
    expect(linkedRun.finding).toEqual(finding);
    expect(linkedRun.plan?.setup).toMatchObject({ protocol: 'raft', members: 3, seed: 9 });
    const partialRun = await openContent(
      await renderPage({ told: { ...replayedRun, steps: replayedRun.steps.slice(-40) } }, '', ['Replay it.']),
    );
    expect(partialRun).toMatchObject({ plan: null, finding: { title: finding.title, notes: ['Replay it.'] } });
  });

  test('restores a log', async () => {
    const log = await openContent(readExample('orders.shiviz'));
    expect(await openContent(await renderPage({ opened: log }))).toEqual(log);
  });

  test('is rejected if it is truncated or contains no run', async () => {
    const page = await renderPage({ opened: await openContent(readExample('orders.shiviz')) });
    await expect(openContent(page.slice(0, page.indexOf('id="run"') + 200))).rejects.toThrow('is damaged');
    for (const other of [TEMPLATE, '<!DOCTYPE html><p>Hello', '<svg xmlns="http://www.w3.org/2000/svg"/>'])
      await expect(openContent(other)).rejects.toThrow('contains no run');
  });
});

describe('a trace', () => {
  test('names the replica that served a stale read, and the leader change that it missed', async () => {
    const file = await openContent(readExample('stale-read.trace.json'), BUG);
    const { result, title, more: explanation, order } = file.finding;
    expect(result).toBe('broken');
    expect(title.replaceAll('\u00a0', ' ')).toBe('Client 3 read x = 1, but x = 2 was already written.');
    expect(explanation).toBe(
      'C answered from its own copy, without asking the others. It was cut off and did not know that B had taken over.',
    );
    expect(order?.steps.map(({ text, after }) => `${text}: ${after}`)).toEqual([
      'write x = 1: x is 1',
      'write x = 2: x is 2',
      'read x → 1: must give 2',
    ]);
    const ids = new Set(getChart(file).marks.map(({ id }) => id));
    expect(order?.steps.filter(({ id }) => !ids.has(id))).toEqual([]);
  });

  test('a trace that no longer fails is reported as passing', async () => {
    const { result, title } = (await openContent(readExample('stale-read.trace.json'))).finding;
    expect({ result, title }).toEqual({ result: 'kept', title: 'This run no longer violates "Linearizability".' });
  });

  test('an Election Safety violation focuses on the second election, in every chart', async () => {
    let openedFile: OpenedFile | null = null;
    const setup = { protocol: 'raft', members: 5, seed: 6, faultSource: 'hunt', bug: 's1-half-elects' } as const;
    const source = { setup, scenarioPath: null, changes: [], untilUs: null };
    await open({ name: 'seed', source, bug: null, ownScenario: null }, (message) => {
      if (message.type === 'opened') openedFile = message.opened;
    });
    const { finding, views } = openedFile as unknown as OpenedFile;
    expect(finding.more).toBe('This breaks "Election Safety".');
    const [, secondLeader] =
      /^[A-E] and ([A-E]) both lead term \d+\.$/.exec(finding.title) ?? expect.fail(finding.title);
    for (const { chart } of views) {
      expect(chart.marks.find(({ id }) => id === finding.focus)?.text).toMatch(
        new RegExp(`^${secondLeader} .*becomes the leader`),
      );
      for (const { id } of finding.order?.steps ?? []) expect(chart.marks.some((mark) => mark.id === id)).toBe(true);
    }
  });

  test('the user’s changes are replayed exactly as they happened on the page', async () => {
    const { run, settle } = createTestRun();
    run.openNewRun(DEFAULT_SETUP);
    await settle();
    const changes = [
      { type: 'write', member: 2, value: 1 },
      { type: 'stop', member: 2 },
      { type: 'write', member: 3, value: 2 },
    ] as const;
    for (const change of changes) {
      run.applyChange(change);
      await settle();
      run.seek(run.atUs.value + 150_000);
      await settle();
    }
    const { source } = createReplayRequest(run);
    if (source instanceof Uint8Array) expect.fail('expected the current run, not a file');
    const { history, steps } = await replay(source, () => {});
    const recordedHistory = (run.recording?.history ?? []).filter(({ time }) => time <= run.atUs.value);
    expect(recordedHistory.length).toBeGreaterThan(2);
    // The match is partial, because only the recorded events name the member that received each request.
    expect(recordedHistory).toMatchObject(history.slice(0, recordedHistory.length));
    const faults = steps.flatMap(({ atUs, event }) => (event.type === 'fault' ? [{ atUs, fault: event.fault }] : []));
    expect(faults).toEqual(run.recording?.faults);
  });

  test('a trace of an unknown scenario is rejected with advice', async () => {
    const text = readExample('stale-read.trace.json').replace('"raft-steady"', '"constructor"');
    await expect(openContent(text)).rejects.toThrow(
      /scenario "constructor", which the page does not have. .*--scenario/,
    );
  });
});

describe('a history', () => {
  test('shows client names if the history has them', async () => {
    const event = (type: string, value: number | null) => JSON.stringify({ process: 'alice', type, f: 'read', value });
    const write = ['invoke', 'ok'].map((type) => JSON.stringify({ process: 'bob', type, f: 'write', value: 1 }));
    const file = await openContent([...write, event('invoke', null), event('ok', 2)].join('\n'));
    expect(file.finding.title).toMatch(/^Process alice read 2/);
    expect(getChart(file).lanes.map(({ name }) => name)).toEqual(['process bob', 'process alice']);
  });

  test('a non-linearizable history names the offending read, and shows its key first', async () => {
    const file = await openContent(readExample('register.edn'));
    expect(file.finding.title.replaceAll('\u00a0', ' ')).toBe('Process 2 read x = 2, which no order explains.');
    expect(file.views.map(({ name }) => name)).toEqual(['Only x', 'All keys']);
    const offendingMark = getChart(file).marks.find(({ id }) => id === file.finding.focus);
    expect(offendingMark?.text).toBe('Process 2: read x → 2.');
  });

  test.each<[string, readonly Partial<HistoryEvent>[], Finding['result'], RegExp]>([
    ['a linearizable history', [{ type: 'invoke' }, {}], 'kept', /^One order explains/],
    [
      'a history with a value that was never written',
      [{ type: 'invoke' }, { value: 7 }],
      'broken',
      /which nobody had written/,
    ],
    ['a history with only an unknown outcome', [{ type: 'invoke' }, { type: 'info' }], 'unknown', /cannot decide/],
    ['a history without operations', [], 'unknown', /no operations/],
  ])('%s', async (_, events, result, title) => {
    const text = events.length === 0 ? '[]' : buildHistory(events);
    const { finding } = await openContent(text);
    expect(finding.result).toBe(result);
    expect(finding.title.replaceAll('\u00a0', ' ')).toMatch(title);
  });

  test('reports that a stale read in a transaction is serializable, but not strictly', async () => {
    const steps = [
      ['w', 'x', 1],
      ['w', 'x', 2],
      ['r', 'x', 1],
    ];
    const events = steps.flatMap((step) =>
      (['invoke', 'ok'] as const).map((type) => ({ type, f: 'txn', key: '', value: [step] })),
    );
    const { finding } = await openContent(buildHistory(events));
    expect(finding).toMatchObject({ result: 'kept', more: expect.stringContaining('serializability') });
    expect(finding.notes[0]).toContain('not strictly serializable');
  });

  test('reports the dependency cycle between transactions', async () => {
    const txn = (process: number, request: unknown, response: unknown) => [
      { process, f: 'txn', key: '', type: 'invoke', value: request } as const,
      { process, f: 'txn', key: '', value: response } as const,
    ];
    const [a, b] = [
      txn(
        0,
        [
          ['append', 'x', 1],
          ['r', 'y', null],
        ],
        [
          ['append', 'x', 1],
          ['r', 'y', null],
        ],
      ),
      txn(
        1,
        [
          ['append', 'y', 1],
          ['r', 'x', null],
        ],
        [
          ['append', 'y', 1],
          ['r', 'x', null],
        ],
      ),
    ];
    const last = txn(
      2,
      [
        ['r', 'x', null],
        ['r', 'y', null],
      ],
      [
        ['r', 'x', [1]],
        ['r', 'y', [1]],
      ],
    );
    const { finding } = await openContent(
      buildHistory([a[0] as object, b[0] as object, a[1] as object, b[1] as object, ...last]),
    );
    expect(finding.title).toBe('No order explains these 2 transactions.');
    expect(finding.order?.steps).toHaveLength(2);
  });

  test('reports the assumed initial value, even if the read operations are named "get"', async () => {
    const { title, notes } = (
      await openContent(
        buildHistory([
          { type: 'invoke', f: 'get' },
          { f: 'get', value: 7 },
        ]),
      )
    ).finding;
    expect(title.replaceAll('\u00a0', ' ')).toBe('Process 0 read x = 7, which nobody had written.');
    expect(notes).toEqual([
      'This assumes that key "x" held no value at first. For another value, use polder check --first-value.',
    ]);
  });

  test('an unparsable history is rejected with the reason and the line number', async () => {
    await expect(openContent('{:process 0 :type :invoke :value 1}')).rejects.toThrow(/^line 1 has no :f/);
    await expect(openContent('  ')).rejects.toThrow('This file is empty.');
  });
});

describe('a file that is not a run', () => {
  test('is rejected if it is not UTF-8', async () => {
    await expect(openContent(Buffer.from(`\ufeff${readExample('register.edn')}`, 'utf16le'))).rejects.toThrow(
      'save it as UTF-8',
    );
  });

  test.each(['# Notes\n\nDear diary', '{ "name": "shop" }', 'a,b\n1,2\n'])('is rejected: %j', async (text) => {
    await expect(openContent(text)).rejects.toThrow('file is not a run. Open a saved run,');
  });

  test('is rejected without being read if it is too large', async () => {
    const file = new File([readExample('register.edn')], 'huge.edn');
    vi.spyOn(file, 'size', 'get').mockReturnValue(3e9);
    const read = vi.spyOn(file, 'arrayBuffer');
    const viewer = new FileViewer(() => expect.fail('no worker is needed'));
    await viewer.openFiles([file]);
    expect(viewer.errorMessage.value).toMatch(/^huge.edn is too large: it has 3000 MB/);
    expect(read).not.toHaveBeenCalled();
  });
});

describe('a log with vector clocks', () => {
  test('puts each event to the right of its causes', async () => {
    const chart = getChart(await openContent(readExample('orders.shiviz')));
    expect(chart.lanes.map(({ name }) => name)).toEqual(['shop', 'stock', 'payments', 'mail']);
    expect(chart.arrows.length).toBeGreaterThan(5);
    for (const { x, endX } of chart.arrows) expect(endX).toBeGreaterThan(x);
  });

  test.each([
    ['a log with the time before each process', '17 a {"a":1}\nasks\n18 b {"a":1,"b":1}\nhears\n'],
    [
      'a log with a pattern in its first line',
      '\\[(?<host>\\S*)\\] (?<clock>{.*}) (?<event>.*)\n\n[a] {"a":1} asks\n[b] {"a":1,"b":1} hears\n',
    ],
  ])('%s is recognized', async (_, text) => {
    expect((await openContent(text)).finding.title).toBe('2 events of 2 processes.');
  });

  test('reports an invalid clock with its line and the expected clock', async () => {
    const text = readExample('orders.shiviz').replace('"stock":1}', '"stock":3}');
    await expect(openContent(text)).rejects.toThrow(
      /^Line \d+ of file has a wrong clock: stock: .* It says .*, and should say/,
    );
  });
});

test.each(['stale-read.trace.json', 'register.edn', 'orders.shiviz'])(
  '%s gives the same result with a byte-order mark and CRLF',
  async (name) => {
    const text = readExample(name);
    const saved = new Uint8Array(Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`));
    expect((await openContent(saved, BUG)).finding).toEqual((await openContent(text, BUG)).finding);
  },
);

test('when there are many clients, those that do not overlap in time share a lane', () => {
  const fewClients = assignClientLanes([2, 0, 2, 1], 'client');
  expect(fewClients.lanes.map(({ name }) => name)).toEqual(['client 0', 'client 1', 'client 2']);
  const eventClients = Array.from({ length: 20 }, (_, i) => [i, i + 1, i]).flat();
  const { lanes, laneByClient } = assignClientLanes(eventClients, 'process');
  expect(lanes.map(({ name }) => name)).toEqual(['process 0, 2…', 'process 1, 3…']);
  expect(laneByClient.size).toBe(21);
});

test('an event’s causal past and future are transitive across processes', () => {
  const builder = new ChartBuilder();
  for (const name of ['a', 'b', 'c']) builder.lanes.push({ name, type: 'process' });
  const addMark = (lane: number, x: number): number =>
    builder.mark({ id: x, lane, x, text: '', label: '', tone: 'plain' });
  const [a1, b2, b3, c4, a5, c6] = [
    addMark(0, 1),
    addMark(1, 2),
    addMark(1, 3),
    addMark(2, 4),
    addMark(0, 5),
    addMark(2, 6),
  ];
  builder.arrow(a1, b2, '');
  builder.arrow(b3, c4, '');
  const chart = builder.finish(7, null);
  expect(causalCone(chart, c4)).toEqual({ pastEndXs: [1, 3, 4], futureStartXs: [Infinity, Infinity, 4] });
  expect(causalCone(chart, a1)).toEqual({ pastEndXs: [1, -Infinity, -Infinity], futureStartXs: [1, 2, 4] });
  expect(causalCone(chart, a5).futureStartXs).toEqual([5, Infinity, Infinity]);
  expect(causalCone(chart, c6).pastEndXs).toEqual([1, 3, 6]);
});

describe('the diagram', () => {
  const events = Array.from({ length: 10_000 }, (_, i): Partial<HistoryEvent>[] => [
    { process: i % 20, type: 'invoke', f: 'write', value: i },
    { process: i % 20, f: 'write', value: i },
  ]).flat();

  test('draws at most one bar per pixel and lane for a large history', async () => {
    const chart = getChart(await openContent(buildHistory(events)));
    expect(chart.marks).toHaveLength(20_000);
    const zoomedOut = layOut(chart, fullViewport(chart), null);
    expect(zoomedOut.bars.length).toBeLessThan(20 * 900);
    const zoomedIn = layOut(chart, { ...fullViewport(chart), window: { from: 5_000, to: 5_020 } }, null);
    expect(zoomedIn.bars.length).toBeLessThanOrEqual(12);
  });

  test('finds the event marker under a click', async () => {
    const chart = getChart(await openContent(readExample('orders.shiviz')));
    const shapes = layOut(chart, fullViewport(chart), null);
    for (const { markIndex, x, y } of shapes.dots) expect(markAt(shapes, x + 2, y - 3)).toBe(markIndex);
    expect(markAt(shapes, -100, -100)).toBe(-1);
  });
});

describe('the open file', () => {
  /** Returns a `FileViewer` whose worker runs in the test's thread. */
  function createViewer(): FileViewer {
    return new FileViewer(() => {
      const worker: ReaderWorker = {
        onmessage: null,
        onerror: null,
        postMessage: (message) =>
          void open(message, (data) => worker.onmessage?.({ data })).catch(({ message: errorMessage }: Error) =>
            worker.onmessage?.({ data: { type: 'failed', errorMessage } }),
          ),
        terminate: () => undefined,
      };
      return worker;
    });
  }
  const waitUntilRead = (viewer: FileViewer): Promise<void> =>
    vi.waitUntil(() => viewer.progress.value === null).then(() => undefined);
  const exampleRequest = (name: string, bug: string | null = null): OpenRequest => ({
    name,
    source: new TextEncoder().encode(readExample(name)),
    bug,
    ownScenario: null,
  });

  test('initially selects the violation, and keeps it selected after switching charts', async () => {
    const viewer = createViewer();
    viewer.open(exampleRequest('stale-read.trace.json', BUG));
    await waitUntilRead(viewer);
    expect(viewer.currentMark.value?.text).toBe('Client 3: read x → 1.');
    viewer.showView(1);
    expect(viewer.currentMark.value?.text).toBe('Client 3: read x → 1.');
    const { from, to } = viewer.window.value;
    expect(viewer.currentMark.value?.x).toBeGreaterThan(from);
    expect(viewer.currentMark.value?.x).toBeLessThan(to);
  });

  test('steps through the matches of a search', async () => {
    const viewer = createViewer();
    viewer.open(exampleRequest('orders.shiviz'));
    await waitUntilRead(viewer);
    viewer.search.value = 'REFUSED';
    const hits: string[] = [];
    for (let i = 0; i < 3; i++) {
      viewer.selectNext(1);
      hits.push(viewer.currentMark.value?.text.replace(/.*: /, '') ?? '');
    }
    expect(viewer.matches.value).toHaveLength(3);
    expect(hits.every((text) => text.includes('refused'))).toBe(true);
  });

  test('is closed if the next file cannot be read', async () => {
    const viewer = createViewer();
    viewer.open(exampleRequest('orders.shiviz'));
    await waitUntilRead(viewer);
    viewer.open({ name: 'x', source: new Uint8Array(), bug: null, ownScenario: null });
    await waitUntilRead(viewer);
    expect(viewer.errorMessage.value).toBe('This file is empty.');
    expect(viewer.openedFile.value).toBeNull();
  });
});
