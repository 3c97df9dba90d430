/** Builds the website's manual and API reference. Needs access to the npm registry. */
import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { beforeAll, describe, expect, test } from 'vitest';
import { readEntryPoints } from '../../scripts/api-index.ts';
import { buildManual } from '../../scripts/manual.ts';

const HOME = 'https://pages.example/polder/';

describe('the website', () => {
  let folder = '';
  const read = (path: string) => readFileSync(join(folder, path), 'utf8');

  beforeAll(async () => {
    folder = temporaryDirectory();
    const repository = { url: 'https://git.example/owner/polder', commit: 'abc' };
    await buildManual(folder, repository, HOME);
  }, 600_000);

  test('has every page and image that it links to', () => {
    const manualUrl = `${HOME}manual/`;
    const missing = globSync('**/*.html', { cwd: folder }).flatMap((page) =>
      [...read(page).matchAll(/<(?:a|img) [^>]*?(?:href|src)="(?!data:)([^"#]+)/g)]
        .map(([, link = '']) => new URL(link, manualUrl + page).href)
        .filter((url) => url.startsWith(manualUrl) && !existsSync(join(folder, url.slice(manualUrl.length))))
        .map((url) => `${page}: ${url}`),
    );
    expect(missing).toEqual([]);
  });

  test('links only to anchors that exist within the API reference', () => {
    const missing = globSync('api/**/*.html', { cwd: folder }).flatMap((page) =>
      [...read(page).matchAll(/href="([\w./-]+\.html)#([^"]+)"/g)]
        .filter(([, file = '', anchor]) => !read(join(dirname(page), file)).includes(`id="${anchor}"`))
        .map(([link]) => `${page}: ${link}`),
    );
    expect(missing).toEqual([]);
  });

  test('draws a diagram on each concept page', () => {
    const pages = globSync('concepts/*.html', { cwd: folder });
    expect(pages).toHaveLength(6);
    for (const page of pages) expect(read(page), page).toMatch(/<img src="[^"]*svg[^"]*" alt="\w/);
  });

  test('shows an example for each main function', () => {
    const links = [...read('reference/api.html').matchAll(/<a href="\.\.\/(api\/[^"]+)"[^>]*><code>(\w+)/g)];
    const entryPoints = readEntryPoints();
    expect(links.map(([, , name]) => name)).toEqual(entryPoints.flatMap(({ names }) => names));
    const isMain = entryPoints.flatMap(({ names, mainNames }) => names.map((name) => mainNames.includes(name)));
    const pages = links.filter((_, index) => isMain[index]).map(([, page = '']) => page);
    expect(pages.filter((page) => !read(page).includes('explains this sample'))).toEqual([]);
  });

  test('shows options in the API reference, but no plumbing', () => {
    const text = globSync('api/**/*.html', { cwd: folder }).map(read).join();
    expect(text.includes('allowStale')).toBe(true);
    expect(text.match(/LmdbStorage|MIGRATE_FOLDER/g)).toBeNull();
  });
});
