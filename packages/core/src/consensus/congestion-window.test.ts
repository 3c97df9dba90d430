import { expect, test } from 'vitest';
import { CongestionWindow } from './congestion-window.ts';
import { DEFAULT_TIMING } from './timing.ts';

const KIB = 1024;

/** Plays each line's event, and writes the window's size in KiB after the arrow. The target delay begins at 500 ms. */
function play(transcript: string): string {
  const context = { nowUs: 0, syncUs: 0, timing: DEFAULT_TIMING };
  const window = new CongestionWindow(context, 4_096 * KIB, () => 1 / 2);
  return transcript.replace(/(\w+)(.*)-> \d+/g, (_, event: string, text: string) => {
    const sentAtUs = context.nowUs;
    const flightBytes = KIB * Number(/(\d+) KiB/.exec(text)?.[1]);
    const delayUs = 1_000 * Number(/(\d+) ms/.exec(text)?.[1] ?? 0);
    const unloadedUs = 1_000 * Number(/needs (\d+)/.exec(text)?.[1] ?? 0);
    context.nowUs += delayUs;
    if (event === 'deliver')
      window.onAcknowledged({ sentAtUs, bytes: KIB, flightBytes, otherBytes: flightBytes - KIB }, unloadedUs);
    if (event === 'sync') context.syncUs = delayUs;
    if (event === 'timeout') window.onTimeout();
    if (event === 'alone' || event === 'joined') window.setHasLink(event === 'joined');
    return `${event}${text}-> ${window.getBytesSince(event === 'unanswered' ? sentAtUs : undefined) >> 10}`;
  });
}

test.each(
  Object.entries({
    'grows fourfold, and keeps a part while it is idle or hardly used': `
      start                        -> 16
      deliver 16 KiB in 10 ms      -> 64
      idle for 60000 ms            -> 64
      deliver 200 KiB in 10 ms     -> 800
      deliver 20 KiB in 10 ms      -> 800
      idle for 60000 ms            -> 256
      deliver 1 KiB in 10 ms       -> 256
      deliver 20 KiB in 10 ms      -> 256
      deliver 2000 KiB in 10 ms    -> 4096`,
    'is refuted by overdue data, a late sample or a timeout': `
      deliver 200 KiB in 10 ms     -> 800
      unanswered for 600 ms        -> 16
      deliver 200 KiB in 2000 ms   -> 50
      idle for 60000 ms            -> 50
      timeout                      -> 16`,
    'does not take distance for a queue': `
      deliver 1 KiB in 800 ms      -> 16
      deliver 1 KiB in 800 ms      -> 78
      deliver 100 KiB in 800 ms    -> 250
      deliver 250 KiB in 800 ms    -> 625`,
    'does not take the slow disk of a follower for a queue': `
      deliver 100 KiB in 800 ms                         -> 62
      deliver 100 KiB in 800 ms, whose disk needs 800   -> 250
      deliver 250 KiB in 4000 ms, whose disk needs 800  -> 125`,
    'opens only a little because of a slow sync': `
      sync for 900 ms              -> 87`,
    'of a single member starts open, and still bounds its work': `
      alone                        -> 4096
      idle for 60000 ms            -> 4096
      deliver 20 KiB in 20 ms      -> 4096
      deliver 4000 KiB in 2000 ms  -> 1000
      joined by a peer             -> 16`,
  }),
)('a window %s', (_, transcript) => {
  expect(play(transcript)).toBe(transcript);
});
