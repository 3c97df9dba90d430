import { once } from 'node:events';
import { createServer } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import type { AddressInfo, Server } from 'node:net';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, onTestFinished, test } from 'vitest';
import { runInProcess } from '../../test/in-process.ts';
import { ExitCode } from '../exit-code.ts';

const REASON = 'This member is not capable of serving other machines';

async function expectReason(server: Server, ...command: string[]): Promise<void> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  const { code, stderr } = await runInProcess(...command, '--endpoints', `127.0.0.1:${port}`);
  expect(stderr).toContain(REASON);
  expect(code).toBe(ExitCode.noCluster);
}

test('watch shows why a member refuses it', async () => {
  const headers = { 'content-type': 'application/grpc', 'grpc-status': '14', 'grpc-message': REASON };
  const server = createHttp2Server((_, response) => response.stream.respond(headers, { endStream: true }));
  await expectReason(server, 'watch', 'key');
});

test('snapshot save shows why a member refuses it', async () => {
  const body = JSON.stringify({ error: { message: REASON } });
  const server = createServer((_, response) => response.writeHead(503).end(body));
  await expectReason(server, 'snapshot', 'save', join(temporaryDirectory(), 'backup'));
});
