import { beforeEach, describe, expect, test } from 'vitest';
import { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { decodeKvRequest, encodeKvRequest } from '../codec.ts';
import type { KvRequest } from '../request.ts';
import { KvStateMachine } from '../state-machine.ts';
import { Lessor, MAX_REVOCATIONS } from './lessor.ts';

const SECOND = 1_000_000;
const LEADER = { role: 'leader', term: 3 } as const;
const FOLLOWER = { role: 'follower', term: 4 } as const;

let machine: KvStateMachine;
let lessor: Lessor;
let sequence: number;

beforeEach(() => {
  machine = new KvStateMachine();
  lessor = new Lessor();
  sequence = 0;
});

function apply(nowUs: number, request: KvRequest, term = 3): void {
  const origin = { member: 1, boot: 1, sequence: ++sequence, acknowledgedThrough: 0 };
  const entry = { term, index: machine.appliedIndex() + 1, origin, command: encodeKvRequest(request) };
  const result = machine.apply(entry);
  if (result !== null) lessor.onApplied(nowUs, result);
}

function grant(nowUs: number, id: bigint, ttlSeconds: number): void {
  apply(nowUs, { type: 'leaseGrant', id, ttlSeconds });
}

/** Runs one lessor iteration at `nowUs`, and returns the proposed requests. */
function tick(nowUs: number, status: typeof LEADER | typeof FOLLOWER = LEADER): KvRequest[] {
  return lessor.onTurn(nowUs, status, machine).map((command) => decodeKvRequest(command));
}

describe('a lessor', () => {
  test('proposes to revoke a lease only after its full TTL (LE6)', () => {
    tick(0);
    grant(SECOND, 7n, 10);
    expect(lessor.dueUs).toBe(11 * SECOND);
    expect(tick(11 * SECOND - 1)).toEqual([]);
    expect(tick(11 * SECOND)).toEqual([{ type: 'leaseRevoke', id: 7n, expired: { grantedAt: 1, term: 3 } }]);
  });

  test('resets a lease’s TTL with each keep-alive (LE6)', () => {
    tick(0);
    grant(0, 7n, 10);
    expect(lessor.renew(9 * SECOND, 7n)).toBe(true);
    expect(lessor.remainingUs(10 * SECOND, 7n)).toBe(9 * SECOND);
    expect(tick(10 * SECOND)).toEqual([]);
    expect(lessor.dueUs).toBe(19 * SECOND);
    expect(tick(19 * SECOND)).toHaveLength(1);
    expect(lessor.renew(19 * SECOND, 7n)).toBe(false);
    expect(lessor.remainingUs(19 * SECOND, 7n)).toBe(0);
  });

  test('does nothing on a follower, and resets all TTLs on a new leader (LE7)', () => {
    grant(0, 7n, 10);
    expect(lessor.dueUs).toBe(Number.POSITIVE_INFINITY);
    expect(tick(60 * SECOND, FOLLOWER)).toEqual([]);
    expect([lessor.isLeader, lessor.renew(60 * SECOND, 7n)]).toEqual([false, false]);
    expect(tick(60 * SECOND)).toEqual([]);
    expect(lessor.remainingUs(60 * SECOND, 7n)).toBe(10 * SECOND);
    // The term has changed, so another member may have been the leader in the meantime.
    expect(lessor.onTurn(69 * SECOND, { role: 'leader', term: 5 }, machine)).toEqual([]);
    expect(lessor.remainingUs(69 * SECOND, 7n)).toBe(10 * SECOND);
    tick(70 * SECOND, FOLLOWER);
    expect(lessor.dueUs).toBe(Number.POSITIVE_INFINITY);
  });

  test('retries a revocation until the lease is gone (LE8)', () => {
    tick(0);
    grant(0, 7n, 2);
    expect(tick(2 * SECOND)).toHaveLength(1);
    expect(tick(4 * SECOND)).toEqual([]);
    const [retry] = tick(5 * SECOND);
    expect(retry).toMatchObject({ type: 'leaseRevoke', id: 7n });
    apply(5 * SECOND, retry as KvRequest);
    expect(machine.leaseCount()).toBe(0);
    expect(tick(60 * SECOND)).toEqual([]);
    expect(lessor.dueUs).toBe(Number.POSITIVE_INFINITY);
    expect(lessor.counts).toEqual({ granted: 1, revoked: 1, expired: 1, renewed: 0 });
  });

  test('limits the number of revocations per check (LE8)', () => {
    tick(0);
    for (let id = 1; id <= MAX_REVOCATIONS + 1; id++) grant(0, BigInt(id), 2);
    expect(tick(2 * SECOND)).toHaveLength(MAX_REVOCATIONS);
    expect(tick(2 * SECOND + 1)).toEqual([]);
    expect(lessor.dueUs).toBe(2.5 * SECOND);
    expect(tick(2.5 * SECOND)).toHaveLength(1);
  });

  test('behaves the same after being saved and loaded (LE6)', () => {
    tick(0);
    grant(0, 7n, 2);
    grant(0, 8n, 4);
    tick(2 * SECOND);
    const writer = new ByteWriter();
    lessor.save(writer);
    lessor = new Lessor();
    const reader = new ByteReader(writer.finish());
    lessor.load(reader);
    reader.end();
    expect([lessor.isLeader, lessor.dueUs, lessor.remainingUs(3 * SECOND, 8n)]).toEqual([true, 4 * SECOND, SECOND]);
    expect(tick(4 * SECOND)).toMatchObject([{ id: 8n }]);
  });
});

describe('the times of a former leader (LE10)', () => {
  /** The log has these terms, with null for a snapshot. Returns the seconds left of a lease of a minute. */
  function handOver({
    log = [1, 1, 3] as (number | null)[],
    seconds = 20,
    grantedAt = 1,
    isRenewed = false,
    ttl = 60,
  }) {
    grant(0, 7n, ttl);
    tick(0);
    if (isRenewed) lessor.renew(0, 7n);
    const lease = { id: 7n, ttlSeconds: ttl, grantedAt };
    for (const [index, term] of log.entries()) {
      lessor.handOver.receive({ term: 1, leases: [{ lease, remainingUs: seconds * SECOND }] });
      if (term !== null) lessor.onEntry(index + 1, term);
      tick(0);
    }
    return lessor.remainingUs(0, 7n) / SECOND;
  }

  test.each([
    ['apply to the next leader', {}, 20],
    ['leave the holder five seconds', { seconds: 0 }, 5],
    ['never exceed the TTL', { seconds: 0, ttl: 2 }, 2],
    ['wait for the first entry of the new leader', { log: [1, 1] }, 60],
    ['are void if somebody led in between', { log: [1, 2, 3] }, 60],
    ['are void if a snapshot hides who led', { log: [1, null, 3, 3] }, 60],
    ['do not undo a renewal', { isRenewed: true }, 60],
    ['do not apply to a new grant of the same id', { grantedAt: 0 }, 60],
  ])('%s', (_, facts, expected) => {
    expect(handOver(facts)).toBe(expected);
  });
});
