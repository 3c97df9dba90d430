/** Tests in-process watches: `for await (const event of member.watch(…))`. */
import { EventEmitter } from 'node:events';
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { utf8 } from '@polder/core/internal';
import { KvStateMachine, type WatchEvent } from '@polder/core/kv/internal';
import { afterEach, describe, expect, it } from 'vitest';
import { SYSTEM_CLOCK } from '../base/clock.ts';
import { LocalNetwork, type Member, type MemberOptions, startMember, text } from '../index.ts';
import { LeaderlessNotifier } from './leaderless-notifier.ts';
import { MemberWatches } from './member-watches.ts';
import { WatchedEvents } from './watched-events.ts';

const TIMING = { electionTimeoutUs: 150_000, heartbeatUs: 15_000, proposalTimeoutUs: 5_000_000 };

let runningMembers: Member[] = [];

afterEach(async () => {
  await Promise.all(runningMembers.map((member) => member.close({ graceful: false })));
  runningMembers = [];
});

async function startTestMember(options: MemberOptions = {}): Promise<Member> {
  const member = await startMember({ timing: TIMING, ...options });
  runningMembers.push(member);
  return member;
}

function formatEvent(event: WatchEvent): string {
  const { revision, key, previous } = event;
  const change = event.type === 'put' ? `=${text(event.kv.value)}` : ' deleted';
  return `${revision} ${text(key)}${change}${previous === null ? '' : ` (was ${text(previous.value)})`}`;
}

async function take(events: AsyncIterable<WatchEvent>, count: number): Promise<string[]> {
  const lines: string[] = [];
  for await (const event of events) if (lines.push(formatEvent(event)) === count) break;
  return lines;
}

describe('member.watch()', () => {
  it('a watch starts immediately, and yields the changes to its keys', async () => {
    const member = await startTestMember();
    const [keyWatch, prefixWatch] = [member.watch('b', { previous: true }), member.watch({ prefix: 'b' })];
    for (const key of ['a', 'b', 'b/1', 'b']) await member.put(key, key);
    await member.delete('b');
    expect(await take(keyWatch, 3)).toEqual(['3 b=b', '5 b=b (was b)', '6 b deleted (was b)']);
    expect(await take(prefixWatch, 4)).toEqual(['3 b=b', '4 b/1=b/1', '5 b=b', '6 b deleted']);
  });

  it('isLast marks the last event of each revision', async () => {
    const member = await startTestMember();
    const events = member.watch({ prefix: '' });
    await member.txn({ success: ['a', 'b', 'c'].map((key) => ({ type: 'put', key, value: '' })) });
    await member.put('d', '');
    const isLastFlags: boolean[] = [];
    for await (const { isLast } of events) if (isLastFlags.push(isLast) === 4) break;
    expect(isLastFlags).toEqual([false, false, true, true]);
  });

  it('a watch waits for future changes', async () => {
    const member = await startTestMember();
    const pendingEvents = take(member.watch('key'), 2);
    await member.put('key', '1');
    await yieldToEventLoop();
    await member.put('key', '2');
    expect(await pendingEvents).toEqual(['2 key=1', '3 key=2']);
  });

  it('a watch can start in the past, and reports the oldest available revision after a compaction', async () => {
    const member = await startTestMember();
    for (const value of ['1', '2', '3']) await member.put('key', value);
    expect(await take(member.watch('key', { fromRevision: 3 }), 2)).toEqual(['3 key=2', '4 key=3']);
    await member.compact(4);
    const compactedError = await take(member.watch('key', { fromRevision: 2 }), 1).catch((error: unknown) => error);
    expect(compactedError).toMatchObject({ name: 'CompactedError', code: 'Compacted', fromRevision: 4 });
    expect(await take(member.watch('key', { fromRevision: 4 }), 1)).toEqual(['4 key=3']);
  });

  it('a watch ends when return() is called, its signal aborts, or its member closes', async () => {
    const member = await startTestMember();
    const controller = new AbortController();
    const abortedRead = take(member.watch('key', { signal: controller.signal }), 1);
    const stoppedRead = take(member.watch('key'), 1);
    const watch = member.watch('key');
    const next = watch.next();
    await yieldToEventLoop();
    await watch.return();
    expect(await next).toEqual({ done: true, value: undefined });
    controller.abort(new Error('enough'));
    await expect(abortedRead).rejects.toMatchObject({ code: 'Aborted', cause: { message: 'enough' } });
    await Promise.all([expect(stoppedRead).rejects.toMatchObject({ code: 'Stopped' }), member.close()]);
    expect(() => member.watch('key')).toThrow(expect.objectContaining({ code: 'Stopped' }));
    expect(() => member.watch('key', { signal: controller.signal })).toThrow(
      expect.objectContaining({ code: 'Aborted' }),
    );
  });

  it('onWaiting is called when the member loses its leader, and again when a leader is back', async () => {
    const watches = new MemberWatches(new KvStateMachine(), new EventEmitter());
    const keys = { from: utf8('a'), to: utf8('b') };
    const isWaitingValues: boolean[] = [];
    const controller = new AbortController();
    const onWaiting = (isWaiting: boolean): void => {
      isWaitingValues.push(isWaiting);
      if (!isWaiting) controller.abort();
    };
    // Simulate a leader that comes back as soon as its absence has been reported.
    const notifier = new LeaderlessNotifier(SYSTEM_CLOCK, () => isWaitingValues.length > 0, onWaiting, 10);
    const events = new WatchedEvents(
      watches,
      { keys, fromRevision: 0, withPrevious: false },
      controller.signal,
      notifier,
    );
    await expect(take(events, 1)).rejects.toMatchObject({ code: 'Aborted' });
    expect(isWaitingValues).toEqual([true, false]);
  });

  it('watching an empty key is rejected', async () => {
    const member = await startTestMember();
    expect(() => member.watch('')).toThrow(expect.objectContaining({ code: 'EmptyKey' }));
  });

  it('watches on all members see the same events', async () => {
    const network = new LocalNetwork();
    const members = ['a', 'b', 'c'].map((name, i) => ({ name, id: i + 1 }));
    const startedMembers = await Promise.all(members.map(({ name }) => startTestMember({ name, members, network })));
    const watches = startedMembers.map((member) => member.watch({ prefix: '' }, { fromRevision: 2 }));
    for (let i = 0; i < 20; i++) await startedMembers[i % 3]?.put(`key ${i}`, `${i}`);
    const expected = Array.from({ length: 20 }, (_, i) => `${i + 2} key ${i}=${i}`);
    expect(await Promise.all(watches.map((watch) => take(watch, 20)))).toEqual([expected, expected, expected]);
  });
});
