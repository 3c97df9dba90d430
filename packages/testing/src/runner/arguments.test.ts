import { expect, test } from 'vitest';
import { nodes, program, programs } from '../index.ts';

const wrong = (value?: unknown) => value as never;

test.each<[string, () => unknown]>([
  ['options must be an object with members and program', () => nodes(wrong())],
  ['options lacks members', () => nodes(wrong({ name: 'x', member: 3, program() {} }))],
  ['options lacks program', () => nodes(wrong({ name: 'x', members: 3 }))],
  ['options lacks start', () => programs(wrong({ name: 'x', members: 3 }))],
  ['options lacks operation', () => program('server.js', wrong({ members: 1 }))],
  ['missing.js does not exist', () => program('missing.js', { members: 1, operation: () => null })],
])('a wrong argument is rejected with a correct call: %s', async (problem, call) => {
  await expect(async () => call()).rejects.toMatchObject({
    code: 'InvalidArgument',
    message: expect.stringMatching(new RegExp(`${problem}.*Usage: `)),
  });
});
