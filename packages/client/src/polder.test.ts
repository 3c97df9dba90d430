import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type Member, startMember } from '@polder/server';
import { failureOf } from '@polder/test-support/failure';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { PolderMember } from './polder.ts';

const TIMEOUT_MS = 30_000;

let member: Member;
let client: PolderMember;

beforeAll(async () => {
  member = await startMember({ name: 'm1', members: [{ name: 'm1', id: 1, clientPort: 0 }], logLevel: 'silent' });
  client = new PolderMember(member.clientUrl ?? '');
});
afterAll(() => member.close());

it('writes and reads a register', async () => {
  const writeResult = await client.sendRegisterRequest(
    'write',
    { key: 'a', value: '1', level: 'eventual' },
    TIMEOUT_MS,
  );
  expect(writeResult).toMatchObject({ type: 'answered', answer: { level: 'eventual', reached: [1] } });
  const readResult = await client.sendRegisterRequest('read', { key: 'a' }, TIMEOUT_MS);
  expect(readResult).toMatchObject({ type: 'answered', answer: { value: '1' } });
});

it('changes the membership, and reports why a change was rejected', async () => {
  const transferResult = await client.changeMembership({ type: 'transfer', to: 1 }, TIMEOUT_MS);
  expect(transferResult).toEqual({ type: 'answered', answer: 1 });
  const remove = { type: 'change', changes: [{ type: 'remove', member: 9 }], waits: false } as const;
  const removeResult = await client.changeMembership(remove, TIMEOUT_MS);
  expect(removeResult).toMatchObject({ type: 'refused', refusal: { outcome: 'notApplied' } });
});

it('reports whether a request without a response may have had an effect', async () => {
  const server = createServer((request) => request.socket.destroy());
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const unresponsiveMember = new PolderMember(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  const write = (): Promise<unknown> =>
    unresponsiveMember.sendRegisterRequest('write', { key: 'a', value: '2' }, TIMEOUT_MS);
  expect(await failureOf(write())).toMatchObject({ code: 'NoAnswer', outcome: 'unknown' });
  await new Promise((resolve) => server.close(resolve));
  expect(await failureOf(write())).toMatchObject({ code: 'NoAnswer', outcome: 'notApplied' });
});

it('sends neither the request nor credentials until the member has confirmed the cluster', async () => {
  const requests: unknown[] = [];
  let status = 503;
  await using server = createServer(({ url, headers, socket }, response) => {
    requests.push([url, headers.authorization]);
    if (status === 0) socket.destroy();
    else response.writeHead(status, { connection: 'close' }).end('{"code":14,"message":"the reason"}');
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const foreignMember = new PolderMember(url, { clusterId: 31n, user: { name: 'ann', password: 'secret' } });
  const write = () => foreignMember.sendRegisterRequest('write', { key: 'a', value: '2' }, TIMEOUT_MS);
  expect(await write()).toMatchObject({ type: 'refused', refusal: { outcome: 'notApplied', message: 'the reason' } });
  status = 0;
  expect(await failureOf(write())).toMatchObject({ code: 'NoAnswer', outcome: 'notApplied' });
  expect(requests).toEqual(Array(2).fill(['/v3/auth/status?polder-cluster-id=1f', undefined]));
});
