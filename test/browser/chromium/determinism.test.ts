import { findDivergentRange, firstDivergence, HASH_EVERY, type SeekableRun, type Step } from '@polder/core/simulation';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { chromiumPath, launch, openPage } from './chromium.ts';
import { type Run, run, type ScenarioName, stepsOf } from './runs.ts';

/** The global that page.ts defines in the browser. */
declare const polder: { readonly run: typeof run; readonly stepsOf: typeof stepsOf };

const ENTRY = new URL('./page.ts', import.meta.url);

const path = chromiumPath();
if (path === null) console.warn('skipped: chromium is not installed (apt-get install chromium)');

/** Converts `steps`, which cover the events after `startEvent`, to the form that `firstDivergence` compares. */
function toStrand(after: number, steps: readonly (readonly Step[])[]): SeekableRun {
  const stepsAt = (event: number): readonly Step[] => steps[event - after - 1] ?? [];
  const hashes = [0];
  for (const each of steps) hashes.push(each.at(-1)?.fingerprint ?? (hashes.at(-1) as number));
  return {
    hashAt: (event) => hashes[Math.max(0, Math.min(event - after, steps.length))] as number,
    stepsAt,
    reaches: (event) => event <= after || stepsAt(event).at(-1)?.events === event,
  };
}

/** Describes the first event at which the run in Chromium diverges from the run in Node. */
async function describeDivergence(
  page: Page,
  name: ScenarioName,
  seed: number,
  inNode: Run,
  inBrowser: Run,
): Promise<string> {
  const finalRange = { after: HASH_EVERY * inNode.hashes.length, upTo: Math.max(inNode.events, inBrowser.events) + 1 };
  const { after, upTo } = findDivergentRange(inNode.hashes, inBrowser.hashes, HASH_EVERY) ?? finalRange;
  const query = { name, seed, after, upTo };
  const browserSteps = await page.evaluate(
    (args) => polder.stepsOf(args.name, args.seed, args.after, args.upTo),
    query,
  );
  const divergence = firstDivergence(toStrand(after, stepsOf(name, seed, after, upTo)), toStrand(after, browserSteps));
  return `${name}, seed ${seed}, Node (one) and Chromium (other): ${divergence?.sentence ?? 'the runs agree when repeated'}`;
}

describe.skipIf(path === null)('Chromium', () => {
  let browser: Browser;
  let page: Page;

  beforeAll(async () => {
    browser = await launch(path as string);
    page = await openPage(browser, ENTRY);
  });

  afterAll(() => browser?.close());

  async function compare(name: ScenarioName, seed: number): Promise<Run> {
    const inNode = run(name, seed);
    const inBrowser = await page.evaluate((args) => polder.run(args.name, args.seed), { name, seed });
    if (inBrowser.hash !== inNode.hash) expect.fail(await describeDivergence(page, name, seed, inNode, inBrowser));
    expect(inBrowser).toEqual(inNode);
    return inBrowser;
  }

  it.each([1, 2])('D3: produces a Raft run that is bit-identical to Node’s (seed %i)', async (seed) => {
    const { events, hashes } = await compare('raft', seed);
    expect(hashes).toHaveLength(Math.floor(events / HASH_EVERY));
    expect(hashes.length).toBeGreaterThan(0);
  });

  it.each([1, 2, 3])('produces the same run of a custom protocol as Node (seed %i)', async (seed) => {
    const { operations } = await compare('two-phase commit', seed);
    expect(operations.ok).toBeGreaterThan(3);
  });

  it('reports the first divergent event if the engine rounds differently', async () => {
    const patchedPage = await openPage(browser, ENTRY, roundDifferently);
    const inBrowser = await patchedPage.evaluate(() => polder.run('raft', 1));
    const sentence = await describeDivergence(patchedPage, 'raft', 1, run('raft', 1), inBrowser);
    expect(sentence).toMatch(/^raft, seed 1, .*: at event [0-9]+ they differ in .*\n {2}one: .* member [1-5]: /);
  });
});

/** Patches `Math.floor` to imitate a JavaScript engine with slightly lower precision. */
function roundDifferently(): void {
  const { floor } = Math;
  Math.floor = (x) => floor(x > 300 && x % 1 > 0.999 ? x + 0.001 : x);
}
