import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, test } from 'vitest';
import { findUnknownVariables, resolveServeConfig } from './serve-config.ts';
import { CONFIG_FIELDS } from './settings.ts';

const MEMBER_LIST = 'm1=1@10.0.0.1:2380/10.0.0.1:2379,m2=2@[::1]:2380/m2.example:2379';
const MEMBERS = [
  { name: 'm1', id: 1, peerHost: '10.0.0.1', peerPort: 2380, clientHost: '10.0.0.1', clientPort: 2379 },
  { name: 'm2', id: 2, peerHost: '::1', peerPort: 2380, clientHost: 'm2.example', clientPort: 2379 },
];
const VALID_CONFIG = { name: 'm1', dataDirectory: 'x', members: MEMBERS };
const directory = temporaryDirectory();

function resolveWithFile(config: object, flags: object = {}, environment: NodeJS.ProcessEnv = {}) {
  const path = join(directory, 'polder.json');
  writeFileSync(path, JSON.stringify(config));
  return resolveServeConfig({ config: path, ...flags }, environment);
}

test('the config file may list members as a string, as on the command line, or as objects', () => {
  expect(resolveWithFile({ ...VALID_CONFIG, members: MEMBER_LIST }).members).toEqual(MEMBERS);
  expect(resolveWithFile(VALID_CONFIG).members).toEqual(MEMBERS);
});

test('flags override the environment, which overrides the file', () => {
  const file = { ...VALID_CONFIG, quotaBytes: 1_000, maxTxnOps: 5, storage: 'memory' };
  const config = resolveWithFile(file, { quotaBytes: '3000' }, { POLDER_QUOTA_BYTES: '2000', POLDER_MAX_TXN_OPS: '6' });
  expect(config).toMatchObject({ quotaBytes: 3_000, maxTxnOps: 6, storage: 'memory', cluster: 'polder' });
  expect(resolveWithFile({ ...VALID_CONFIG, slowRequestMs: 0 }).slowRequestMs).toBeNull();
  expect(config).not.toHaveProperty('maxRequestBytes');
});

test('the token TTL is a number of seconds or a duration', () => {
  const parseTtl = (authTokenTtl: unknown) => resolveWithFile({ ...VALID_CONFIG, authTokenTtl }).authTokenTtl;
  expect([90, '90', '1h30m', '1d'].map(parseTtl)).toEqual([90, 90, 5_400, 86_400]);
  for (const invalid of ['5x', '500ms', 0]) expect(() => parseTtl(invalid)).toThrow('a duration such as 5m');
});

test('warns about unknown environment variables, unless Kubernetes has set them', () => {
  const fieldsWithoutVariable = ['timing', 'leaseReads', 'registers', 'eventLogBytes', 'dataDirectory'];
  const fields = CONFIG_FIELDS.filter((field) => !fieldsWithoutVariable.includes(field));
  const settings = fields.map((field) => `POLDER_${field.replace(/[A-Z]/g, (letter) => `_${letter}`).toUpperCase()}`);
  const others = ['POLDER_DATA', 'POLDER_CONFIG', 'POLDER_ENDPOINTS', 'POLDER_USER', 'POLDER_PASSWORD', 'PATH'];
  const knownVariables = {
    ...Object.fromEntries([...settings, ...others].map((name) => [name, 'x'])),
    POLDER_SERVICE_HOST: '10.0.0.7',
    POLDER_SERVICE_PORT: '2379',
    POLDER_SERVICE_PORT_CLIENT: '2379',
    POLDER_PORT: 'tcp://10.0.0.7:2379',
    POLDER_PORT_2379_TCP: 'tcp://10.0.0.7:2379',
    POLDER_PORT_2379_TCP_PROTO: 'tcp',
    POLDER_PORT_2379_TCP_PORT: '2379',
    POLDER_PORT_2379_TCP_ADDR: '10.0.0.7',
    POLDER_CLIENT_SERVICE_HOST: '10.0.0.8',
    POLDER_CLIENT_PORT: 'tcp://10.0.0.8:2379',
  };
  expect(findUnknownVariables(knownVariables)).toEqual([]);
  const unknownVariables = { POLDER_RELEASE: 'secret', POLDER_LEASE_READS: 'true' };
  expect(findUnknownVariables({ ...knownVariables, ...unknownVariables })).toEqual(Object.keys(unknownVariables));
  const warnings: string[] = [];
  resolveServeConfig({ name: 'm1', data: 'x', members: MEMBER_LIST }, unknownVariables, (message) =>
    warnings.push(message),
  );
  expect(warnings).toEqual([
    expect.stringContaining('Unknown environment variables: POLDER_RELEASE, POLDER_LEASE_READS.'),
  ]);
  expect(warnings.join()).not.toContain('secret');
});

test.each([
  ['POLDER_HOST_WHITLIST', 'POLDER_HOST_WHITELIST'],
  ['POLDER_TRUSTED_CA', 'POLDER_TRUSTED_CA_FILE'],
  ['POLDER_PEER_CERT', 'POLDER_PEER_CERT_FILE'],
  ['POLDER_PEER_CA_FILE', 'POLDER_PEER_TRUSTED_CA_FILE'],
  ['POLDER_CA_FILE', 'POLDER_TRUSTED_CA_FILE'],
  ['POLDER_CLIENT_AUTH_CERT', 'POLDER_CLIENT_CERT_AUTH'],
  ['POLDER_cert_file', 'POLDER_CERT_FILE'],
])('refuses the variable %s, and names %s', (variable, meant) => {
  const resolve = () => resolveServeConfig({ name: 'm1', data: 'x', members: MEMBER_LIST }, { [variable]: 'x' });
  expect(resolve).toThrow(`You may mean ${meant}.`);
});

test('CORS origins may be an array or, as on the command line, a comma-separated string', () => {
  const cors = ['https://a.example', 'http://b.example:8080'];
  expect(resolveWithFile({ ...VALID_CONFIG, cors }).cors).toEqual(cors);
  expect(resolveWithFile(VALID_CONFIG, { cors: cors.join(',') }).cors).toEqual(cors);
});

test('rejects a field of the wrong type, and names it', () => {
  // The member itself checks these fields.
  const skippedFields = ['registers', 'autoCompactionRetention'];
  for (const field of CONFIG_FIELDS.filter((each) => !skippedFields.includes(each))) {
    const invalidFields = { ...VALID_CONFIG, [field]: { strange: true } };
    expect(() => resolveWithFile(invalidFields), field).toThrow(field);
  }
  for (const [invalidFields, message] of [
    [{ quotaBytes: true }, 'quotaBytes is true. It must be a number of bytes.'],
    [{ quotaBytes: '' }, 'quotaBytes is "". It must be a number of bytes.'],
    [{ name: 7 }, 'name is 7. It must be a string.'],
    [{ timing: { heartbeatMs: 5 } }, 'timing is {"heartbeatMs":5}'],
    [{ eventLogBytes: 5 }, 'eventLogBytes needs an event log'],
    [{ members: ['m1'] }, '"members" has the invalid entry "m1"'],
    [{ members: [{ ...MEMBERS[0], peerport: 1 }] }, 'm1 has the unknown field "peerport"'],
    [{ members: 'm1' }, 'Invalid member "m1". Use name=id@'],
  ] as const) {
    expect(() => resolveWithFile({ ...VALID_CONFIG, ...invalidFields }), message).toThrow(message);
  }
});

test.each([
  ['ETCD_CLIENT_CERT_AUTH', 'Set POLDER_CLIENT_CERT_AUTH instead'],
  ['ETCD_PEER_TRUSTED_CA_FILE', 'Set POLDER_PEER_TRUSTED_CA_FILE instead'],
  ['ETCD_AUTH_TOKEN', 'Set POLDER_AUTH_TOKEN instead'],
  ['ETCD_AUTO_TLS', 'Set POLDER_CERT_FILE instead'],
  ['ETCD_TLS_MIN_VERSION', 'Unset it'],
])('refuses to start beside %s, unless it is empty or false', (variable, remedy) => {
  const resolve = (value: string) => resolveWithFile(VALID_CONFIG, {}, { [variable]: value });
  expect(() => resolve('true')).toThrow(new RegExp(`does not read ${variable}\\b.*${remedy}`));
  for (const value of ['', 'false', 'FALSE', '0']) expect(resolve(value)).toEqual(resolveWithFile(VALID_CONFIG));
});

test('ignores a variable of etcd if the matching setting is given, or if it protects nothing', () => {
  const environment = { ETCD_AUTH_TOKEN_TTL: '60', ETCD_NAME: 'other' };
  expect(resolveWithFile({ ...VALID_CONFIG, authTokenTtl: 90 }, {}, environment).authTokenTtl).toBe(90);
});
