import { loopbackMembers } from '@polder/test-support/ports';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Member, startMember } from '../../embed/member/member.ts';

let member: Member;

beforeAll(async () => {
  member = await startMember({ name: 'm1', members: await loopbackMembers(1) });
});
afterAll(() => member.close());

test.each([
  ['{"key":', 'not a JSON object'],
  ['null', 'not a JSON object'],
  ['{"key":"a","value":"x","timeoutMs":"5s"}', 'timeoutMs must be a number'],
  ['{"key":"a","value":"x","token":7}', 'token must be a string'],
  ['{"key":"a","value":"x","token":"A"}', 'token must be a string in base64'],
  ['{"key":"a","value":7}', 'value must be a string'],
])('the write %s is rejected and has no effect', async (body, reason) => {
  const headers = { 'content-type': 'application/json' };
  const response = await fetch(`${member.clientUrl}/polder/registers/write`, { method: 'POST', headers, body });
  const error = { code: 'InvalidRequest', outcome: 'notApplied', message: expect.stringContaining(reason) };
  expect([response.status, await response.json()]).toMatchObject([400, { error }]);
  expect((await member.registers.read('a')).value).toBeNull();
});
