import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type PageServer, servePage } from './page-server.ts';

let server: PageServer;

beforeAll(async () => {
  server = await servePage(0);
});

afterAll(() => server.close());

/** Uses `node:http`, because `fetch` does not allow overriding the Host header. */
async function request(path: string, headers: Record<string, string> = {}): Promise<IncomingMessage> {
  const [response] = (await once(get(server.url + path, { headers }), 'response')) as [IncomingMessage];
  return response.resume();
}

test.each(['localhost.example.com', 'notlocalhost', '127.0.0.1.example.com', '127a0b0c1'])(
  'rejects the host name %s, which only resembles a loopback name',
  async (host) => {
    expect((await request('', { host })).statusCode).toBe(403);
  },
);

test.each(['', 'missing', 'open/unknown'])('the response for /%s has the security headers', async (path) => {
  const { headers } = await request(path);
  expect(headers).toMatchObject({
    'x-content-type-options': 'nosniff',
    'referrer-policy': 'no-referrer',
    'cross-origin-resource-policy': 'same-origin',
  });
  const requiredDirectives = ["frame-ancestors 'none'", "base-uri 'none'", "form-action 'none'", "connect-src 'self'"];
  expect(String(headers['content-security-policy']).split('; ')).toEqual(expect.arrayContaining(requiredDirectives));
});

test('accepts an absolute-form request target, and checks its host instead of the Host header', async () => {
  const fetchStatusCode = async (path: string): Promise<number | undefined> => {
    const [response] = (await once(get(server.url, { path }), 'response')) as [IncomingMessage];
    return response.resume().statusCode;
  };
  const targets = [server.url, `${server.url}missing`, 'http://notlocalhost/'];
  expect(await Promise.all(targets.map(fetchStatusCode))).toEqual([200, 404, 403]);
});
