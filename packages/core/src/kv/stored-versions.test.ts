/** Tests the validation of key versions that have valid checksums but impossible contents. */
import { describe, expect, test } from 'vitest';
import { utf8 } from '../base/bytes.ts';
import { NO_LEASE } from './lease/lease.ts';
import { MemoryStore } from './memory-store.ts';
import { encodePastKey } from './past-key.ts';
import { CURRENT_VERSION_CODEC, PAST_VERSION_CODEC, type Version } from './version.ts';
import { StagedVersions } from './versioned-store.ts';

const CURRENT: Version = {
  key: utf8('b'),
  createRevision: 2,
  modRevision: 5,
  sub: 0,
  endRevision: 0,
  version: 1,
  value: utf8('value'),
  lease: NO_LEASE,
};
const malformedError = (text: string) =>
  expect.objectContaining({ code: 'MalformedBytes', message: expect.stringContaining(text) });

describe('a snapshot at revision 10 is rejected if it has', () => {
  test.each<[string, Partial<Version>, 'current' | 'past', string]>([
    ['a duplicate key', { key: utf8('a') }, 'current', 'out of order'],
    ['keys in descending order', { key: utf8('A') }, 'current', 'out of order'],
    ['a current tombstone', { value: null }, 'current', 'tombstone'],
    ['a version of revision 11', { modRevision: 11 }, 'current', 'newer than its revision'],
    ['a version that ends at revision 11', { endRevision: 11 }, 'past', 'newer than its revision'],
    ['a current version that has ended', { endRevision: 7 }, 'current', 'impossible revision'],
    ['a version that ends before it begins', { endRevision: 4 }, 'past', 'impossible revision'],
  ])('%s', (_, change, store, reason) => {
    const stores = { current: new MemoryStore<Version>(), past: new MemoryStore<Version>() };
    const staged = new StagedVersions(stores, 10, -1);
    staged.add({ ...CURRENT, key: utf8('a'), modRevision: 10 }, false);
    expect(() => staged.add({ ...CURRENT, ...change }, store === 'past')).toThrow(malformedError(reason));
    expect([stores.current.size, stores.past.size]).toEqual([1, 0]);
  });
});

describe('decoding a stored version', () => {
  const key = encodePastKey(0, CURRENT.key, 5, 0);
  const past = PAST_VERSION_CODEC.encode({ ...CURRENT, endRevision: 7 }).slice();

  test('fails for an unknown kind, instead of returning a value or a deletion', () => {
    const withUnknownKind = (bytes: Uint8Array): Uint8Array => Uint8Array.of(8, ...bytes.subarray(1));
    const current = withUnknownKind(CURRENT_VERSION_CODEC.encode(CURRENT));
    expect(() => CURRENT_VERSION_CODEC.decode(CURRENT.key, current)).toThrow(malformedError('unknown kind'));
    expect(() => PAST_VERSION_CODEC.decode(key, withUnknownKind(past))).toThrow(malformedError('unknown kind'));
  });

  test('fails for a truncated key, instead of attributing the version to another key', () => {
    expect(PAST_VERSION_CODEC.decode(key, past)).toEqual({ ...CURRENT, endRevision: 7 });
    expect(() => PAST_VERSION_CODEC.decode(key.subarray(0, -1), past)).toThrow(malformedError('invalid key'));
  });
});
