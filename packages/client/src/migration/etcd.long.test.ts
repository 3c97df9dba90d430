import { copyContract } from '@polder/test-support/contracts/copy-contract';
import { hasEtcd } from '@polder/test-support/etcd-process';
import { startEtcd, startPolder } from '@polder/test-support/proxied-server';
import { describe } from 'vitest';

describe.runIf(await hasEtcd())('with etcd installed', () => {
  copyContract('from etcd to Polder', [startEtcd, startPolder], 20_000);
  copyContract('from Polder to etcd', [startPolder, startEtcd], 20_000);
});
