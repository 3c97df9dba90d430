import { fileURLToPath } from 'node:url';
import { chromium } from 'playwright-core';
import { expect, test } from 'vitest';
import { bundle, findChromium, serve } from './browser.ts';
import { type PageReport, simulateFleetSamples } from './resilience-scenario.ts';

/** Launch timeout. It is generous because Chromium starts slowly on a busy machine. */
const LAUNCH_TIMEOUT_MS = 120_000;

const executablePath = findChromium();

test.skipIf(executablePath === null)('@polder/resilience works in a page as it does in Node', async () => {
  const script = await bundle(fileURLToPath(new URL('resilience-scenario.ts', import.meta.url)));
  let flakyRequests = 0;
  const { url, server } = await serve(script, (path) => {
    if (path === '/flaky') return ++flakyRequests < 3 ? 503 : 200;
    return path === '/hang' ? null : 503;
  });
  const browser = await chromium.launch({
    executablePath: executablePath ?? '',
    args: ['--no-sandbox'],
    timeout: LAUNCH_TIMEOUT_MS,
  });
  try {
    const page = await browser.newPage();
    await page.goto(url, { timeout: LAUNCH_TIMEOUT_MS });
    const report = (await page.evaluate('bundleExports.runInPage()')) as PageReport;
    expect(report).toMatchObject({
      retriedCall: { status: 200, attempts: 3 },
      timedOutCall: { code: 'TIMEOUT', signalAborted: true },
      breakerErrorCode: 'CIRCUIT_OPEN',
      abortReason: 'the user left',
      wasSlotAcquired: true,
    });
    // The same seed must give the same samples in Chromium and in Node.
    expect(report.samples === simulateFleetSamples()).toBe(true);
  } finally {
    await browser.close();
    server.closeAllConnections();
    server.close();
  }
});
