import { expect, test } from 'vitest';
import { nodes, program } from '../index.ts';
import { programs } from '../runtime/protocol.ts';

const asInvalid = (value?: unknown) => value as never;

test.each<[string, () => unknown]>([
  ['options must be an object with members and program', () => nodes(asInvalid())],
  ['options lacks members', () => nodes(asInvalid({ name: 'x', member: 3, program() {} }))],
  ['options lacks program', () => nodes(asInvalid({ name: 'x', members: 3 }))],
  ['options lacks start', () => programs(asInvalid({ name: 'x', members: 3 }))],
  ['options lacks operation', () => program('server.js', asInvalid({ members: 1 }))],
  ['missing.js does not exist', () => program('missing.js', { members: 1, operation: () => null })],
])('an invalid argument is rejected with a usage example: %s', async (problem, call) => {
  await expect(async () => call()).rejects.toMatchObject({
    code: 'InvalidArgument',
    message: expect.stringMatching(new RegExp(`${problem}.*Usage: `)),
  });
});
