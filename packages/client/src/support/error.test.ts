import { inspect } from 'node:util';
import { failureOf } from '@polder/test-support/failure';
import { expect, it } from 'vitest';
import { balancer } from '../balancer/index.ts';
import { connect as connectPage } from '../browser/connect.ts';
import { connect } from '../connect/connect.ts';
import { EtcdClient } from '../etcd.ts';
import { PolderMember } from '../polder.ts';

const SECRET = 'pass/word#1';

it.each([
  ['connect', (url: string) => connect([url], { timeout: 500 })],
  ['connect with a string as its options', () => connect(['127.0.0.1:1'], `root:${SECRET}` as unknown as object)],
  ['connect in a browser', (url: string) => connectPage([url], { timeout: 500 })],
  ['EtcdClient', async (url: string) => new EtcdClient([url])],
  ['PolderMember', (url: string) => new PolderMember(url).fetch('/polder/status')],
  ['PolderMember with TLS', (url: string) => new PolderMember(url.replace('http', 'https')).fetch('/polder/status')],
  ['balancer', async (url: string) => balancer([`ftp:${url}`])],
])('errors from %s do not leak a password', async (_, connectTo) => {
  for (const password of [SECRET, encodeURIComponent(SECRET)]) {
    const error = await failureOf(connectTo(`http://root:${password}@127.0.0.1:1`));
    expect(inspect(error, { depth: 9 })).not.toContain(password);
  }
});
