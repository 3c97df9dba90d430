/** Tests the ProtoJSON rules for values. */
import { PutRequest } from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcCode } from '@polder/client/internal/grpc/status';
import { expect, test } from 'vitest';
import { createJsonCodec } from './messages.ts';

const parsePut = (json: string): PutRequest =>
  PutRequest.decode(createJsonCodec('/etcdserverpb.KV/Put').encodeRequest(json));
const INVALID = expect.objectContaining({ code: GrpcCode.invalidArgument });

test.each([
  ['"1e3"', 1_000n],
  ['"0.0"', 0n],
  ['-0', 0n],
  ['12.50e1', 125n],
  ['"1200E-2"', 12n],
  ['9223372036854775807', 2n ** 63n - 1n],
  ['-9.223372036854775808e18', -(2n ** 63n)],
  ['null', 0n],
])('the integer %s is read exactly', (text, lease) => {
  expect(parsePut(`{"lease":${text}}`).lease).toBe(lease);
});

test.each([
  ['YQ==', '61'],
  ['YQ', '61'],
  ['+/8=', 'fbff'],
  ['-_8', 'fbff'],
  ['YWJj\\n', '616263'],
  ['', ''],
])('the Base64 "%s" is accepted', (text, hex) => {
  expect(Buffer.from(parsePut(`{"key":"${text}"}`).key).toString('hex')).toBe(hex);
});

test.each([
  ...['"0x1"', '""', '" 1"', '"+1"', '"01"', '1.5', '1.00000000000000000001', '9223372036854775808', '1e999999999'].map(
    (text) => `{"lease":${text}}`,
  ),
  ...['"YQ="', '"YQ==\\n"', '"_+8="', '"Y"', '"Y Q="', '"YQ==YQ=="', '"Y==="', '1.5', '["YQ=="]'].map(
    (text) => `{"key":${text}}`,
  ),
  '{"key":"YQ==","key":"Yg=="}',
  '{"key":"YQ==","\\u006bey":"Yg=="}',
  '{"prev_kv":true,"prevKv":false}',
])('%s is rejected', (json) => {
  expect(() => parsePut(json)).toThrow(INVALID);
});

test('the same rules apply to nested messages, but unknown fields may be duplicated', () => {
  const txn = createJsonCodec('/etcdserverpb.KV/Txn');
  expect(() => txn.encodeRequest('{"success":[{"request_put":{"key":"YQ="}}]}')).toThrow(INVALID);
  expect(() => txn.encodeRequest('{"compare":[{"version":1,"version":2}]}')).toThrow(INVALID);
  expect(parsePut('{"x":"\\":","x":{"a":1},"lease" : 5}').lease).toBe(5n);
});
