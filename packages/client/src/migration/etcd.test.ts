import { copyContract } from '@polder/test-support/contracts/copy-contract';
import { etcdVersion } from '@polder/test-support/etcd-process';
import { startEtcd, startPolder } from '@polder/test-support/proxied-server';
import { beforeAll } from 'vitest';

beforeAll(() => {
  if (etcdVersion() !== null) return;
  throw new Error('etcd is not installed. These tests need it: apt-get install etcd-server');
});

copyContract('from etcd to Polder', [startEtcd, startPolder], 20_000);
copyContract('from Polder to etcd', [startPolder, startEtcd], 20_000);
