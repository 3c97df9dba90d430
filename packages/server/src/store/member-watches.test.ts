import { EventEmitter } from 'node:events';
import { KvStateMachine } from '@polder/core/kv';
import { expect, test } from 'vitest';
import { MemberWatches } from './member-watches.ts';
import { UniqueQueue } from './unique-queue.ts';

test('readers that keep up take their turns before those that catch up, which still advance', async () => {
  const watches = new MemberWatches(new KvStateMachine(), new EventEmitter());
  const turns: string[] = [];
  const ended = new Promise<void>((resolve) => {
    let left = 3;
    // Each piece takes a whole turn of the member.
    const piece = (name: string) => (): void => {
      turns.push(name);
      for (const untilMs = performance.now() + 2; performance.now() < untilMs; );
      if (name === 'current 0' && --left > 0) watches.scheduleRead(piece('current 0'));
      if (name === 'behind 3') resolve();
    };
    for (let i = 0; i < 4; i++) watches.scheduleRead(piece(`behind ${i}`), true);
    watches.scheduleRead(piece('current 0'));
  });
  await ended;
  expect(turns).toEqual(['current 0', 'behind 0', 'current 0', 'behind 1', 'current 0', 'behind 2', 'behind 3']);
});

test('a turn queue returns each entry once, in the order in which they came', () => {
  const queue = new UniqueQueue<string>();
  for (const entry of ['a', 'b', 'a', 'c']) queue.add(entry);
  queue.delete('b');
  expect([queue.take(), queue.size]).toEqual(['a', 1]);
  queue.add('a');
  expect([queue.take(), queue.take(), queue.take()]).toEqual(['c', 'a', undefined]);
  queue.add('d');
  expect([queue.has('d'), queue.take(), queue.has('d')]).toEqual([true, 'd', false]);
});
