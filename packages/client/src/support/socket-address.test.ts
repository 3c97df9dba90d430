import { expect, test } from 'vitest';
import { toSocketAddress } from './socket-address.ts';

test.each([
  ['http://db:2379', 'db', 2379],
  ['http://db:80', 'db', 80],
  ['https://db', 'db', 443],
  ['http://[::1]:2379', '::1', 2379],
])('%s has the host %s and the port %i', (url, host, port) => {
  expect(toSocketAddress(new URL(url))).toEqual({ host, port });
});
