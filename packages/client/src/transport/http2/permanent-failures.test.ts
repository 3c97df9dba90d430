/**
 * Tests permanent failures. They end a connection attempt or a watch immediately, because failing over would not help.
 */
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { ScriptedServer } from '../../../test/scripted-server.ts';
import { connect } from '../../connect/connect.ts';
import { GrpcCode, GrpcError } from '../../grpc/status.ts';
import { systemClock } from '../../support/clock.ts';
import { Endpoints } from './endpoints.ts';
import { Failover } from './failover.ts';

const LONG_TIMEOUT = { timeout: '200s' };

let server: ScriptedServer;

beforeEach(async () => {
  server = await ScriptedServer.start();
});
afterEach(() => server.close());

test('an aborted connect reports the signal’s reason as its cause', async () => {
  const controller = new AbortController();
  const pendingConnect = connect([server.address], { ...LONG_TIMEOUT, signal: controller.signal });
  controller.abort('shutting down');
  await expect(pendingConnect).rejects.toMatchObject({
    code: 'Aborted',
    outcome: 'notApplied',
    cause: 'shutting down',
  });
});

test('connect fails without dialling if the tls callback throws', async () => {
  const tls = (): never => {
    throw new Error('cannot read client.pem');
  };
  await expect(connect([server.address], { ...LONG_TIMEOUT, tls })).rejects.toMatchObject({
    code: 'NotTrusted',
    message: expect.stringContaining('cannot read client.pem'),
  });
  expect(server.connectionCount).toBe(0);
});

test('a client that has been connected reports a TLS failure, and waits for its repair', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  const tls = vi.fn().mockResolvedValueOnce({}).mockRejectedValueOnce(new Error('cannot read client.pem'));
  const endpoints = new Endpoints([server.address], false, Math.random);
  const failover = new Failover({ endpoints, clock: systemClock, tls, user: undefined });
  onTestFinished(() => (failover.close(), warn.mockRestore()));
  const { signal } = new AbortController();
  failover.failOver(await failover.getConnection(signal), 'a reset');
  expect((await failover.getConnection(signal)).isUsable).toBe(true);
  expect(warn.mock.calls).toEqual([[expect.stringContaining('client.pem'), { code: 'StillRetrying' }]]);
});

test('a watch fails instead of reconnecting if the server rejects it as invalid', async () => {
  const store = await connect([server.address], LONG_TIMEOUT);
  onTestFinished(() => store.close());
  const nextChange = store.watch('a', { from: 11 })[Symbol.asyncIterator]().next();
  await expect.poll(() => server.watches.length).toBe(1);
  server.watches[0]?.fail(new GrpcError(GrpcCode.invalidArgument, 'unknown filter'));
  await expect(nextChange).rejects.toMatchObject({
    code: 'Misused',
    message: expect.stringContaining('unknown filter'),
  });
});

test('an error names the configured address, even if an advertised one has failed first', async () => {
  const endpoints = new Endpoints([server.address], false, Math.random);
  endpoints.cluster.checkResponder('', { clusterId: 1n });
  endpoints.setDiscovered(['http://advertised.test:1']);
  endpoints.preferredAddress = 'advertised.test:1';
  const tls = vi.fn().mockRejectedValue('configured').mockRejectedValueOnce('advertised');
  const failover = new Failover({ endpoints, clock: systemClock, tls, user: undefined, waitForReady: false });
  onTestFinished(() => failover.close());
  await expect(failover.getConnection(new AbortController().signal)).rejects.toThrow('configured');
});
