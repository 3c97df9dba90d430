import { expect, test } from 'vitest';
import { runProgram } from '../../../test/node/run-program.ts';

const SIZES = [0, 10, 66_000, 105_000, 500_000];

test('fetch returns the whole of a response that has arrived in several chunks', async () => {
  const server = `
    import { createServer } from 'node:http';
    createServer(({ url }, response) => response.end('x'.repeat(url.slice(1)))).listen(80);
  `;
  const client = `
    await new Promise((resolve) => setTimeout(resolve, 100));
    for (const size of ${JSON.stringify(SIZES)})
      for (let round = 0; round < 8; round++) console.log((await (await fetch('http://server/' + size)).text()).length);
  `;
  const { lines } = await runProgram(client, { sources: { server }, mayStop: true });
  expect([...new Set(lines)]).toEqual(SIZES.map((size) => `1: ${size}`));
});
