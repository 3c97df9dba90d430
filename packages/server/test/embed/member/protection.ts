/** Prints who gets into a member at 10.99.0.1. It runs in a network namespace, where 10.99.0.2 stands for another machine. */
import { request } from 'node:http';
import { startMember } from '@polder/server';

const HOST = '10.99.0.1';
const ROOT = { name: 'root', password: 'not a secret' };

function send(path: string, localAddress: string, body?: object, headers = {}): Promise<number | undefined> {
  const method = body === undefined ? 'GET' : 'POST';
  return new Promise((resolve, reject) => {
    request({ host: HOST, port: 2379, path, method, localAddress, headers, agent: false }, (response) =>
      resolve(response.resume().statusCode),
    )
      .on('error', reject)
      .end(JSON.stringify(body));
  });
}

const observe = async () => ({
  remote: await send('/v3/kv/put', '10.99.0.2', { key: 'YQ==' }),
  login: await send('/v3/auth/authenticate', '10.99.0.2', ROOT),
  own: await send('/v3/kv/put', HOST, { key: 'YQ==' }),
  metrics: await send('/metrics', '10.99.0.2'),
  health: await send('/health', '10.99.0.2'),
  ready: await send('/readyz', '10.99.0.2'),
});

async function start(options: object = {}) {
  const members = [{ name: 'm1', id: 1, clientHost: HOST, clientPort: 2379 }];
  const member = await startMember({ name: 'm1', members, dataDirectory: `${process.argv[2]}`, ...options });
  await member.put('ready', '', { timeoutMs: 60_000 });
  return member;
}

const tryPeerPort = (peerHost: string, options = {}) =>
  startMember({ name: 'm1', members: [{ name: 'm1', id: 1, peerHost, peerPort: 2380 }], ...options }).then(
    (member) => member.close().then(() => 'started'),
    (error) => error.code,
  );

const peerPorts = {
  address: await tryPeerPort(HOST),
  wildcard: await tryPeerPort('127.0.0.1', { listenPeerUrls: ['http://0.0.0.0:2380'] }),
  secret: await tryPeerPort(HOST, { peerSecret: '5ec2e7'.repeat(8) }),
  trusted: await tryPeerPort(HOST, { trustNetwork: true }),
};
let member = await start();
const fresh = await observe();
await send('/v3/auth/user/add', HOST, ROOT);
await send('/v3/auth/role/add', HOST, { name: 'root' });
await send('/v3/auth/user/grant', HOST, { user: 'root', role: 'root' });
await send('/v3/auth/enable', HOST, {});
const withLogins = await observe();
await send('/v3/auth/disable', HOST, {}, { authorization: `Basic ${btoa(`${ROOT.name}:${ROOT.password}`)}` });
const afterDisabling = await observe();
await member.close();
member = await start();
const afterRestart = await observe();
await member.close();
member = await start({ trustNetwork: true });
const trusted = await observe();
await member.close();
console.log(JSON.stringify({ peerPorts, fresh, withLogins, afterDisabling, afterRestart, trusted }));
