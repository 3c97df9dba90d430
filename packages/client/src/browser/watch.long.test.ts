/** Runs the watch contract tests over the JSON gateway instead of gRPC. Requires etcd (Debian: etcd-server). */

import { watchContract } from '@polder/test-support/contracts/watch-contract';
import { startEtcd, startPolder } from '@polder/test-support/proxied-server';
import { connect } from './connect.ts';

const connectOverJson: Parameters<typeof watchContract>[2] = (addresses, options) =>
  connect(
    addresses.map((address) => `http://${address}`),
    options,
  );

watchContract('Polder, through JSON', startPolder, connectOverJson);
watchContract('etcd, through JSON', startEtcd, connectOverJson);
