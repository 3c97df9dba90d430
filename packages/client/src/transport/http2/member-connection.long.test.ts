import { hasEtcd } from '@polder/test-support/etcd-process';
import { startEtcd, startPolder } from '@polder/test-support/proxied-server';
import { describe, expect, it, onTestFinished } from 'vitest';
import { OwnCluster } from '../remote/own-cluster.ts';
import { Endpoints } from './endpoints.ts';
import { MemberConnection } from './member-connection.ts';

const ANN = { name: 'ann', password: 'ann' };

describe.for([
  { name: 'Polder', start: startPolder, isInstalled: true },
  { name: 'etcd', start: startEtcd, isInstalled: await hasEtcd() },
])('a login to $name', ({ start, isInstalled }) => {
  it.runIf(isInstalled)('is retried if the server drops the auth token while the client connects', async () => {
    const server = await start();
    onTestFinished(() => server.close());
    await server.enableAuth();
    const [endpoint] = new Endpoints([server.proxy.address], false, () => 0).all;
    if (endpoint === undefined) throw new Error('there is no endpoint');
    const connection = await MemberConnection.open({
      cluster: new OwnCluster(),
      endpoint,
      tls: undefined,
      user: ANN,
      onUnhealthy: () => undefined,
    });
    await server.invalidateTokens();
    await expect(connection.refreshMembers(60_000)).resolves.toBeUndefined();
    connection.close();
  });
});
