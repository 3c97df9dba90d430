import { expect, it } from 'vitest';
import { Endpoints } from './endpoints.ts';

function describeTls(configured: readonly string[], hasTls: boolean, discovered: readonly string[] = []): string[] {
  const endpoints = new Endpoints(configured, hasTls, () => 0);
  endpoints.cluster.checkResponder('', { clusterId: 1n });
  endpoints.setDiscovered(discovered);
  return endpoints.all.map(({ address, isSecure }) => `${address} ${isSecure ? 'with' : 'without'} TLS`);
}

it('accepts addresses with and without TLS, as in a cluster that is migrating to TLS', () => {
  expect(describeTls(['http://a:1', 'https://b:2'], false)).toEqual(['a:1 without TLS', 'b:2 with TLS']);
  expect(describeTls(['a:1'], false, ['http://a:1', 'https://b:2'])).toEqual(['a:1 without TLS', 'b:2 with TLS']);
});

it('never downgrades from TLS because of an advertised address', () => {
  expect(describeTls(['a:1'], true, ['http://b:2'])).toEqual(['a:1 with TLS', 'b:2 with TLS']);
});
