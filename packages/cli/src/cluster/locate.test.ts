import { expect, test } from 'vitest';
import { parseAddress } from '../member/joining.ts';
import { parseEndpoint } from './locate.ts';

test.each([
  ['db1:2379', 'http://db1:2379', 2379],
  ['db1:80', 'http://db1:80', 80],
  ['https://db1:443/', 'https://db1:443', 443],
  ['http://[::1]:80', 'http://[::1]:80', 80],
])('the endpoint %s keeps its port', (endpoint, url, port) => {
  expect(parseEndpoint(endpoint)).toBe(url);
  expect(parseAddress(url).port).toBe(port);
});

test.each(['db1', 'https://db1', 'http://[::80]'])('rejects the endpoint %s, which has no port', (endpoint) => {
  expect(() => parseEndpoint(endpoint)).toThrow('is not an endpoint');
});
