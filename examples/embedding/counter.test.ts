import type { Server } from 'node:http';
import { LocalNetwork } from '@polder/server';
import { temporaryDirectory } from '@polder/test-support/directories';
import { waitFor } from '@polder/test-support/waiting';
import { afterEach, describe, expect, it } from 'vitest';
import { startCounter } from './counter.ts';

const timing = { electionTimeoutUs: 60_000, heartbeatUs: 10_000, proposalTimeoutUs: 30_000_000 };
let servers: Server[] = [];

afterEach(async () => {
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  servers = [];
});

async function listen(server: Server): Promise<string> {
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const address = server.address();
  return address !== null && typeof address === 'object' ? `http://127.0.0.1:${address.port}` : '';
}

async function fetchTotal(url: string, method: string): Promise<number> {
  const response = await fetch(url, { method, headers: { connection: 'close' } });
  expect(response.status).toBe(200);
  return Number(await response.text());
}

describe('the counter', () => {
  it('counts POST requests to any of three in-process members', async () => {
    const network = new LocalNetwork();
    const members = ['a', 'b', 'c'].map((name, index) => ({ name, id: index + 1 }));
    const urls = await Promise.all(
      members.map(async ({ name }) => listen(await startCounter({ name, members, network, timing }))),
    );
    const totals = await Promise.all(
      Array.from({ length: 30 }, (_, index) => fetchTotal(urls[index % 3] ?? '', 'POST')),
    );
    expect(totals.toSorted((a, b) => a - b)).toEqual(Array.from({ length: 30 }, (_, index) => index + 1));
    expect(await Promise.all(urls.map((url) => fetchTotal(url, 'GET')))).toEqual([30, 30, 30]);
  });

  it('keeps its total across a restart when it has a data directory', async () => {
    const dataDirectory = temporaryDirectory();
    const first = await startCounter({ dataDirectory });
    const url = await listen(first);
    expect([await fetchTotal(url, 'POST'), await fetchTotal(url, 'POST')]).toEqual([1, 2]);
    await new Promise((resolve) => first.close(resolve));
    // The member shuts down after its HTTP server, so the data directory may still be locked.
    const restarted = await waitFor('the data directory to be released', () =>
      startCounter({ dataDirectory }).catch((error: { code?: string }) => {
        if (error.code === 'DirectoryLocked') return null;
        throw error;
      }),
    );
    expect(await fetchTotal(await listen(restarted), 'GET')).toBe(2);
  });
});
