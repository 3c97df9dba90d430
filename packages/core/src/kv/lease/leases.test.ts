import * as fc from 'fast-check';
import { beforeEach, describe, expect, test } from 'vitest';
import { ByteReader, ByteWriter, text, utf8 } from '../../base/bytes.ts';
import { decodeKvRequest, encodeKvRequest } from '../codec.ts';
import { KV_ERRORS } from '../errors.ts';
import type { KvRequest, KvResult, PutRequest, RequestOp } from '../request.ts';
import { KvStateMachine } from '../state-machine.ts';

/** Two lease IDs above 2^53. They would be equal if converted to `number`. */
const A = 2n ** 62n + 1n;
const B = A + 1n;
const errorResult = (code: string) => ({ type: 'error', code });

class TestMachine {
  machine = new KvStateMachine();
  #sequence = 0;

  apply(request: KvRequest, term = 1): KvResult {
    const index = this.machine.appliedIndex() + 1;
    const origin = { member: 1, boot: 1, sequence: ++this.#sequence, acknowledgedThrough: 0 };
    const result = this.machine.apply({ term, index, origin, command: encodeKvRequest(request) });
    if (result === null) throw new Error('a new proposal was not executed');
    return result;
  }

  /** Saves and loads the state, like a member that restarts or gets a snapshot. */
  reload(): void {
    const bytes = this.serialize();
    this.machine = new KvStateMachine();
    this.machine.load(new ByteReader(bytes));
    expect(this.serialize()).toEqual(bytes);
  }

  serialize(): Uint8Array {
    const writer = new ByteWriter();
    this.machine.save(writer);
    return writer.finish();
  }
}

let subject: TestMachine;

beforeEach(() => {
  subject = new TestMachine();
});

function grant(id: bigint, ttlSeconds = 10): KvResult {
  return subject.apply({ type: 'leaseGrant', id, ttlSeconds });
}

function revoke(id: bigint): KvResult {
  return subject.apply({ type: 'leaseRevoke', id });
}

function put(key: string, overrides: Partial<PutRequest> = {}): KvResult {
  return subject.apply({ type: 'put', key: utf8(key), value: utf8('v'), ...overrides });
}

function getLease(key: string): bigint | undefined {
  const result = subject.machine.query({ type: 'range', key: utf8(key) });
  if (result.type === 'error' || result.response.type !== 'range') throw new Error('expected a range response');
  return result.response.kvs[0]?.lease;
}

/** Returns null if the lease does not exist. */
function getKeys(id: bigint): string[] | null {
  const result = subject.machine.query({ type: 'leaseGet', id, keys: true });
  if (result.type === 'error') return null;
  if (result.response.type !== 'leaseGet') throw new Error('expected a leaseGet response');
  return result.response.keys.map((key) => text(key));
}

describe('a lease', () => {
  test('deletes exactly its keys, in one revision, when it is revoked (LE1)', () => {
    grant(A);
    grant(B);
    for (const key of ['a', 'b']) put(key, { lease: A });
    put('c', { lease: B });
    put('d');
    expect(revoke(A)).toMatchObject({ response: { header: { revision: 6 }, expired: false } });
    expect(['a', 'b', 'c', 'd'].map(getLease)).toEqual([undefined, undefined, B, 0n]);
    expect(revoke(B)).toMatchObject({ response: { header: { revision: 7 } } });
    expect([getKeys(A), getKeys(B)]).toEqual([null, null]);
  });

  test('leaves the revision unchanged on grant, and on revoke if it has no keys (LE1)', () => {
    expect(grant(A)).toMatchObject({ response: { header: { revision: 1 }, lease: { id: A, ttlSeconds: 10 } } });
    expect(revoke(A)).toMatchObject({ response: { header: { revision: 1 } } });
  });

  test('owns a key for as long as the key’s latest version refers to it (LE2)', () => {
    grant(A);
    grant(B);
    put('a', { lease: A });
    put('b', { lease: A });
    expect(getKeys(A)).toEqual(['a', 'b']);
    put('a', { lease: B });
    put('b');
    expect([getKeys(A), getKeys(B)]).toEqual([[], ['a']]);
    put('a', { ignoreLease: true });
    expect(getLease('a')).toBe(B);
    subject.apply({ type: 'deleteRange', key: utf8('a') });
    expect(getKeys(B)).toEqual([]);
    put('a');
    revoke(B);
    expect(getLease('a')).toBe(0n);
  });

  test('can be used by puts and compares in a transaction (LE2)', () => {
    grant(A);
    const putIfLeaseIs = (lease: bigint): KvRequest => ({
      type: 'txn',
      compare: [{ key: utf8('a'), target: 'lease', result: 'equal', lease }],
      success: [{ type: 'put', key: utf8('a'), lease: A }],
      failure: [],
    });
    expect(subject.apply(putIfLeaseIs(0n))).toMatchObject({ response: { succeeded: true } });
    expect(subject.apply(putIfLeaseIs(B))).toMatchObject({ response: { succeeded: false } });
    expect(subject.apply(putIfLeaseIs(A))).toMatchObject({ response: { succeeded: true } });
    const isLeaseGreater: RequestOp = {
      type: 'txn',
      compare: [{ key: utf8('a'), target: 'lease', result: 'greater', lease: A - 1n }],
      success: [],
      failure: [],
    };
    expect(subject.machine.query(isLeaseGreater)).toMatchObject({ response: { succeeded: true } });
  });

  test('fails with etcd’s errors for an unknown, duplicate or zero ID, or an excessive TTL (LE3)', () => {
    grant(A);
    expect(put('a', { lease: B })).toEqual(errorResult('leaseNotFound'));
    expect(revoke(B)).toEqual(errorResult('leaseNotFound'));
    expect(grant(A)).toEqual(errorResult('leaseExists'));
    expect(grant(0n)).toEqual(errorResult('leaseNotFound'));
    expect(grant(B, 9_000_000_001)).toEqual(errorResult('leaseTtlTooLarge'));
    expect([subject.machine.revision(), subject.machine.leaseCount()]).toEqual([1, 1]);
    expect(KV_ERRORS.leaseExists).toEqual({ grpc: 9, text: 'etcdserver: lease already exists' });
    expect(KV_ERRORS.leaseTtlTooLarge).toEqual({ grpc: 11, text: 'etcdserver: too large lease TTL' });
  });

  test('expires only if the revocation matches the current term and grant (LE4)', () => {
    subject.apply({ type: 'leaseGrant', id: A, ttlSeconds: 2 }, 3);
    put('a', { lease: A });
    const expire = (grantedAt: number, term: number, entryTerm: number) =>
      subject.apply({ type: 'leaseRevoke', id: A, expired: { grantedAt, term } }, entryTerm);
    // The expiry was proposed in term 3 but logged in term 4, whose leader has reset the lease's TTL.
    expect(expire(1, 3, 4)).toEqual(errorResult('leaseNotFound'));
    // This expiry refers to a different grant of the same lease ID: the current grant is at index 1, not 99.
    expect(expire(99, 4, 4)).toEqual(errorResult('leaseNotFound'));
    expect(getLease('a')).toBe(A);
    expect(expire(1, 4, 4)).toMatchObject({ response: { expired: true } });
    expect(getLease('a')).toBeUndefined();
  });
});

test('a signed 64-bit lease ID round-trips through the codec (K13)', async () => {
  await fc.assert(
    fc.property(fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n), fc.nat(), fc.boolean(), (id, integer, includeKeys) => {
      const requests: KvRequest[] = [
        { type: 'leaseGrant', id, ttlSeconds: integer },
        { type: 'leaseRevoke', id },
        { type: 'leaseRevoke', id, expired: { grantedAt: integer, term: integer } },
        { type: 'leaseGet', id, keys: includeKeys },
        { type: 'leaseList' },
      ];
      for (const request of requests) expect(decodeKvRequest(encodeKvRequest(request))).toEqual(request);
    }),
  );
});

const ids = fc.constantFrom(1n, A, B, -1n);
const names = fc.constantFrom('a', 'b', 'a\0', 'c');
const steps = fc.array(
  fc.oneof(
    { weight: 2, arbitrary: fc.record({ type: fc.constant('grant' as const), id: ids }) },
    { weight: 1, arbitrary: fc.record({ type: fc.constant('revoke' as const), id: ids }) },
    {
      weight: 4,
      arbitrary: fc.record({ type: fc.constant('put' as const), key: names, id: fc.oneof(ids, fc.constant(0n)) }),
    },
    { weight: 1, arbitrary: fc.record({ type: fc.constant('delete' as const), key: names }) },
    { weight: 1, arbitrary: fc.record({ type: fc.constant('reload' as const) }) },
  ),
  { maxLength: 60, size: 'max' },
);

test('leases and their keys match a reference model, even after a reload (LE2, LE5, K11)', async () => {
  await fc.assert(
    fc.property(steps, (stepList) => {
      subject = new TestMachine();
      const leases = new Set<bigint>();
      const keys = new Map<string, bigint>();
      for (const step of stepList) {
        if (step.type === 'reload') subject.reload();
        if (step.type === 'grant') {
          expect(grant(step.id).type).toBe(leases.has(step.id) ? 'error' : 'ok');
          leases.add(step.id);
        }
        if (step.type === 'revoke') {
          expect(revoke(step.id).type).toBe(leases.delete(step.id) ? 'ok' : 'error');
          for (const [key, id] of [...keys]) if (id === step.id) keys.delete(key);
        }
        if (step.type === 'put') {
          const isValid = step.id === 0n || leases.has(step.id);
          expect(put(step.key, { lease: step.id }).type).toBe(isValid ? 'ok' : 'error');
          if (isValid) keys.set(step.key, step.id);
        }
        if (step.type === 'delete') {
          subject.apply({ type: 'deleteRange', key: utf8(step.key) });
          keys.delete(step.key);
        }
      }
      expect(subject.machine.leaseCount()).toBe(leases.size);
      for (const key of ['a', 'b', 'a\0', 'c']) expect(getLease(key)).toBe(keys.get(key));
      for (const id of [1n, A, B, -1n]) {
        const expected = [...keys].filter(([, leaseId]) => leaseId === id).map(([key]) => key);
        expect(getKeys(id)).toEqual(leases.has(id) ? expected.sort() : null);
      }
    }),
    { numRuns: 200 },
  );
});
