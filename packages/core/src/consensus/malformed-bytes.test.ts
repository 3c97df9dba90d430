import { expect, it } from 'vitest';
import { entry } from '../../test/consensus/replica-harness.ts';
import { ByteReader } from '../base/bytes.ts';
import { bounded, bytes, oneOf } from './codecs.ts';
import { checkConsecutive } from './entry-codec.ts';
import { SessionTable } from './sessions.ts';

const createReader = (...values: number[]) => new ByteReader(Uint8Array.from(values));

it.each([
  ['a field above its limit', () => bounded(bytes, 1).decode(createReader(2, 7, 7))],
  ['an unknown enum value', () => oneOf(['a', 'b']).decode(createReader(2))],
  ['a gap between entries', () => checkConsecutive([entry(1, 1), entry(3, 1)], 1)],
  ['two sessions of one member', () => new SessionTable().load(createReader(2, 1, 1, 0, 0, 1, 1, 0, 0))],
])('decoding rejects %s', (_, decode) => {
  expect(decode).toThrow(expect.objectContaining({ code: 'MalformedBytes' }));
});
