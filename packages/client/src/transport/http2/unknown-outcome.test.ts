/** A write that may have been applied is reported with an unknown outcome, and is never retried. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { ScriptedServer } from '../../../test/scripted-server.ts';
import { connect } from '../../connect/connect.ts';
import { GrpcCode, GrpcError } from '../../grpc/status.ts';
import { PolderMember } from '../../polder.ts';

test.each([
  [GrpcCode.deadlineExceeded, 'context deadline exceeded'],
  [GrpcCode.cancelled, 'context canceled'],
  [GrpcCode.unavailable, 'etcdserver: request timed out'],
  [GrpcCode.unavailable, "etcdserver: this member's store is damaged; use another member"],
  [GrpcCode.internal, 'internal error'],
  [GrpcCode.resourceExhausted, 'grpc: trying to send message larger than max (9 vs. 8)'],
])('a batch of puts that fails with status %i, "%s", is not retried', async (code, text) => {
  const server = await ScriptedServer.start();
  onTestFinished(() => server.close());
  server.writeError = new GrpcError(code, text);
  await using store = await connect([server.address], { timeout: '60s', batch: true });
  const puts = await Promise.allSettled(['a', 'b'].map((key) => store.put(key, 'v', { timeout: '60s' })));
  expect(puts).toMatchObject([{ reason: { outcome: 'unknown' } }, { reason: { outcome: 'unknown' } }]);
  expect(server.writeCount).toBe(1);
});

test('a membership change that the member reports as aborted has an unknown outcome', async () => {
  const error = { code: 'Aborted', message: 'The operation was aborted.' };
  const server = createServer((_, response) => response.writeHead(409).end(JSON.stringify({ error })));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const member = new PolderMember(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  const reply = await member.changeMembership({ type: 'transfer', to: 1 }, 60_000);
  expect(reply).toMatchObject({ refusal: { outcome: 'unknown' } });
});
