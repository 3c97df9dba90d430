/**
 * `npm run site`: copies the built lab to `dist/site`, and adds the pictures that previews of links show. The lab's own export
 * draws them in Chromium, which is why `npm run build` leaves them out.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { Browser } from 'playwright-core';
import { chromiumPath, launch } from '../test/browser/chromium/chromium.ts';

const ROOT = dirname(import.meta.dirname);
const BUILT = join(ROOT, 'packages/lab/dist');
/** With the export's title and margins, this gives the 1200 × 630 that previews expect. Three curves need more. */
const STAGE = `.stage { width: 1136px !important; height: 476px !important }
  .stage:has(.curves) { width: 1390px !important; height: 610px !important }`;
const WAIT_MS = 120_000;

/** Copies the lab that runs at `url` into `folder`, and gives these pages their pictures. */
export async function makeSite(browser: Browser, url: string, folder: string, pages: readonly string[]): Promise<void> {
  cpSync(BUILT, folder, { recursive: true, filter: (path) => !basename(path).startsWith('.') });
  for (const path of pages) {
    const lesson = path === 'index.html' ? null : basename(path, '.html');
    const html = readFileSync(join(folder, path), 'utf8');
    const [, title = ''] = /property="og:title" content="([^"]*)"/.exec(html) ?? [];
    const png = await draw(browser, url, lesson, title);
    const name = `${lesson ?? 'preview'}.png`;
    writeFileSync(join(folder, dirname(path), name), png);
    writeFileSync(join(folder, path), withPicture(html, name, title, png));
  }
}

/** Saves the first screen, or a lesson at its last question, as a visitor would. `title` is HTML. */
async function draw(browser: Browser, url: string, lesson: string | null, title: string): Promise<Buffer> {
  const page = await browser.newPage({ viewport: { width: 1440, height: 900 }, colorScheme: 'light', bypassCSP: true });
  try {
    page.setDefaultTimeout(WAIT_MS);
    const text = lesson === null ? '' : readFileSync(join(BUILT, 'lessons', `${lesson}.html`), 'utf8');
    await page.goto(url + (text.match(/#lessons\/[\w-]+\/\d+/g)?.at(-1) ?? ''));
    await page.addStyleTag({ content: STAGE });
    await page.locator('.stage :is(.replica, table, svg)').first().waitFor();
    // A lesson stops at its question. The first screen runs on, and has a leader soon.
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

function withPicture(html: string, name: string, title: string, png: Buffer): string {
  const [width, height] = [png.readUInt32BE(16), png.readUInt32BE(20)];
  const [, home] = /rel="canonical" href="([^"]*)"/.exec(html) ?? [];
  const tags = [
    // Most services want a whole address, which only a published page has.
    `<meta property="og:image" content="${home === undefined ? name : new URL(name, home).href}">`,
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
      'Chromium draws the pictures, and is not installed. Install it, or set CHROMIUM_PATH to it or Chrome.',
    );
    process.exit(1);
  }
  const lessons = readdirSync(join(BUILT, 'lessons')).filter((name) => name !== 'index.html');
  const folder = join(ROOT, 'dist/site');
  rmSync(folder, { recursive: true, force: true });
  const browser = await launch(chromium);
  const command = [join(ROOT, 'packages/cli/bin/polder.js'), 'lab', '--no-open'];
  const lab = spawn(process.execPath, command, { stdio: ['ignore', 'pipe', 'ignore'] });
  try {
    const [line] = (await once(lab.stdout, 'data', { signal: AbortSignal.timeout(WAIT_MS) })) as [Buffer];
    await makeSite(browser, String(line).trim(), folder, ['index.html', ...lessons.map((name) => `lessons/${name}`)]);
  } finally {
    lab.kill();
    await browser.close();
  }
  console.log(`${folder} has the lab and ${lessons.length} lessons, with their pictures.`);
}

if (process.argv[1] === import.meta.filename) await main();
