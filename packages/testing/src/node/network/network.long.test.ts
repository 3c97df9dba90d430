/** Tests TCP and HTTP as programs see them, while frames are lost, delayed, duplicated and reordered. */
import { type FaultSource, network, partition, seconds } from '@polder/core/simulation';
import { NORMAL_NETWORK } from '@polder/core/simulation/internal';
import { describe, expect, it } from 'vitest';
import { runProgram } from '../../../test/node/run-program.ts';
import type { Host } from '../../runtime/host.ts';
import type { Connection } from './connection.ts';
import { HostNames } from './host-names.ts';
import { Network } from './network.ts';

const faultyNetwork = { members: 2, faultPhaseUs: seconds(12), faults: [network.any(), partition()] };

describe('a connection', () => {
  const echoServerSource = `
    import { connect, createServer } from 'node:net';
    if (process.env.MEMBER === '1') createServer((socket) => socket.pipe(socket)).listen(7);
  `;

  it.each([1, 2, 3, 4, 5])('delivers all bytes once and in order (seed %i)', async (seed) => {
    const { lines, report } = await runProgram(
      `${echoServerSource}
      if (process.env.MEMBER === '2') {
        const socket = connect(7, 'member-1');
        let received = '';
        socket.on('data', (bytes) => (received += bytes));
        socket.on('close', () => console.log(received === expected ? 'the same' : received));
        let expected = '';
        for (let i = 0; i < 60; i++) {
          expected += i + ' ';
          socket.write(i + ' ');
          await new Promise((done) => setTimeout(done, 50));
        }
        socket.end();
      }`,
      { ...faultyNetwork, seed },
    );
    expect(lines, JSON.stringify(report.violation)).toEqual(['2: the same']);
    expect(report.frames.lost + report.frames.duplicated).toBeGreaterThan(0);
  });

  it.each([
    ['at the rate of a narrow link', { bytesPerSecond: 100_000 }, 5_000],
    ['over a lossy link', { lossPerMillion: 100_000 }, 12_000],
  ])('echoes large writes %s', async (_, conditions, maxMs) => {
    const weather = { ...NORMAL_NETWORK, ...conditions };
    const { lines } = await runProgram(
      `${echoServerSource}
      if (process.env.MEMBER === '2') {
        const socket = connect(7, 'member-1');
        for (let i = 0; i < 10; i++) socket.write(Buffer.alloc(30_000));
        socket.end().resume().on('end', () => console.log(socket.bytesRead, performance.now() < ${maxMs}));
      }`,
      { members: 2, faultPhaseUs: seconds(12), weather },
    );
    expect(lines).toEqual(['2: 300000 true']);
  });

  it('fails if nothing listens on the port, or if the host name is unknown', async () => {
    const { lines } = await runProgram(
      `${echoServerSource}
      for (const [host, port] of [['member-1', 8], ['localhost', 7], ['example.org', 7]]) {
        if (process.env.MEMBER === '2') connect(port, host).on('error', ({ code }) => console.log(host, code));
      }`,
      { members: 2 },
    );
    expect([...lines].sort()).toEqual([
      '2: example.org ENOTFOUND',
      '2: localhost ECONNREFUSED',
      '2: member-1 ECONNREFUSED',
    ]);
  });

  it('is reset when the peer has crashed and lost the connection’s state', async () => {
    let crashes = 0;
    const crashOnce: FaultSource = {
      name: 'one crash',
      weight: 1,
      plan: () =>
        crashes++ > 0
          ? []
          : [
              { afterUs: seconds(1), act: { type: 'crash', member: 1, power: true } },
              { afterUs: seconds(2), act: { type: 'restart', member: 1 } },
            ],
    };
    const { lines } = await runProgram(
      `${echoServerSource}
      if (process.env.MEMBER === '2') {
        const socket = connect(7, 'member-1');
        socket.on('error', ({ code }) => console.log(code)).on('close', () => clearInterval(writing));
        const writing = setInterval(() => socket.write('x'), 10);
      }`,
      { members: 2, faultPhaseUs: seconds(6), faults: [crashOnce] },
    );
    expect(lines).toEqual(['2: ECONNRESET']);
  });

  it('ends cleanly when the peer closes, even if nothing reads from the socket', async () => {
    const { lines, report } = await runProgram(`
      import { connect, createServer } from 'node:net';
      createServer((socket) => socket.resume().on('close', () => console.log('closed by the client'))).listen(7);
      createServer((socket) => socket.end()).listen(8);
      const client = connect(7, () => client.destroy());
      connect(8).on('close', () => console.log('closed by the server'));
    `);
    expect(report.violation).toBeNull();
    expect([...lines].sort()).toEqual(['1: closed by the client', '1: closed by the server']);
  });

  it('emits timeout when it has been idle for a while', async () => {
    const { lines } = await runProgram(`${echoServerSource}
      const socket = connect(7).setTimeout(100, () => console.log(Math.round(performance.now() / 10)));
      setTimeout(() => socket.write('x'), 50);
    `);
    expect(lines).toEqual(['1: 15']);
  });
});

it('accepts a connection once, even if its SYN is duplicated', () => {
  const frames: { readonly from: number; readonly frame: Uint8Array }[] = [];
  const createNetwork = (member: number): Network => {
    let nextRandom = 0;
    const send = (_to: number, frame: Uint8Array): void => void frames.push({ from: member, frame });
    const host = { member, members: [1, 2], draw: () => nextRandom++, nowUs: () => 0, setTimer: () => () => {}, send };
    return new Network(host as unknown as Host, new HostNames([undefined, undefined]));
  };
  const [client, server] = [createNetwork(1), createNetwork(2)];
  const deliver = (): void => {
    for (const { from, frame } of frames.splice(0)) (from === 1 ? server : client).onFrame(from, frame);
    if (frames.length > 0) deliver();
  };
  const accepted: Connection[] = [];
  server.listen({ address: '::', port: 7, accept: (connection) => accepted.push(connection) });
  const connection = client.connect({ address: '10.0.0.2', port: 7 });
  const [syn] = frames;
  deliver();
  if (syn !== undefined) frames.push(syn);
  connection.write(new Uint8Array(1), () => {});
  deliver();
  expect(accepted).toHaveLength(1);
});

describe('HTTP', () => {
  const serverSource = `
    import { createServer, get } from 'node:http';
    import { text } from 'node:stream/consumers';
    const server = createServer(async (request, response) => {
      const body = await text(request);
      response.writeHead(body === '' ? 404 : 200, { 'x-method': request.method });
      response.write('got ');
      setTimeout(() => response.end(body), 10);
    });
    server.listen(80);
  `;

  it('works with fetch and with node:http, and sets the Date header from the virtual clock', async () => {
    const { lines } = await runProgram(`${serverSource}
      const response = await fetch('http://localhost/path', { method: 'PUT', body: 'a'.repeat(3) });
      console.log(response.status, response.ok, response.headers.get('x-method'), await response.text(), response.url);
      get('http://localhost/', async (answer) => {
        console.log(answer.statusCode, answer.headers.date.slice(0, 16), await text(answer));
        server.close(() => console.log('closed'));
      });
    `);
    expect(lines).toEqual([
      '1: 200 true PUT got aaa http://localhost/path',
      '1: 404 Mon, 01 Jan 2024 got ',
      '1: closed',
    ]);
  });

  it('reports an unknown outcome if the redirect target refuses the connection', async () => {
    const { report } = await runProgram(
      `require('http').createServer((_, response) => response.writeHead(303, { location: 'http://localhost:81' }).end()).listen(80);`,
      {
        operation: async (_, { fetch }) => (performance.now() < 50 ? (await fetch('http://localhost')).status : 0),
        faultPhaseUs: 50_000,
      },
    );
    expect([report.operations.fail, report.operations.info > 0]).toEqual([0, true]);
  });

  it('can be aborted, and fails as it does in Node', async () => {
    const { lines } = await runProgram(`${serverSource}
      const failure = (error) => console.log(error.name, error.cause?.code);
      await fetch('http://localhost/', { method: 'POST', body: 'x', signal: AbortSignal.timeout(5) }).then((r) => r.text()).catch(failure);
      await fetch('http://localhost:81/').catch(failure);
      await fetch('http://localhost/', { signal: AbortSignal.abort() }).catch(failure);
    `);
    expect(lines).toEqual(['1: TimeoutError undefined', '1: TypeError ECONNREFUSED', '1: AbortError undefined']);
  });

  it.each([1, 2, 3])('matches each response to its request (seed %i)', async (seed) => {
    const { lines } = await runProgram(
      `${serverSource}
      if (process.env.MEMBER === '2') {
        const wanted = Array.from({ length: 40 }, (_, i) => String(i).repeat(1000));
        const answers = await Promise.all(wanted.map(async (body, i) => {
          await new Promise((done) => setTimeout(done, 70 * i));
          return (await fetch('http://member-1/', { method: 'POST', body })).text();
        }));
        console.log(answers.every((answer, i) => answer === 'got ' + wanted[i]));
      }`,
      { ...faultyNetwork, seed },
    );
    expect(lines).toEqual(['2: true']);
  });
});

describe('networking between members', () => {
  it('a loopback server is unreachable from other members, and a wildcard server sees their addresses', async () => {
    const { lines } = await runProgram(
      `import { connect, createServer } from 'node:net';
       const tell = (socket) => socket.end(socket.remoteAddress);
       for (const [port, host] of [[1, 'localhost'], [2, '0.0.0.0'], [3, undefined]]) {
         if (process.env.MEMBER === '1') createServer(tell).listen(port, host);
         else connect(port, 'member-1').on('data', (data) => console.log(port, String(data))).on('error', ({ code }) => console.log(port, code));
       }`,
      { members: 2 },
    );
    expect([...lines].sort()).toEqual(['2: 1 ECONNREFUSED', '2: 2 10.0.0.2', '2: 3 ::ffff:10.0.0.2']);
  });

  it('the host names of members resolve, but external names do not', async () => {
    const { lines } = await runProgram(
      `import dns from 'node:dns/promises';
       import os from 'node:os';
       if (process.env.MEMBER === '2') console.log(
         os.hostname(), os.networkInterfaces().eth0[0].address, (await dns.lookup('member-1')).address,
         ...(await dns.resolve4('web')), ...(await dns.reverse('10.0.0.1')), await dns.lookup('example.org').catch(({ code }) => code),
       );`,
      { members: 2, hostname: () => 'web' },
    );
    expect(lines).toEqual(['2: web 10.0.0.2 10.0.0.1 10.0.0.1 10.0.0.2 web ENOTFOUND']);
  });

  it('hosts are reachable by name over HTTPS and HTTP/2, without certificates', async () => {
    const api = `import { createSecureServer } from 'node:http2';
      createSecureServer({ allowHTTP1: true }, (request, response) => response.end(request.socket.servername)).listen(443);`;
    const { lines } = await runProgram(`console.log(await (await fetch('https://api.example.com/')).text());`, {
      sources: { 'api.example.com': api },
    });
    expect(lines).toEqual(['1: api.example.com']);
  });

  it('members receive broadcasts, and the multicasts of groups that they have joined', async () => {
    const { lines } = await runProgram(
      `import { createSocket } from 'node:dgram';
       const socket = createSocket('udp4', (message, { address }) => console.log(String(message), address)).bind(5000, () => {
         if (process.env.MEMBER === '2') socket.addMembership('239.1.2.3');
         if (process.env.MEMBER !== '1') return;
         socket.setBroadcast(true);
         socket.send('group', 5000, '239.1.2.3');
         socket.send('all', 5000, '255.255.255.255');
       });`,
      { members: 3 },
    );
    expect([...lines].sort()).toEqual(['1: all 10.0.0.1', '2: all 10.0.0.1', '2: group 10.0.0.1', '3: all 10.0.0.1']);
  });

  it('a member receives its own unicasts and broadcasts while multicast loopback is off', async () => {
    const { lines } = await runProgram(
      `import { createSocket } from 'node:dgram';
       const socket = createSocket('udp4', (message) => console.log(String(message))).bind(5000, () => {
         socket.addMembership('239.1.2.3');
         socket.setMulticastLoopback(false);
         socket.setBroadcast(true);
         for (const address of ['239.1.2.3', '10.0.0.1', '255.255.255.255']) socket.send(address, 5000, address);
       });`,
      { members: 1 },
    );
    expect(lines).toEqual(['1: 10.0.0.1', '1: 255.255.255.255']);
  });

  it.each([1, 2, 3])('all bytes arrive despite a full receive window and frame loss (seed %i)', async (seed) => {
    const { lines } = await runProgram(
      `import { connect, createServer } from 'node:net';
       const sent = Buffer.alloc(1_500_000, 'abcdefg');
       if (process.env.MEMBER === '2') connect(7, 'member-1').end(sent, () => console.log('waited', performance.now() > 1_000));
       else createServer(async (socket) => {
         const parts = [];
         for await (const part of socket) await new Promise((done) => setTimeout(done, 150, parts.push(part)));
         console.log('the same', sent.equals(Buffer.concat(parts)));
       }).listen(7);`,
      { ...faultyNetwork, faultPhaseUs: seconds(60), faults: [network.lossy()], seed },
    );
    expect(lines).toEqual(['2: waited true', '1: the same true']);
  });
});

it.each([
  [`require('net').connect({ port: 1, handle: {} })`, '`handle` of a socket'],
  [`const net = require('net'); net.Socket.call(Object.create(net.Socket.prototype))`, '`Socket.call(this)`'],
  [`require('net').createServer().listen({ fd: 3 })`, '`fd` of `listen`'],
  [`require('tls').connect({ port: 1, checkServerIdentity() {} })`, '`checkServerIdentity` of TLS'],
  [`require('tls').connect(1).getPeerCertificate()`, 'TLSSocket.getPeerCertificate'],
  [`require('dgram').createSocket({ type: 'udp6', ipv6Only: true })`, '`ipv6Only` of `dgram.createSocket`'],
  [`fetch('http://localhost', { dispatcher: {} })`, '`dispatcher` of `fetch`'],
])('rejects %s and names the unsupported feature', async (source, feature) => {
  expect((await runProgram(source)).report.violation?.sentence).toContain(`${feature} is not simulated`);
});
