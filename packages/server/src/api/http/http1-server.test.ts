import { setImmediate } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { createHttp1Acceptor } from './http1-server.ts';

test('a flood of new connections is parsed over several iterations, in order, and without the closed ones', async () => {
  const accepted: number[] = [];
  const accept = createHttp1Acceptor({ emit: (_: string, { id }: { id: number }) => accepted.push(id) } as never);
  const ids = Array.from({ length: 41 }, (_, id) => id);
  for (const id of ids) accept({ id, destroyed: id === 20, resume: vi.fn() } as never);
  const counts = [accepted.length];
  for (let turn = 0; turn < 2; turn++) counts.push(await setImmediate().then(() => accepted.length));
  expect([counts, accepted]).toEqual([[16, 32, 40], ids.filter((id) => id !== 20)]);
});
