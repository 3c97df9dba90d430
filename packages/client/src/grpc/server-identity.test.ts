/** The gRPC client verifies a TLS server: its certificate must be trusted, and issued for the dialled host. */
import { once } from 'node:events';
import { createSecureServer } from 'node:http2';
import type { AddressInfo } from 'node:net';

import { generate } from 'selfsigned';
import { expect, onTestFinished, test } from 'vitest';
import { GrpcClient } from './client.ts';

/** Starts a server on 127.0.0.1 whose self-signed certificate is valid for `ip`. */
async function serveAs(ip: string): Promise<{ readonly port: number; readonly ca: string }> {
  const { cert, private: key } = await generate([{ name: 'commonName', value: 'server' }], {
    keyType: 'ec',
    algorithm: 'sha256',
    extensions: [{ name: 'subjectAltName', altNames: [{ type: 7, ip }] }],
  });
  const server = createSecureServer({ cert, key });
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { port: (server.address() as AddressInfo).port, ca: cert };
}

async function dial(port: number, tls: { readonly ca?: string }): Promise<string> {
  await (await GrpcClient.connect('127.0.0.1', port, 30_000, tls)).close();
  return 'connected';
}

test('a client connects to a trusted server with the right address', async () => {
  const { port, ca } = await serveAs('127.0.0.1');
  expect(await dial(port, { ca })).toBe('connected');
});

test('a client rejects a trusted certificate for another address', async () => {
  const { port, ca } = await serveAs('127.0.0.2');
  await expect(dial(port, { ca })).rejects.toMatchObject({ cause: { code: 'ERR_TLS_CERT_ALTNAME_INVALID' } });
});

test('a client rejects an untrusted certificate for the right address', async () => {
  const { port } = await serveAs('127.0.0.1');
  await expect(dial(port, {})).rejects.toMatchObject({ cause: { code: 'DEPTH_ZERO_SELF_SIGNED_CERT' } });
});
