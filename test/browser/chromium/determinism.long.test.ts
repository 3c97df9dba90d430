import { firstDivergence, type SeekableRun, type Step } from '@polder/core/simulation';
import { EVENTS_PER_HASH, findDivergentRange } from '@polder/core/simulation/internal';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { chromiumPath, launch, openPage } from './chromium.ts';
import { type RunSummary, run, type ScenarioName, stepsOf } from './runs.ts';

/** The global that page.ts defines in the browser. */
declare const polder: { readonly run: typeof run; readonly stepsOf: typeof stepsOf };

const ENTRY = new URL('./page.ts', import.meta.url);

const chromiumExecutable = chromiumPath();
if (chromiumExecutable === null) console.warn('skipped: chromium is not installed (apt-get install chromium)');

/**
 * Wraps `steps` in the `SeekableRun` interface that `firstDivergence` needs. `steps` covers the events after
 * `startEvent`.
 */
function toSeekableRun(startEvent: number, steps: readonly (readonly Step[])[]): SeekableRun {
  const stepsAt = (event: number): readonly Step[] => steps[event - startEvent - 1] ?? [];
  const hashes = [0];
  for (const each of steps) hashes.push(each.at(-1)?.fingerprint ?? (hashes.at(-1) as number));
  return {
    hashAt: (event) => hashes[Math.max(0, Math.min(event - startEvent, steps.length))] as number,
    stepsAt,
    reaches: (event) => event <= startEvent || stepsAt(event).at(-1)?.events === event,
  };
}

/** Describes the first event at which the run in Chromium diverges from the run in Node. */
async function describeDivergence(
  page: Page,
  name: ScenarioName,
  seed: number,
  nodeRun: RunSummary,
  browserRun: RunSummary,
): Promise<string> {
  const finalRange = {
    after: EVENTS_PER_HASH * nodeRun.hashes.length,
    upTo: Math.max(nodeRun.events, browserRun.events) + 1,
  };
  const { after, upTo } = findDivergentRange(nodeRun.hashes, browserRun.hashes, EVENTS_PER_HASH) ?? finalRange;
  const query = { name, seed, after, upTo };
  const browserSteps = await page.evaluate(
    (args) => polder.stepsOf(args.name, args.seed, args.after, args.upTo),
    query,
  );
  const divergence = firstDivergence(
    toSeekableRun(after, stepsOf(name, seed, after, upTo)),
    toSeekableRun(after, browserSteps),
  );
  return `${name}, seed ${seed}, Node (one) and Chromium (other): ${divergence?.sentence ?? 'the runs agree when repeated'}`;
}

describe.skipIf(chromiumExecutable === null)('Chromium', () => {
  let browser: Browser;
  let page: Page;

  beforeAll(async () => {
    browser = await launch(chromiumExecutable as string);
    page = await openPage(browser, ENTRY);
  });

  afterAll(() => browser?.close());

  async function expectIdenticalRuns(name: ScenarioName, seed: number): Promise<RunSummary> {
    const nodeRun = run(name, seed);
    const browserRun = await page.evaluate((args) => polder.run(args.name, args.seed), { name, seed });
    if (browserRun.hash !== nodeRun.hash) expect.fail(await describeDivergence(page, name, seed, nodeRun, browserRun));
    expect(browserRun).toEqual(nodeRun);
    return browserRun;
  }

  it.each([1, 2])('D3: produces a Raft run that is bit-identical to Node’s (seed %i)', async (seed) => {
    const { events, hashes } = await expectIdenticalRuns('raft', seed);
    expect(hashes).toHaveLength(Math.floor(events / EVENTS_PER_HASH));
    expect(hashes.length).toBeGreaterThan(0);
  });

  it.each([1, 2, 3])('produces the same run of a custom protocol as Node (seed %i)', async (seed) => {
    const { operations } = await expectIdenticalRuns('two-phase commit', seed);
    expect(operations.ok).toBeGreaterThan(3);
  });

  it('reports the first divergent event if the engine rounds differently', async () => {
    const patchedPage = await openPage(browser, ENTRY, patchMathFloor);
    const browserRun = await patchedPage.evaluate(() => polder.run('raft', 1));
    const message = await describeDivergence(patchedPage, 'raft', 1, run('raft', 1), browserRun);
    expect(message).toMatch(/^raft, seed 1, .*: at event [0-9]+ they differ in .*\n {2}one: .* member [1-5]: /);
  });
});

/** Patches `Math.floor` to imitate a JavaScript engine with slightly lower precision. */
function patchMathFloor(): void {
  const { floor } = Math;
  Math.floor = (x) => floor(x > 300 && x % 1 > 0.999 ? x + 0.001 : x);
}
