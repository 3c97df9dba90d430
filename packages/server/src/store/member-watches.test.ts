import { EventEmitter } from 'node:events';
import { PolderError } from '@polder/core/internal';
import { KvStateMachine } from '@polder/core/kv/internal';
import { expect, test } from 'vitest';
import { MemberWatches } from './member-watches.ts';
import { UniqueQueue } from './unique-queue.ts';

test('up-to-date readers are served before lagging ones, which still advance', async () => {
  const watches = new MemberWatches(new KvStateMachine(), new EventEmitter());
  const order: string[] = [];
  const allReadsDone = new Promise<void>((resolve) => {
    let remainingReads = 3;
    // Each read uses up the time budget of a whole tick.
    const slowRead = (name: string) => (): void => {
      order.push(name);
      for (const untilMs = performance.now() + 2; performance.now() < untilMs;);
      if (name === 'current 0' && --remainingReads > 0) watches.scheduleRead(slowRead('current 0'));
      if (name === 'behind 3') resolve();
    };
    for (let i = 0; i < 4; i++) watches.scheduleRead(slowRead(`behind ${i}`), true);
    watches.scheduleRead(slowRead('current 0'));
  });
  await allReadsDone;
  expect(order).toEqual(['current 0', 'behind 0', 'current 0', 'behind 1', 'current 0', 'behind 2', 'behind 3']);
});

test('a unique queue returns each entry once, in FIFO order', () => {
  const queue = new UniqueQueue<string>();
  for (const entry of ['a', 'b', 'a', 'c']) queue.add(entry);
  queue.delete('b');
  expect([queue.dequeue(), queue.size]).toEqual(['a', 1]);
  queue.add('a');
  expect([queue.dequeue(), queue.dequeue(), queue.dequeue()]).toEqual(['c', 'a', undefined]);
  queue.add('d');
  expect([queue.has('d'), queue.dequeue(), queue.has('d')]).toEqual([true, 'd', false]);
});

test('during a repair, new watches are refused and readers wait', async () => {
  const machine = Object.assign(new KvStateMachine(), { damage: new PolderError('CorruptStore', 'damaged') });
  const events = new EventEmitter();
  const watches = new MemberWatches(machine, events as never);
  expect(() => watches.open({} as never, () => {})).toThrow(expect.objectContaining({ code: 'NoLeader' }));
  const damageAtRead = new Promise((resolve) => watches.scheduleRead(() => resolve(machine.damage)));
  events.emit('applied');
  await new Promise(setImmediate);
  Object.assign(machine, { damage: null });
  events.emit('applied');
  expect(await damageAtRead).toBeNull();
});
