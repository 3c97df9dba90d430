/**
 * `npm run site`: copies the built lab (Polder's web app) to `dist/site`, and adds Open Graph preview images. This step
 * is separate from `npm run build` because rendering the images needs Chromium.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { Browser } from 'playwright-core';
import { chromiumPath, launch } from '../test/browser/chromium/chromium.ts';

const ROOT = dirname(import.meta.dirname);
const LAB_DIST = join(ROOT, 'packages/lab/dist');
/**
 * Sizes the lab's drawing area (`.stage`). With its title and margins, the exported image is then 1200 × 630 pixels,
 * the standard size of a link preview. Views with charts need a larger area.
 */
const STAGE_CSS = `.stage { width: 1136px !important; height: 476px !important }
  .stage:has(.curves) { width: 1390px !important; height: 610px !important }`;
const TIMEOUT_MS = 120_000;

/**
 * Copies the built lab into `folder`, and adds a preview image to each of `pages`. The lab running at `url` renders the
 * images.
 */
export async function makeSite(browser: Browser, url: string, folder: string, pages: readonly string[]): Promise<void> {
  cpSync(LAB_DIST, folder, { recursive: true, filter: (path) => !basename(path).startsWith('.') });
  for (const path of pages) {
    const lesson = path === 'index.html' ? null : basename(path, '.html');
    const html = readFileSync(join(folder, path), 'utf8');
    const [, title = ''] = /property="og:title" content="([^"]*)"/.exec(html) ?? [];
    const png = await renderPreview(browser, url, lesson, title);
    const name = `${lesson ?? 'preview'}.png`;
    writeFileSync(join(folder, dirname(path), name), png);
    writeFileSync(join(folder, path), addPreviewTags(html, name, title, png));
  }
}

/**
 * Exports a PNG through the lab's UI. It shows the lesson's last question, or the start screen if `lesson` is null.
 * `title` is HTML.
 */
async function renderPreview(browser: Browser, url: string, lesson: string | null, title: string): Promise<Buffer> {
  const page = await browser.newPage({ viewport: { width: 1440, height: 900 }, colorScheme: 'light', bypassCSP: true });
  try {
    page.setDefaultTimeout(TIMEOUT_MS);
    const lessonHtml = lesson === null ? '' : readFileSync(join(LAB_DIST, 'lessons', `${lesson}.html`), 'utf8');
    await page.goto(url + (lessonHtml.match(/#lessons\/[\w-]+\/\d+/g)?.at(-1) ?? ''));
    await page.addStyleTag({ content: STAGE_CSS });
    await page.locator('.stage :is(.replica, table, svg)').first().waitFor();
    // A lesson pauses at its question. The start screen keeps running, so wait until a leader is elected.
    if (lesson === null) await page.locator('.stage .replica.leader').first().waitFor();
    else await page.getByRole('button', { name: 'Play' }).waitFor();
    await page.keyboard.press('e');
    const button = page.getByRole('button', { name: 'The picture, as PNG' });
    await button.waitFor();
    // The export takes its title from the heading.
    await page.locator('.words h1').evaluate((heading, html) => void (heading.innerHTML = html), title);
    const [download] = await Promise.all([page.waitForEvent('download'), button.click()]);
    return readFileSync(await download.path());
  } finally {
    await page.close();
  }
}

function addPreviewTags(html: string, name: string, title: string, png: Buffer): string {
  const [width, height] = [png.readUInt32BE(16), png.readUInt32BE(20)];
  const [, canonicalUrl] = /rel="canonical" href="([^"]*)"/.exec(html) ?? [];
  const tags = [
    // Most preview services require an absolute URL, which is known only for a published site.
    `<meta property="og:image" content="${canonicalUrl === undefined ? name : new URL(name, canonicalUrl).href}">`,
    `<meta property="og:image:width" content="${width}">`,
    `<meta property="og:image:height" content="${height}">`,
    '<meta name="twitter:card" content="summary_large_image">',
  ];
  const picture = `<img src="./${name}" width="${width}" height="${height}" alt="The last question of the lesson, as the lab draws it. ${title}">`;
  return html.replace('<!-- preview -->', () => tags.join('\n    ')).replace('<!-- picture -->', () => picture);
}

async function main(): Promise<void> {
  const chromium = chromiumPath();
  if (chromium === null) {
    console.error(
      'Rendering preview images requires Chromium. Install it, or point CHROMIUM_PATH at Chromium or Chrome.',
    );
    process.exit(1);
  }
  const lessons = readdirSync(join(LAB_DIST, 'lessons')).filter((name) => name !== 'index.html');
  const folder = join(ROOT, 'dist/site');
  rmSync(folder, { recursive: true, force: true });
  const browser = await launch(chromium);
  const command = [join(ROOT, 'packages/cli/bin/polder.js'), 'lab', '--no-open'];
  const lab = spawn(process.execPath, command, { stdio: ['ignore', 'pipe', 'ignore'] });
  try {
    const [line] = (await once(lab.stdout, 'data', { signal: AbortSignal.timeout(TIMEOUT_MS) })) as [Buffer];
    await makeSite(browser, String(line).trim(), folder, ['index.html', ...lessons.map((name) => `lessons/${name}`)]);
  } finally {
    lab.kill();
    await browser.close();
  }
  console.log(`${folder} now contains the lab and ${lessons.length} lessons, with preview images.`);
}

if (process.argv[1] === import.meta.filename) await main();
