/**
 * Runs the queue page's contract tests over the network, against Polder and etcd. Requires etcd (Debian: etcd-server).
 */

import { pageContract } from '@polder/test-support/contracts/page-contract';
import { hasEtcd } from '@polder/test-support/etcd-process';
import { startEtcd, startPolder } from '@polder/test-support/proxied-server';
import { describe } from 'vitest';
import { createRemoteWorld } from '../../test/worlds.ts';

pageContract('Polder, over the network', () => createRemoteWorld(startPolder));
describe.runIf(await hasEtcd())('with etcd installed', () => pageContract('etcd', () => createRemoteWorld(startEtcd)));
