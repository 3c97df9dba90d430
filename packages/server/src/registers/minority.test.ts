import { expect, test } from 'vitest';
import { RegistersClient } from './registers-client.ts';

test.each([
  { away: [3, 4, 5], isInMinority: false },
  { away: [2, 3], isInMinority: true },
])('only voters decide whether a member is in a minority: $away are away', ({ away, isInMinority }) => {
  const service = { status: () => ({ away, membership: { members: [1, 2, 3, 4, 5], voters: [1, 2, 3] } }) };
  expect(new RegistersClient(service as never, () => null, 1).isInMinority()).toBe(isInMinority);
});
