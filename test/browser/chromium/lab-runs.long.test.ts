/** Tests opening traces, histories and logs in the lab, with the mouse and with the keyboard. */
import { readFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { getSearchScenario, SEARCHES, type SearchName } from '@polder/core/protocols/internal';
import { formatTrace, type Trace } from '@polder/core/simulation';
import type { BrowserContextOptions, Page } from 'playwright-core';
import { describe, expect, test } from 'vitest';
import { expectAccessible, expectAccessibleInAllLayouts, LAYOUTS, lacksChromium, serveLab } from './lab-page.ts';

const read = (file: string): string => readFileSync(new URL(`../../../${file}`, import.meta.url), 'utf8');
const TRACE = read('test/traces/no-room-for-a-peers-snapshot.trace.json');
const LOG = read('packages/lab/src/views/runs/examples/orders.shiviz');
const HISTORY = `{:process 0, :type :invoke, :f :write, :value 3}
{:process 0, :type :ok, :f :write, :value 3}
{:process 1, :type :invoke, :f :read, :value nil}
{:process 1, :type :ok, :f :read, :value nil}
`;
const HISTORY_WITH_REVERSED_TIMES = [
  { process: 1, type: 'invoke', f: 'read', value: null, time: 7 },
  { process: 1, type: 'ok', f: 'read', value: null, time: 8 },
  { process: 0, type: 'invoke', f: 'write', value: 1, time: 1 },
  { process: 0, type: 'ok', f: 'write', value: 1, time: 2 },
];
const RACING_EVENTS = [
  { process: 'ann', clock: { ann: 1 }, kind: 'local', key: 'cart', text: 'adds', data: { item: '<b>milk' } },
  { process: 'ben', clock: { ben: 1 }, kind: 'local', key: 'cart', text: 'empties' },
];
const RACING_LOG = 'ann {"ann":1} local cart\nadds\nben {"ben":1} local cart\nempties\n';

const toJsonLines = (values: readonly object[]): string => values.map((value) => JSON.stringify(value)).join('\n');

describe.skipIf(lacksChromium)('files in the lab', () => {
  const lab = serveLab();

  /** Opens the Runs view and waits for its built-in example. */
  async function openRunsView(options: BrowserContextOptions = {}): Promise<Page> {
    const page = await lab.open('#runs', options);
    await waitForTitle(page, /^Client 3 read x\s=\s1, but x\s=\s2 was already written/);
    return page;
  }

  const waitForTitle = (page: Page, text: RegExp) => page.locator('.about-file h1').filter({ hasText: text }).waitFor();
  const waitForSelectedEvent = (page: Page, text: RegExp) =>
    page.locator('.event-text').filter({ hasText: text }).waitFor();

  const dropFile = (page: Page, name: string, text: string) => dropFiles(page, { [name]: text });

  async function dropFiles(page: Page, texts: Readonly<Record<string, string>>): Promise<void> {
    const additions = Object.entries(texts).map(
      ([name, text]) => `data.items.add(new File([${JSON.stringify(text)}], ${JSON.stringify(name)}));`,
    );
    const dataTransferScript = `(() => { const data = new DataTransfer(); ${additions.join('')} return data; })()`;
    const dataTransfer = await page.evaluateHandle(dataTransferScript);
    await page.dispatchEvent('main', 'drop', { dataTransfer });
  }

  test('reads logs that are dropped together as one, and refuses other files in company', async () => {
    const page = await openRunsView();
    const [ann = '', ben = ''] = RACING_EVENTS.map((event) => JSON.stringify(event));
    await dropFiles(page, { 'ann.jsonl': ann, 'ben.jsonl': ben });
    await page.getByText('1 race (concurrent events with one key)').waitFor();
    await page.getByText('ann.jsonl and 1 other log').waitFor();
    await dropFiles(page, { 'ann.jsonl': ann, 'ben.jsonl': `${ben}\n${ben.slice(0, 30)}` });
    await page.getByRole('alert').filter({ hasText: 'ben.jsonl cannot be read as a log' }).waitFor();
    await dropFiles(page, { 'a.edn': HISTORY.split('\n').slice(0, 2).join('\n'), 'b.edn': HISTORY });
    await page.getByRole('alert').filter({ hasText: 'Open one file at a time.' }).waitFor();
    await page.close();
  });

  test('reads each of several logs by itself, and asks for them again after a reload', async () => {
    const page = await openRunsView();
    const logs = {
      'ann.log': 'ann {"ann":1} local cart\nadds\n',
      'ben.jsonl': JSON.stringify(RACING_EVENTS[1]),
      'cy.log': 'cy {"cy":1}\nstarts\ncy {"cy":2}\nworks\n',
    };
    await dropFiles(page, { ...logs, 'cy.log': `${logs['cy.log']}cy {"cy":2}\nends\n` });
    await page.getByRole('alert').filter({ hasText: 'Line 5 of cy.log has a wrong clock' }).waitFor();
    await dropFiles(page, { 'a0.log': '', ...logs });
    await waitForTitle(page, /^4 events of 3 processes/);
    await page.getByText('1 race (concurrent events with one key)').waitFor();
    await page.getByRole('searchbox').fill('works');
    await page.keyboard.press('Enter');
    await waitForSelectedEvent(page, /works \(line 3 of cy.log\)/);
    // The search wraps, because "works" is the last event.
    await page.getByRole('searchbox').fill('adds');
    await page.keyboard.press('Enter');
    await waitForSelectedEvent(page, /adds/);
    await page.reload();
    await page.getByRole('alert').filter({ hasText: 'The file is no longer open' }).waitFor();
    await page.close();
  });

  test('opens a trace of each scenario of polder hunt, and of no namesake', async () => {
    const page = await openRunsView();
    const record = (name: SearchName): Trace => {
      const trace = getSearchScenario(name).record(1).trace as Trace;
      return {
        ...trace,
        troubleUs: 100_000,
        script: trace.script.filter(({ atUs }) => atUs < 100_000),
        frames: [],
        hashes: [],
      };
    };
    for (const name of Object.keys(SEARCHES) as SearchName[]) {
      await dropFile(page, `${name}.trace.json`, formatTrace(record(name)));
      await page.getByText(`${name}.trace.json`, { exact: true }).or(page.locator('.problem')).waitFor();
      expect(await page.getByRole('alert').textContent(), name).toBe('');
    }
    await dropFile(page, 'own.trace.json', formatTrace({ ...record('raft'), ownScenario: true }));
    await page.getByRole('alert').filter({ hasText: '--scenario FILE' }).waitFor();
    await page.close();
  });

  test('files can be opened and explored with the mouse', async () => {
    const page = await openRunsView();
    await page.getByText('C answered from its own copy').waitFor();
    await page.getByRole('button', { name: 'write x = 2' }).click();
    await waitForSelectedEvent(page, /^Client 2: write x = 2/);
    await dropFile(page, 'old.trace.json', TRACE);
    await waitForTitle(page, /^This run no longer violates "No stop"/);
    await dropFile(page, 'history.edn', HISTORY);
    await waitForTitle(page, /^Process 1 read nothing, but 3 was already written/);
    await waitForSelectedEvent(page, /^Process 1: read → nothing/);
    await dropFile(page, 'shop.log', LOG);
    await waitForTitle(page, /^16 events of 4 processes/);
    await page.getByRole('button', { name: 'Next event' }).click();
    await waitForSelectedEvent(page, /^shop, event 1: order 17 arrives/);
    await dropFile(page, '<b>notes</b>.txt', 'Dear diary');
    await page.getByRole('alert').filter({ hasText: 'none of the known formats' }).waitFor();
    await page.close();
  });

  test('a history whose verdict depends on the order of its times is undecided', async () => {
    const page = await openRunsView();
    await dropFile(page, 'joined.jsonl', toJsonLines(HISTORY_WITH_REVERSED_TIMES));
    await waitForTitle(page, /^The checker cannot decide/);
    await page.getByText('The times run backwards in line 3, and the verdict depends on it').waitFor();
    await page.close();
  });

  test.each([
    ['a JSON array', JSON.stringify(RACING_EVENTS)],
    ['JSON Lines', toJsonLines(RACING_EVENTS)],
  ])('recorded events open as %s, and show their key and data', async (_, text) => {
    const page = await openRunsView();
    await dropFile(page, 'events.json', text);
    await waitForTitle(page, /^2 events of 2 processes/);
    await page.getByRole('button', { name: 'Next event' }).click();
    await waitForSelectedEvent(page, /^ann, event 1: adds \(key "cart", data {"item":"<b>milk"}, line 1\)/);
    await page.close();
  });

  test('a race in a ShiViz log is named, and leads to its event in its own run', async () => {
    const page = await openRunsView();
    await dropFile(page, 'cart.log', RACING_LOG);
    await page.getByText('1 race (concurrent events with one key) on 1 of 1 key.').waitFor();
    await expectAccessibleInAllLayouts(page);
    await dropFile(page, 'runs.log', `=== calm ===\ncy {"cy":1} local -\nwaits\n=== busy ===\n${RACING_LOG}`);
    await page.getByRole('button', { name: '"cart": ann:1 and ben:1 busy' }).click();
    await waitForSelectedEvent(page, /^ann, event 1: adds/);
    await page.getByRole('button', { name: 'calm' }).click();
    await page.getByRole('button', { name: 'calm', pressed: true }).waitFor();
    await page.close();
  });

  test.each([
    ['its reader', 'Dear diary'],
    ['the checker', HISTORY.replaceAll(':write', ':fly')],
  ])('a file that %s refuses leaves only the error on the page', async (_, text) => {
    const page = await openRunsView();
    await dropFile(page, 'valid.edn', HISTORY.replace(':ok, :f :read, :value nil', ':ok, :f :read, :value 3'));
    await waitForTitle(page, /^One order explains/);
    await dropFile(page, 'refused.txt', text);
    await page.locator('.problem').waitFor();
    expect(await page.locator('.verdict, .file-name, .diagram, .chosen').count()).toBe(0);
    await expectAccessible(page);
    await dropFile(page, 'shop.log', LOG);
    await waitForTitle(page, /^16 events/);
    await page.locator('.diagram canvas').waitFor();
    await page.close();
  });

  test('a compressed history is unpacked', async () => {
    const page = await openRunsView();
    const file = { name: 'history.edn.gz', mimeType: 'application/gzip', buffer: gzipSync(HISTORY) };
    await page.getByLabel('File to open').setInputFiles(file);
    await waitForTitle(page, /^Process 1 read nothing/);
    await page.close();
  });

  test('a page saved by the lab can be reopened and replayed in the cluster view', async () => {
    const page = await openRunsView();
    await page.keyboard.press('e');
    const downloadStarted = page.waitForEvent('download');
    await page.getByRole('button', { name: 'The run, as a page' }).click();
    const savedHtml = readFileSync(await (await downloadStarted).path(), 'utf8');
    await dropFile(page, 'shop.log', LOG);
    await waitForTitle(page, /^16 events/);
    await dropFile(page, 'run.html', savedHtml);
    await waitForTitle(page, /^Client 3 read x\s=\s1/);
    await page.getByRole('button', { name: 'Watch it on the cluster' }).click();
    await page.getByRole('button', { name: /^Replica C, lead/ }).waitFor();
    await page.close();
  });

  test('a file can be dropped on any view', async () => {
    const page = await lab.browser.newPage();
    page.setDefaultTimeout(120_000);
    await page.goto(lab.url);
    await page.getByRole('button', { name: /^Replica A/ }).waitFor();
    await dropFile(page, 'history.edn', HISTORY);
    await waitForTitle(page, /^Process 1 read nothing, but 3 was already written/);
    await page.close();
  });

  test('a file can be explored with the keyboard', async () => {
    const page = await openRunsView();
    await waitForSelectedEvent(page, /^Client 3: read x → 1/);
    await page.keyboard.press('ArrowLeft');
    await waitForSelectedEvent(page, /^C .*answers client 3: 1/);
    await page.keyboard.press('/');
    await page.keyboard.type('becomes the leader');
    await page.keyboard.press('Shift+Enter');
    await waitForSelectedEvent(page, /^B receives voteReply/);
    await page.keyboard.press('Shift+Enter');
    await waitForSelectedEvent(page, /^C receives voteReply/);
    await page.close();
  });

  test.each(LAYOUTS)('the view is accessible: $colorScheme, $viewport.width pixels wide', async (options) => {
    const page = await openRunsView(options);
    await expectAccessible(page);
    const overflowsHorizontally = await page.evaluate('document.documentElement.scrollWidth > innerWidth');
    expect(overflowsHorizontally).toBe(false);
    await page.close();
  });
});
