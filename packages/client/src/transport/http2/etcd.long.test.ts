/**
 * Runs Polder's contract tests against etcd too, to check that applications can switch between the two. Requires etcd
 * (Debian: etcd-server).
 */

import { batchContract } from '@polder/test-support/contracts/batch-contract';
import { connectionContract } from '@polder/test-support/contracts/connection-contract';
import { etcdctlContract } from '@polder/test-support/contracts/etcdctl-contract';
import { loginContract } from '@polder/test-support/contracts/login-contract';
import { recipeContract } from '@polder/test-support/contracts/recipe-contract';
import { watchContract } from '@polder/test-support/contracts/watch-contract';
import { hasEtcd } from '@polder/test-support/etcd-process';
import { startEtcd, startPolder } from '@polder/test-support/proxied-server';
import { describe } from 'vitest';
import { createRemoteWorld } from '../../../test/worlds.ts';

etcdctlContract('Polder', startPolder);
describe.runIf(await hasEtcd())('with etcd installed', () => {
  connectionContract('etcd', startEtcd);
  watchContract('etcd', startEtcd);
  recipeContract('etcd', () => createRemoteWorld(startEtcd));
  loginContract('etcd', startEtcd);
  batchContract('etcd', startEtcd);
  etcdctlContract('etcd', startEtcd);
});
