import { readExpected } from '@polder/test-support/release-archives';
import { expect, onTestFinished, test } from 'vitest';
import { VirtualClock } from '../../../test/virtual-clock.ts';
import { VirtualServer } from '../../../test/virtual-server.ts';
import { withRecipes } from '../../connect/with-recipes.ts';
import { embeddedStore } from '../../transport/in-process/in-process.ts';

/** Two groups with a limit of 2. The first two jobs of each hold named slots, and wait an hour for a retry. */
const { entries, capturedAtMs } = readExpected<{ entries: [string, string][]; capturedAtMs: number }>(
  'd0ed88189',
  'half-converted-queue',
);

test.each([
  ['ann', 'other'],
  ['bob', 'mail/low/1'],
  ['bob', 'mail/taken'],
])(
  'the half-converted group %s uses its free slot and no more, beside the queue %s (Q6, Q8, Q12)',
  async (name, other) => {
    const clock = new VirtualClock();
    onTestFinished(() => clock.stop());
    const member = new VirtualServer(clock).connect();
    member.skewMs = capturedAtMs - clock.wallMs();
    const store = withRecipes(embeddedStore(member, { clock: member.clock }), member.clock);
    for (const [key, value] of entries) await store.put(key, value);
    await store.put(`queues/${other}/ids/a`, '');
    const queue = store.queue('mail');
    const events: string[] = [];
    const stopController = new AbortController();
    const handler = async ({ id }: { id: string }) => {
      if (id.startsWith(name)) events.push(`+${id.at(-1)}`);
      await clock.sleep(1_000);
      if (id.startsWith(name)) events.push(`-${id.at(-1)}`);
    };
    expect(await queue.cancel(`${name} 2`)).toBe(true);
    const worker = queue.work(handler, { concurrency: 8, signal: stopController.signal });
    await clock.sleep(5_000);
    expect(events).toEqual(['+3', '-3', '+4', '-4']);
    await clock.sleep(3_600_000);
    expect(events.slice(4)).toEqual(['+1', '-1']);
    stopController.abort();
    await worker;
    const left = (await store.range({ prefix: 'queues/' })).entries.map(({ key }) => key);
    expect(left.filter((key) => !key.includes('/ids/'))).toEqual([]);
  },
);
