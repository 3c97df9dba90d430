import { ClientError } from '@polder/client/etcd';
import { expect, test } from 'vitest';
import { asCommandError } from './call-cluster.ts';

test.each(['etcdserver: no leader', 'This member is not capable of it, in whatever words'])(
  'a refusal shows the reason of the member: %s',
  (reason) => {
    const error = new ClientError('NoLeader', 'notApplied', 'failed', { cause: new Error(reason) });
    expect(asCommandError('write', error).message).toContain(`${reason}, so nothing was written.`);
  },
);
