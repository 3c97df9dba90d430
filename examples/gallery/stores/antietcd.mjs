/** A member with the default timeouts, a data file, and strictly serializable reads. */
import AntiEtcd from 'antietcd';
import { all, member, own } from '../addresses.mjs';

const server = new AntiEtcd({
  ip: own,
  port: 23_341,
  node_id: `n${member}`,
  cluster: all.map((address, at) => `n${at + 1}=http://${address}:23341`).join(','),
  cluster_key: 'gallery',
  data: 'data.gz',
  stale_read: 0,
  logs: 'cluster',
});
await server.start();
