/** Tests the hosts that run beside a simulated program, host names, and client statistics. */
import { createRequire } from 'node:module';
import type * as net from 'node:net';
import { crash, restartAll, seconds, vacuityWarnings } from '@polder/core/simulation';
import { expect, it } from 'vitest';
import { runProgram } from '../../test/node/run-program.ts';
import type { HostService } from './program.ts';

it('lets a program call an external API host, and never routes clients to that host', async () => {
  const contactedMembers = new Set<number>();
  const { report } = await runProgram(
    `import { createServer } from 'node:http';
     createServer(async (_, response) => response.end(await (await fetch('http://API.example.com/')).text())).listen(80);`,
    {
      members: 2,
      sources: {
        'api.example.com': `
          import { createServer } from 'node:http';
          createServer((_, response) => response.end(process.env.MEMBER + ' of ' + process.env.MEMBERS)).listen(80);`,
      },
      operation: async (_, { fetch, member }) => {
        contactedMembers.add(member);
        return (await fetch('http://localhost/')).text();
      },
      faultPhaseUs: seconds(0.3),
    },
  );
  const responses = report.history.flatMap(({ type, value }) => (type === 'ok' ? [value] : []));
  expect([report.violation, report.members, new Set(responses), contactedMembers]).toEqual([
    null,
    3,
    new Set(['3 of 2']),
    new Set([1, 2]),
  ]);
});

it('runs a HostService as a host, and makes members reachable by custom host names', async () => {
  const redis: HostService = {
    start: ({ load }) =>
      void (load('node:net') as typeof net).createServer((socket) => socket.end('+PONG')).listen(6379),
  };
  const { lines } = await runProgram(
    `import { connect, createServer } from 'node:net';
     createServer((socket) => socket.end('web')).listen(80);
     setTimeout(() => connect(6379, 'redis').on('data', (data) => console.log(String(data))), 10);
     setTimeout(() => connect(80, 'web').on('data', (data) => console.log(String(data))), 20);`,
    { hosts: { redis }, hostname: () => 'web' },
  );
  expect(lines).toEqual(['1: +PONG', '1: web']);
});

it('never crashes a reliable host', async () => {
  const startCounts = { unreliable: 0, reliable: 0 };
  const hosts = {
    unreliable: { start: () => void startCounts.unreliable++ },
    reliable: { start: () => void startCounts.reliable++, reliable: true },
  };
  await runProgram('', { hosts, faults: [crash(), restartAll()], faultPhaseUs: seconds(5) });
  expect(startCounts.unreliable).toBeGreaterThan(1);
  expect(startCounts.reliable).toBe(1);
});

it.each(['redis://redis', 'redis:6379', 'localhost', 'member-1', ''])('rejects the host name "%s"', async (name) => {
  await expect(runProgram('', { hosts: { [name]: { start: () => {} } } })).rejects.toMatchObject({
    code: 'InvalidHostName',
  });
});

it('gives each member its own table of MIME types if the program can change it', async () => {
  const [express, mime] = ['express', 'mime-types'].map((name) =>
    JSON.stringify(createRequire(import.meta.url).resolve(name)),
  );
  const source = `import express from ${express}; import mime from ${mime};
    if (process.env.MEMBER === '1') mime.types.own = 'image/own';
    setTimeout(() => express.response.type.call({ set: console.log }, 'own'), 10 * process.env.MEMBER);`;
  const { lines } = await runProgram(source, { members: 2 });
  expect(lines).toEqual(['1: Content-Type image/own', '2: Content-Type application/octet-stream']);
});

it('counts client responses by route and status, with ids replaced by a placeholder', async () => {
  let id = 0;
  const { report } = await runProgram(
    `import { createServer } from 'node:http';
     createServer(({ method }, response) => response.writeHead(method === 'GET' ? 200 : 404).end()).listen(80);`,
    {
      operation: async (_, { fetch }) => {
        await fetch(`http://localhost/v2/orders/${++id}?page=${id}`);
        return (await fetch(new Request('http://localhost/carts', { method: 'DELETE' }))).status;
      },
      faultPhaseUs: seconds(0.1),
    },
  );
  const { ok } = report.operations;
  expect(report.responses).toEqual({ 'GET /v2/orders/:id': { 200: ok }, 'DELETE /carts': { 404: ok } });
});

it('names the listening ports if clients connect to a different port', async () => {
  const { report } = await runProgram(
    `import { createServer } from 'node:http';
     for (const port of [9173, 81, '/tmp/socket']) createServer().listen(port);`,
    { operation: async (_, { fetch }) => (await fetch('http://localhost:3000/')).text() },
  );
  expect(report.violation?.sentence).toContain(
    'nothing listens on port 3000, but the program listens on port 81 and 9173',
  );
});

it('warns if the program catches a NotSimulated error', async () => {
  const { report } = await runProgram(`try { require('fs').symlinkSync('a', 'b'); } catch {}`);
  expect(report.violation).toBeNull();
  expect(vacuityWarnings({ counts: report.counts } as never)).toEqual([
    expect.stringMatching(/caught NotSimulated.*symlinkSync/),
  ]);
});
