import { afterAll, beforeAll, expect, test } from 'vitest';
import { ControlServer } from './control.ts';

const performedActions: string[] = [];
const server = new ControlServer('secret', async ({ type }, member) => void performedActions.push(`${type} ${member}`));
let url = '';

beforeAll(async () => {
  url = await server.listen();
});

afterAll(() => server.close());

/** Sends a request. Returns its HTTP status and the actions that the server performed. */
async function send(authorization: string | undefined, method = 'POST'): Promise<[number, string[]]> {
  const headers = authorization === undefined ? {} : { authorization };
  const response = await fetch(`${url}/members/m1/fail`, { method, headers });
  await response.text();
  return [response.status, performedActions.splice(0)];
}

test('performs an action for a request with the right token', async () => {
  expect(await send('Bearer secret')).toEqual([200, ['fail m1']]);
});

test.each([undefined, '', 'secret', 'Bearer', 'Bearer secre', 'Bearer secrets', 'Bearer secreT', 'Bearer public'])(
  'rejects the Authorization header %j',
  async (authorization) => {
    expect(await send(authorization)).toEqual([403, []]);
  },
);

test('ignores the action in a GET request', async () => {
  expect(await send('Bearer secret', 'GET')).toEqual([404, []]);
});
