/** Measures the user-visible performance of the lab's page in a browser. */
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import type { Page } from 'playwright-core';
import { rolldown } from 'rolldown';
import type { RecordingPart } from '../../packages/lab/src/run/recording.ts';
import { measureHeapBytes } from './heap.ts';
import { ServedLab } from './served-lab.ts';

export interface LabMetric {
  /** The name of the metric. */
  readonly what: string;
  readonly value: number;
  readonly unit: 'ms' | 'kB' | '%';
  /** Upper limit for the value. */
  readonly target: number;
}

export interface LabReport {
  readonly figures: readonly LabMetric[];
  /**
   * Memory of the page and its simulation worker. `longRunBytes` is measured after loading a run of 100,000 events, and
   * `hourBytes` after each simulated hour of use.
   */
  readonly longRunBytes: number;
  readonly hourBytes: readonly number[];
}

/** A virtual duration that produces slightly more than `MIN_EVENTS` events. */
const LONG_RUN_US = 440_000_000;
const MIN_EVENTS = 100_000;
/** One hour of playback covers at most 144 s of virtual time: 12 runs of 12 s each. */
const RUNS_PER_HOUR = 12;
const RUN_US = 12_000_000;
/** The writes and faults that a simulated visitor injects in each run. */
const VISITOR_ACTIONS = [
  '1000000:write1.1',
  '2000000:stop1',
  '3000000:write2.2',
  '4000000:start1',
  '5000000:cut1-3.3-1.2-3.3-2',
  '7000000:cut',
  '8000000:stop2',
  '9000000:start2',
].join('~');

/** Calls a function after the browser has painted the next frame. */
const AFTER_FRAME = `(call) => requestAnimationFrame(() => {
  const { port1, port2 } = new MessageChannel();
  port1.onmessage = call;
  port2.postMessage(null);
})`;
/** Records when the cluster is first painted, in milliseconds since navigation. */
const RECORD_FIRST_PAINT = `new MutationObserver((_, observer) => {
  if (document.querySelector('.replica') === null) return;
  observer.disconnect();
  (${AFTER_FRAME})(() => (globalThis.firstPaintMs = performance.now()));
}).observe(document, { childList: true, subtree: true })`;
/** Counts the events that the engine (the simulation worker) sends to the page. */
const COUNT_EVENTS = `globalThis.events = 0;
const { addEventListener: listen } = Worker.prototype;
Worker.prototype.addEventListener = function (type, listener) {
  if (type === 'message') listen.call(this, type, ({ data }) => (events += data.part?.${'eventTimesUs' satisfies keyof RecordingPart}.length ?? 0));
  listen.call(this, type, listener);
}`;
/** Records the time from each click on the timeline until the next frame is painted. */
const RECORD_SEEKS = `globalThis.seekTimesMs = [];
addEventListener('pointerdown', ({ timeStamp }) => {
  (${AFTER_FRAME})(() => seekTimesMs.push(performance.now() - timeStamp));
}, true)`;

export async function benchLab(progress: (line: string) => void, quick: boolean): Promise<LabReport> {
  const lab = await ServedLab.start();
  try {
    progress('opening the page');
    const { firstPaintMs, bytes } = await measureFirstLoad(lab, quick ? 3 : 20);
    progress('drawing 100 replicas');
    const frames = quick ? 60 : 300;
    const connectedMs = await measureFrames(lab, { members: 100, inFlight: 1_000, frames, isPartitioned: false });
    const partitionedMs = await measureFrames(lab, { members: 100, inFlight: 1_000, frames, isPartitioned: true });
    progress(`running ${MIN_EVENTS.toLocaleString('en')} events`);
    const { seekMs, longRunBytes } = await measureSeeks(lab, quick ? 20 : 100);
    progress('simulating hours of use');
    const hourBytes = await measureMemory(lab, quick ? 2 : 4);
    const growth = ((hourBytes.at(-1) ?? 0) / (hourBytes[0] ?? 1) - 1) * 100;
    const frameLabel = 'time to render 100 replicas, 1,000 messages in flight';
    const figures: LabMetric[] = [
      { what: 'first event drawn after opening the page', value: p95(firstPaintMs), unit: 'ms', target: 1_000 },
      { what: 'page and Raft engine, compressed', value: bytes / 1_000, unit: 'kB', target: 160 },
      { what: frameLabel, value: p95(connectedMs), unit: 'ms', target: 8 },
      { what: 'the same, with the network cut into halves', value: p95(partitionedMs), unit: 'ms', target: 8 },
      { what: `jump to any of ${MIN_EVENTS.toLocaleString('en')} events`, value: p95(seekMs), unit: 'ms', target: 50 },
      { what: 'memory growth after the first hour of use', value: growth, unit: '%', target: 10 },
    ];
    return { figures, longRunBytes, hourBytes };
  } finally {
    await lab.stop();
  }
}

/** Opens the page with an empty cache. */
async function measureFirstLoad(lab: ServedLab, rounds: number): Promise<{ firstPaintMs: number[]; bytes: number }> {
  const firstPaintMs: number[] = [];
  let bytes = 0;
  for (let round = 0; round < rounds; round++) {
    const page = await lab.newPage();
    const bodies: Promise<Buffer>[] = [];
    if (round === 0) page.on('response', (response) => void bodies.push(response.body()));
    await page.addInitScript(RECORD_FIRST_PAINT);
    await lab.open(page);
    firstPaintMs.push(await waitForValue(page, 'globalThis.firstPaintMs'));
    for (const body of await Promise.all(bodies)) bytes += gzipSync(body).length;
    await page.close();
  }
  return { firstPaintMs, bytes };
}

interface FrameOptions {
  readonly members: number;
  /** Number of messages in flight. */
  readonly inFlight: number;
  readonly frames: number;
  /** Whether the network is partitioned into two halves. */
  readonly isPartitioned: boolean;
}

/**
 * Measures frame times. The simulator does not support this many members, so picture.tsx renders them without the
 * engine.
 */
async function measureFrames(lab: ServedLab, options: FrameOptions): Promise<number[]> {
  const page = await lab.newPage();
  await lab.open(page);
  await page.keyboard.press('Space');
  await page.evaluate(await bundle('picture.tsx'));
  const times = await page.evaluate<number[]>(`measureFrameTimes(${JSON.stringify(options)})`);
  await page.close();
  return times;
}

async function bundle(file: string): Promise<string> {
  const resolvePath = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
  const tsconfig = resolvePath('../../packages/lab/tsconfig.json');
  const bundler = await rolldown({ input: resolvePath(file), platform: 'browser', tsconfig });
  try {
    const { output } = await bundler.generate({ format: 'iife' });
    return output[0].code;
  } finally {
    await bundler.close();
  }
}

/** Clicks at scattered positions in the timeline of a long run. */
async function measureSeeks(lab: ServedLab, count: number): Promise<{ seekMs: number[]; longRunBytes: number }> {
  const page = await lab.newPage();
  await page.addInitScript(COUNT_EVENTS);
  await page.addInitScript(RECORD_SEEKS);
  await lab.open(page, `#cluster?raft=5&seed=63&at=${LONG_RUN_US}`);
  const events = await waitForValue(page, 'events');
  if (events < MIN_EVENTS) throw new Error(`The run has only ${events} events. LONG_RUN_US must be larger.`);
  const timeline = await page.locator('.strip svg').boundingBox();
  const endX = Number(await page.locator('.now-knob').getAttribute('cx'));
  if (timeline === null || !(endX > 0)) throw new Error('The page has no timeline.');
  for (let seek = 1; seek <= count; seek++) {
    const fraction = (seek * 0.618) % 1;
    await page.mouse.click(timeline.x + fraction * endX, timeline.y + timeline.height / 2);
    await page.waitForFunction(`seekTimesMs.length === ${seek}`);
  }
  const seekMs = await page.evaluate<number[]>('seekTimesMs');
  const longRunBytes = await measureHeapBytes(page);
  await page.close();
  return { seekMs, longRunBytes };
}

/**
 * Returns the memory use after each simulated hour. In each hour, a visitor opens and plays a series of runs with
 * injected faults.
 */
async function measureMemory(lab: ServedLab, hours: number): Promise<number[]> {
  const page = await lab.newPage();
  await lab.open(page);
  const bytes: number[] = [];
  for (let run = 1; run <= hours * RUNS_PER_HOUR; run++) {
    // Each run ends at a different time, so that the page's clock identifies the run on screen.
    const atUs = RUN_US + run * 1_000;
    await page.evaluate(`location.hash = '#cluster?raft=5&seed=${run}&do=${VISITOR_ACTIONS}&at=${atUs}'`);
    await page
      .locator('.clock')
      .getByText(`${(atUs / 1e6).toFixed(3)} s`)
      .waitFor();
    await page.keyboard.press('Space');
    await page.getByRole('button', { name: 'Pause' }).waitFor();
    if (run % RUNS_PER_HOUR === 0) bytes.push(await measureHeapBytes(page));
  }
  await page.close();
  return bytes;
}

/** Waits until an expression has a value in the page. */
async function waitForValue(page: Page, expression: string): Promise<number> {
  await page.waitForFunction(`${expression} !== undefined`);
  return page.evaluate<number>(expression);
}

/** The 95th percentile. */
function p95(times: readonly number[]): number {
  const sorted = times.toSorted((a, b) => a - b);
  return sorted[Math.ceil(sorted.length * 0.95) - 1] ?? Number.NaN;
}
