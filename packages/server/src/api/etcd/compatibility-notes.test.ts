/** docs/reference/etcd.md is generated from compatibility notes. These tests check that the notes cover the whole served API. */
import { fromBinary } from '@bufbuild/protobuf';
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt';
import { expect, test } from 'vitest';
import { FIELDS, listNames, RPCS, SAME_FIELDS } from '../../../../../test/etcd/notes.ts';
import { descriptors } from '../../generated/descriptors.ts';

const files = descriptors
  .map(({ base64 }) => fromBinary(FileDescriptorProtoSchema, Buffer.from(base64, 'base64')))
  .filter((file) => /^(etcdserverpb|mvccpb|authpb|v3lockpb|v3electionpb)$/.test(file.package));
const servedRpcs = files.flatMap(({ service }) =>
  service.flatMap(({ name, method }) => method.map((each) => `${name}.${each.name}`)),
);
const fields = files.flatMap(({ messageType }) =>
  messageType.flatMap(({ name, field }) => field.map((each) => `${name}.${each.name}`)),
);

const fieldsSameAsEtcd = SAME_FIELDS.trim()
  .split('\n')
  .map((line) => line.split(': '));
const listedFields = [
  ...listNames(FIELDS),
  ...fieldsSameAsEtcd.flatMap(([message = '', names = '']) => names.split(' ').map((name) => `${message}.${name}`)),
];

test.each([
  ['RPC', servedRpcs, listNames(RPCS)],
  ['field', fields, listedFields],
])('every %s that Polder declares is listed exactly once in test/etcd/notes.ts', (_, declared, listed) => {
  expect(declared.length).toBeGreaterThan(20);
  expect(declared.filter((name) => !listed.includes(name))).toEqual([]);
  expect(listed.filter((name, index) => listed.indexOf(name) !== index)).toEqual([]);
});

test('RPCs listed as absent are not served, and all other listed RPCs and fields exist', () => {
  const absent = listNames(RPCS.filter(([, verdict]) => verdict === 'absent'));
  expect(absent.filter((name) => servedRpcs.includes(name))).toEqual([]);
  const present = listNames(RPCS.filter(([, verdict]) => verdict !== 'absent'));
  expect(present.filter((name) => !servedRpcs.includes(name))).toEqual([]);
  expect(listedFields.filter((name) => !fields.includes(name))).toEqual([]);
});
