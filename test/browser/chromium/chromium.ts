/** Launches headless Chromium and loads our sources into a blank page, without network access. */
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { sourceOf } from '@polder/test-support/vitest/sources';
import { type Browser, chromium, type Page } from 'playwright-core';
import { rolldown } from 'rolldown';

const FLAGS = [
  '--no-sandbox',
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
];
/** Launch timeout. It is generous because Chromium starts slowly on a busy machine. */
const LAUNCH_TIMEOUT_MS = 120_000;

/** Returns the path of Chromium, or null if it is not installed. */
export function chromiumPath(): string | null {
  const path = process.env['CHROMIUM_PATH'] ?? '/usr/bin/chromium';
  return existsSync(path) ? path : null;
}

/** Launches a separate browser with a temporary profile that is deleted on close. */
export function launch(executablePath: string): Promise<Browser> {
  return chromium.launch({ executablePath, headless: true, args: FLAGS, timeout: LAUNCH_TIMEOUT_MS });
}

/** Opens a blank page, runs `setup` in it, and then loads `entry` with all its imports. */
export async function openPage(browser: Browser, entry: URL, setup?: () => void): Promise<Page> {
  const page = await browser.newPage();
  page.setDefaultTimeout(LAUNCH_TIMEOUT_MS);
  if (setup !== undefined) await page.evaluate(setup);
  await page.addScriptTag({ content: await bundle(entry) });
  return page;
}

/** Bundles `entry` into one non-module script, resolving imports to the sources instead of `dist`. */
async function bundle(entry: URL): Promise<string> {
  const source = fileURLToPath(sourceOf('@polder/core/simulation') as URL);
  const bundler = await rolldown({
    input: fileURLToPath(entry),
    platform: 'browser',
    resolve: { alias: { '@polder/core/simulation': source } },
  });
  try {
    const { output } = await bundler.generate({ format: 'iife' });
    return output[0].code;
  } finally {
    await bundler.close();
  }
}
