import { expect, it } from 'vitest';
import { FIRST_CLIENT_ID, MS, PbftCluster } from '../../verification/protocols/pbft/manual-cluster.ts';
import { encodeOperation, RegisterStore } from '../../verification/protocols/pbft/register-store.ts';
import { encodePbftRecord } from './index.ts';

it.each([1, 4])('a restored cluster of %i serves its backup once a quorum has signed it', (size) => {
  const backup = new RegisterStore();
  backup.execute(encodeOperation({ f: 'write', key: 'x', value: 42 }));
  const cluster = new PbftCluster(size);
  cluster.shouldHold = (_, __, { type }) => type === 'checkpoint';
  for (const id of cluster.ids) {
    cluster.wipe(id);
    cluster.members.get(id)?.log.push(encodePbftRecord({ type: 'restored', state: backup.snapshot() }));
    cluster.start(id);
  }
  const read = () => {
    cluster.broadcast(cluster.request(FIRST_CLIENT_ID, 1, 'x', null));
    cluster.run(MS);
    return [...cluster.countRepliesByResult(FIRST_CLIENT_ID, 1)];
  };
  expect(read()).toHaveLength(size === 1 ? 1 : 0);
  cluster.releaseHeld();
  expect(read()).toEqual([[expect.stringContaining('42'), size]]);
});
