import { expect, test } from 'vitest';
import { resolveServeConfig } from '../serve/serve-config.ts';
import { memberEnvironment } from './member-process.ts';

test('members use only their config files, and inherit no POLDER_ or ETCD_ variables from "polder up"', () => {
  const environment = {
    PATH: '/bin',
    POLDER_DATA: '/cluster',
    POLDER_NAME: 'm9',
    ETCD_CLIENT_CERT_AUTH: 'true',
    NODE_OPTIONS: '--enable-source-maps',
  };
  expect(memberEnvironment(environment)).toEqual({ PATH: '/bin', NODE_OPTIONS: '--enable-source-maps' });
  const flags = { name: 'm1', data: '/cluster/m1', members: 'm1=1@127.0.0.1:1/127.0.0.1:2' };
  expect(resolveServeConfig(flags, memberEnvironment(environment))).toMatchObject({ dataDirectory: '/cluster/m1' });
});
