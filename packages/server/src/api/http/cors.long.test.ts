import { get } from 'node:http';
import { connect } from 'node:http2';
import { connect as connectTo } from 'node:net';
import { freePort } from '@polder/test-support/ports';
import { afterEach, expect, test } from 'vitest';
import { type Member, startMember } from '../../embed/member/member.ts';

const ALLOW_HEADERS = { 'access-control-allow-headers': 'accept, content-type, authorization' };
let member: Member | undefined;

afterEach(async () => member?.close());

/** Starts a member that allows the origins in `cors`, and sends it one request from `origin`. */
async function requestFrom(
  cors: readonly string[],
  origin: string,
  method: string,
): Promise<[number, string | null, Headers]> {
  await member?.close();
  member = await startMember({ name: 'a', members: [{ name: 'a', id: 1, clientPort: 0 }], cors });
  const body = method === 'POST' ? { body: '{"key":"Zg=="}' } : {};
  const response = await fetch(`${member.clientUrl}/v3/kv/range`, { method, headers: { origin }, ...body });
  await response.arrayBuffer();
  return [response.status, response.headers.get('access-control-allow-origin'), response.headers];
}

test('an allowed origin passes the preflight, and may send requests and read responses', async () => {
  // Browsers leave out the default port.
  const cors = ['https://a.example:443', 'http://b.example:8080'];
  for (const method of ['OPTIONS', 'POST']) {
    const [status, origin, headers] = await requestFrom(cors, 'https://a.example', method);
    expect([status, origin]).toEqual([200, 'https://a.example']);
    expect(Object.fromEntries(headers)).toMatchObject(ALLOW_HEADERS);
    expect((await requestFrom(cors, 'http://b.example:8080', method))[0]).toBe(200);
    expect((await requestFrom(cors, 'http://a.example', method)).slice(0, 2)).toEqual([403, null]);
    expect((await requestFrom(['*'], 'http://c.example', method)).slice(0, 2)).toEqual([200, '*']);
  }
});

test('an invalid origin is rejected at startup', async () => {
  for (const invalidOrigin of [
    '',
    'a.example',
    'https://a.example/',
    'https://a.example/x',
    'ftp://a.example',
    'https://*',
  ]) {
    await expect(startMember({ cors: [invalidOrigin] }), invalidOrigin).rejects.toThrow(
      'an origin like https://console.example',
    );
  }
});

test('the host whitelist applies to the client port, but not to the metrics port', async () => {
  const port = await freePort();
  const listenMetricsUrls = [`http://127.0.0.1:${port}`];
  const members = [{ name: 'a', id: 1, clientPort: 0 }];
  member = await startMember({ name: 'a', members, listenMetricsUrls, hostWhitelist: ['db.example'] });
  const getVersionStatus = (url: string | null, host: string): Promise<number | undefined> =>
    new Promise((resolve, reject) => {
      const request = get(`${url}/version`, { headers: { host } }, (response) => {
        response.resume();
        resolve(response.statusCode);
      });
      request.on('error', reject);
    });
  expect(await getVersionStatus(member.clientUrl, 'db.example:2379')).toBe(200);
  expect(await getVersionStatus(member.clientUrl, 'evil.example')).toBe(421);
  expect(await getVersionStatus(listenMetricsUrls[0] ?? null, 'evil.example')).toBe(200);
});

function fetchStatus(path: string, host: string): Promise<number | undefined> {
  const { port } = new URL(member?.clientUrl ?? '');
  return new Promise((resolve, reject) => {
    const options = { host: '127.0.0.1', port, path, headers: { host }, agent: false };
    get(options, (response) => resolve(response.resume().statusCode)).on('error', reject);
  });
}

const SINGLE_MEMBER = { name: 'a', members: [{ name: 'a', id: 1, clientPort: 0 }] };

test('whitelist entries may contain a scheme, a port, whitespace and uppercase letters', async () => {
  const hostWhitelist = ['http://a.example/', 'b.example:2379', ' C.example.', '[::1]:2379', '0:0::2', ''];
  member = await startMember({ ...SINGLE_MEMBER, hostWhitelist });
  for (const host of ['a.example', 'b.example', 'c.example:1', '[::1]', '[::2]:2379']) {
    expect(await fetchStatus('/version', host), host).toBe(200);
  }
  expect(await fetchStatus('/version', 'd.example')).toBe(421);
});

test.each(['', '*.example', 'a.example/path', 'a.example b.example', 'ann@a.example'])(
  'the whitelist entry "%s", which no request could match, is rejected at startup',
  async (host) => {
    await expect(startMember({ ...SINGLE_MEMBER, hostWhitelist: [host] })).rejects.toMatchObject({
      code: 'InvalidOptions',
    });
  },
);

test('a request target in absolute form is served, and its host overrides the Host header', async () => {
  member = await startMember({ ...SINGLE_MEMBER, hostWhitelist: ['db.example'] });
  expect(await fetchStatus('HTTP://db.example:2379/version?a=b', 'other.example')).toBe(200);
  expect(await fetchStatus('http://other.example/version', 'db.example')).toBe(421);
  expect(await fetchStatus('http://db.example?/version', 'db.example')).toBe(404);
});

test('the metrics port rejects too many pipelined requests on one connection', async () => {
  const port = await freePort();
  const members = [{ name: 'a', id: 1, clientPort: 0 }];
  member = await startMember({ name: 'a', members, listenMetricsUrls: [`http://127.0.0.1:${port}`] });
  const socket = connectTo(port, '127.0.0.1');
  let responses = '';
  socket.on('data', (bytes) => {
    responses += bytes;
  });
  socket.write('GET /version HTTP/1.1\r\nhost: a\r\n\r\n'.repeat(1_100));
  await expect.poll(() => responses).toContain('429 Too Many Requests');
  socket.destroy();
});

test('the server advertises maxConcurrentStreams in its SETTINGS', async () => {
  member = await startMember({ name: 'a', members: [{ name: 'a', id: 1, clientPort: 0 }], maxConcurrentStreams: 3 });
  const session = connect(member.clientUrl ?? '');
  const headers = { ':method': 'POST', ':path': '/grpc.health.v1.Health/Check', 'content-type': 'application/grpc' };
  session.request(headers).on('error', () => undefined);
  await expect.poll(() => session.remoteSettings?.maxConcurrentStreams).toBe(3);
  session.destroy();
});
