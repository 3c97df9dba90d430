/** Checks that common mistakes by users of `startMember` do no damage. */
import { once } from 'node:events';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { type Member, startMember, text } from '../index.ts';

let runningMembers: Member[] = [];

afterEach(async () => {
  vi.restoreAllMocks();
  await Promise.all(runningMembers.map((member) => member.close()));
  runningMembers = [];
});

async function startTestMember(): Promise<Member> {
  const member = await startMember();
  runningMembers.push(member);
  return member;
}

describe('arguments', () => {
  it('an invalid or unknown argument changes nothing, and is named in the error', async () => {
    const member = await startTestMember();
    const { registers } = member;
    const session = await member.session();
    const { revision } = member.status();
    // Each row holds the expected message, the call, and its untyped arguments.
    const calls: readonly [string, (...args: never[]) => Promise<unknown>, ...unknown[]][] = [
      ['value must be a string or a Uint8Array, but is missing', (k: string, v: string) => member.put(k, v), 'key'],
      ['key must be a string', (k: string) => member.get(k), 5],
      ['key must be a string without lone surrogates', (k: string) => member.put(k, 'v'), 'half \ud800'],
      [
        'options.timeoutMs must be a number of milliseconds',
        (o: object) => member.put('k', 'v', o),
        { timeoutMs: '1s' },
      ],
      ['options has no field "leese"', (o: object) => member.put('k', 'v', o), { leese: 5n }],
      ['options.lease must be a lease', (o: object) => member.put('k', 'v', o), { lease: 10 }],
      ['options.signal must be an AbortSignal', (o: object) => member.get('k', o), { signal: new AbortController() }],
      ['has no field "prefx"', (o: never) => member.range(o), { prefx: 'a' }],
      ['has no field "to"', (o: never) => member.delete(o), { prefix: 'a', to: 'b' }],
      [
        'success[0] has no field "leaseId"',
        (o: never) => member.txn(o),
        { success: [{ type: 'put', key: 'k', value: 'v', leaseId: 5n }] },
      ],
      ['grant has no field "ttl"', (o: never) => member.grantLease(o), { ttl: 10 }],
      ['options has no field "retries"', (o: object) => session.put('k', 'v', o), { retries: 3 }],
      ['token must be the `token` of such a session', (o: never) => member.session(o), { timeoutMs: 5 }],
      ['options has no field "deadline"', (o: object) => member.transferLeadership('m1', o), { deadline: 5 }],
      ['value must be a string', (v: never) => registers.write('k', v), 5],
      ['options has no field "consistency"', (o: never) => registers.read('k', o), { consistency: 'strong' }],
    ];
    for (const [message, call, ...args] of calls) {
      const error: unknown = await call(...(args as never[])).catch((failure: unknown) => failure);
      expect(error).toMatchObject({ code: 'InvalidRequest', outcome: 'notApplied' });
      expect((error as Error).message).toContain(message);
    }
    expect(member.status().revision).toBe(revision);
    expect(() => member.watch('k', { from: 5 } as never)).toThrow(/options has no field "from"/);
  });

  it('a put and a transaction accept either a lease or its id', async () => {
    const member = await startTestMember();
    const lease = await member.grantLease({ ttlSeconds: 10 });
    await member.put('a', '', { lease: lease.id });
    await member.put('b', '', { lease });
    await member.txn({
      compare: [{ target: 'lease', key: 'a', result: 'equal', lease }],
      success: [
        { type: 'put', key: 'c', value: '', lease },
        { type: 'put', key: 'd', value: '', lease: lease.id },
      ],
    });
    const { kvs } = await member.range({ from: 'a', to: 'e' });
    expect(kvs.map((pair) => pair.lease)).toEqual(Array(4).fill(lease.id));
  });
});

describe('bytes', () => {
  it('Buffers work like strings, and the caller may reuse them after the call', async () => {
    const member = await startTestMember();
    for (const key of ['jobs/1', 'jobs/2']) await member.put(key, '');
    const prefix = Buffer.from('jobs/');
    expect((await member.range({ prefix })).count).toBe(2);
    const watch = member.watch({ prefix }, { fromRevision: 2 });
    const session = await member.session();
    const value = Buffer.from('one');
    const puts = [session.put('jobs/3', value), session.put('jobs/4', value)];
    expect(`${prefix} ${value}`).toBe('jobs/ one');
    for (const bytes of [prefix, value]) bytes.fill('z');
    await Promise.all(puts);
    expect((await member.range({ prefix: 'jobs/' })).kvs.map((pair) => text(pair.value))).toEqual([
      '',
      '',
      'one',
      'one',
    ]);
    expect(text((await watch.next()).value?.key ?? new Uint8Array(0))).toBe('jobs/1');
    await watch.return();
  });
});

describe('a watch', () => {
  it('continues when the user removes all event listeners', async () => {
    const member = await startTestMember();
    const watch = member.watch('key');
    const nextEvent = watch.next();
    member.events.removeAllListeners();
    await member.put('key', 'value');
    expect((await nextEvent).value).toMatchObject({ type: 'put' });
    await watch.return();
  });
});

describe('a lease', () => {
  it('after a long process pause, the very next check reports the lease as lost', async () => {
    const member = await startTestMember();
    const [lease, otherLease] = [
      await member.grantLease({ ttlSeconds: 60 }),
      await member.grantLease({ ttlSeconds: 60 }),
    ];
    const { lost } = otherLease;
    expect([lease.lost.aborted, lost.aborted]).toEqual([false, false]);
    const abortEvent = once(lost, 'abort');
    vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 55_000);
    expect(lease.lost.aborted).toBe(true);
    expect(() => lost.throwIfAborted()).toThrow(expect.objectContaining({ code: 'LeaseLost' }));
    await abortEvent;
  });
});

describe('the previous holder of a session', () => {
  it('is rejected, and never gets the result of another holder’s command', async () => {
    const member = await startTestMember();
    const firstHolder = await member.session();
    await firstHolder.put('key', '1');
    const secondHolder = await member.session(firstHolder.token);
    await secondHolder.put('key', 'same');
    const staleHolder = await member.session({ ...firstHolder.token, settled: 0 });
    await staleHolder.close();
    const misuseError = { code: 'SessionMisused', outcome: 'notApplied' };
    await expect(firstHolder.put('key', 'same')).rejects.toMatchObject(misuseError);
    await expect(firstHolder.put('key', 'other')).rejects.toMatchObject(misuseError);
    await secondHolder.put('key', 'next');
    expect((await member.get('key'))?.version).toBe(3);
  });
});
