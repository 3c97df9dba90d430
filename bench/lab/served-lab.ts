/** The page that `polder lab` serves, in a headless browser. */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { temporaryDirectory } from '@polder/test-support/directories';
import type { Browser, Page } from 'playwright-core';
import { chromiumPath, launch } from '../../test/browser/chromium/chromium.ts';
import { track, untrack } from '../kv/tracked-resources.ts';

const COMMAND = fileURLToPath(new URL('../../packages/cli/bin/polder.js', import.meta.url));
const VIEWPORT = { width: 1440, height: 900 };
/** Timeout for a page that hangs. It is generous, because the machine may be busy. */
const PAGE_TIMEOUT_MS = 300_000;

export class ServedLab {
  readonly url: string;
  readonly #browser: Browser;
  readonly #server: ChildProcess;

  private constructor(url: string, browser: Browser, server: ChildProcess) {
    this.url = url;
    this.#browser = browser;
    this.#server = server;
    track(this);
  }

  static async start(): Promise<ServedLab> {
    const path = chromiumPath();
    if (path === null)
      throw new Error('Chromium is missing. Install it (apt-get install chromium) or set CHROMIUM_PATH.');
    // An empty state directory keeps the lab from attaching to one of the user's clusters.
    const directory = temporaryDirectory();
    const env = { ...process.env, XDG_STATE_HOME: directory };
    const server = spawn(process.execPath, [COMMAND, 'lab'], { env, stdio: ['ignore', 'pipe', 'ignore'] });
    try {
      const [line] = (await Promise.race([
        once(server.stdout, 'data'),
        once(server, 'exit').then(() => {
          throw new Error('"polder lab" exited. Run "npm run build" first.');
        }),
      ])) as [Buffer];
      return new ServedLab(line.toString().trim(), await launch(path), server);
    } catch (error) {
      server.kill();
      throw error;
    }
  }

  /**
   * Opens a blank page with a fresh profile and an empty cache. CSP is bypassed, so that the benchmark can inject
   * scripts.
   */
  async newPage(): Promise<Page> {
    const page = await this.#browser.newPage({ viewport: VIEWPORT, bypassCSP: true });
    page.setDefaultTimeout(PAGE_TIMEOUT_MS);
    return page;
  }

  /** Opens the page, and resolves when replicas are drawn. */
  async open(page: Page, hash = ''): Promise<void> {
    await page.goto(this.url + hash);
    await page.locator('.replica').first().waitFor();
  }

  async stop(): Promise<void> {
    untrack(this);
    await this.#browser.close();
    this.kill();
  }

  kill(): void {
    this.#server.kill();
  }
}
