import { afterAll, beforeAll, expect, test } from 'vitest';
import { LiveView } from './live/live-view.ts';
import { type PageServer, servePage } from './page-server.ts';
import { prepareFiles } from './served-files.ts';

let page: PageServer;

beforeAll(async () => {
  page = await servePage(0);
});

afterAll(() => page.close());

test('serves the page with a content security policy that allows only the page’s own files', async () => {
  const response = await fetch(page.url);
  expect(response.status).toBe(200);
  expect(response.headers.get('content-security-policy')).toMatch(/^default-src 'none'; script-src 'self';/);
  const html = await response.text();
  const [, script = ''] = /<script type="module"[^>]* src="\.\/([^"]+)"/.exec(html) ?? [];
  const scriptResponse = await fetch(page.url + script);
  expect(scriptResponse.headers.get('content-type')).toBe('text/javascript; charset=utf-8');
  expect(scriptResponse.headers.get('cache-control')).toContain('immutable');
});

test.each(['package.json', '..%2fpackage.json', '.tsbuildinfo', 'src/main.tsx'])('does not serve %s', async (path) => {
  expect((await fetch(page.url + path)).status).toBe(404);
});

test('accepts only GET and HEAD', async () => {
  expect((await fetch(page.url, { method: 'POST' })).status).toBe(405);
  expect((await fetch(page.url, { method: 'HEAD' })).status).toBe(200);
});

test('names the port in the error if the port is in use', async () => {
  const usedPort = Number(new URL(page.url).port);
  await expect(servePage(usedPort)).rejects.toThrow(`Port ${usedPort} cannot be used`);
});

test('reuses its port after a restart, but picks a different port if another lab is running', async () => {
  const first = await servePage();
  const second = await servePage();
  first.close();
  second.close();
  expect(second.url).not.toBe(first.url);
  // Retry, because other tests may start and stop their own labs in between.
  const isAddressReused = async (): Promise<boolean> => {
    const originalServer = await servePage();
    originalServer.close();
    const restartedServer = await servePage();
    restartedServer.close();
    return restartedServer.url === originalServer.url;
  };
  await expect.poll(isAddressReused).toBe(true);
});

test('the one-time URL contains no secret, and redirects to the secret URL only once', async () => {
  const live = new LiveView(() => ({ local: null, members: [] }));
  const server = await servePage(0, { live });
  try {
    const oneTimeUrl = server.createOneTimeUrl('#runs?view=file-1');
    expect(oneTimeUrl).not.toMatch(new RegExp(`${live.secret}|file-1`));
    const fetchRedirectLocation = async () => (await fetch(oneTimeUrl, { redirect: 'manual' })).headers.get('location');
    expect(await fetchRedirectLocation()).toBe(`/?secret=${live.secret}#runs?view=file-1`);
    expect(await fetchRedirectLocation()).toBe('/');
  } finally {
    server.close();
  }
});

test('other origins cannot load the code of a scenario', async () => {
  const { fragment, files } = prepareFiles(null, { name: 'a&b', members: 3, code: Buffer.from('export {};') });
  const fields = new URLSearchParams(fragment.split('?')[1]);
  expect(Object.fromEntries(fields)).toMatchObject({ own: '3', scenario: 'a&b' });
  const server = await servePage(0, { extraFiles: files });
  try {
    const address = server.url + fields.get('code');
    const { headers } = await fetch(address);
    expect(headers.get('content-type')).toBe('text/javascript; charset=utf-8');
    expect(headers.get('cross-origin-resource-policy')).toBe('same-origin');
    expect((await fetch(address, { headers: { origin: 'http://elsewhere.example' } })).status).toBe(403);
  } finally {
    server.close();
  }
});

test('serves a file only at its unguessable URL', async () => {
  const { fragment, files } = prepareFiles(import.meta.filename, null);
  const server = await servePage(0, { extraFiles: files });
  try {
    const [path = '', name] = (new URLSearchParams(fragment.split('?')[1]).get('view') ?? '').split('/');
    expect(name).toBe('page-server.long.test.ts');
    expect(await (await fetch(server.url + path)).text()).toContain('serves a file only at its unguessable URL');
    expect((await fetch(`${server.url}${path.slice(0, -1)}`)).status).toBe(404);
  } finally {
    server.close();
  }
  expect(() => prepareFiles('/missing', null)).toThrow(/^Cannot read \/missing: no such file or directory$/);
});

// A lab that is built for a website links to the manual there.
test.skipIf(process.env['GITHUB_REPOSITORY']).each([
  ['concepts-consensus', /<img src="(.*?)"/, 'sync entry 7'],
  ['start-lab', /<img src="(.*?)"/, 'PNG'],
  ['guides-service', /href="([^"]*service\.ts[^"]*)"/, 'createServer'],
  ['guides-event-logs', /href="([^"]*SPEC[^"]*)"/, 'Parsing files'],
  ['bench-resilience-README', /<img src="(.*?)"/, '<svg'],
  ['operations-upgrades', /href="(CHANGELOG[^"]*)"/, 'Changelog'],
])('serves the diagram, picture, example or reference of the page %s', async (name, pattern, content) => {
  const read = async (file = '') => (await fetch(`${page.url}docs/${file}`)).text();
  expect(await read(pattern.exec(await read(`${name}.html`))?.[1])).toContain(content);
});

test.skipIf(process.env['GITHUB_REPOSITORY'])('the manual prints the path of a file that it lacks', async () => {
  const html = await (await fetch(`${page.url}docs/start-fundamentals.html`)).text();
  expect(html).toContain('(<code>packages/core/src/consensus/raft/raft.ts</code>)');
});
