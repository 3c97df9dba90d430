import { expect, it, onTestFinished, vi } from 'vitest';
import { VirtualClock } from '../../../test/virtual-clock.ts';
import { EventLoopMonitor } from './event-loop-monitor.ts';

it.each([
  ['once about a job that blocks and ends', ['start', 'block', 'end', 'wait'], 1],
  ['once about a job that blocks and goes on', ['start', 'block', 'wait', 'end'], 1],
  ['once about a block beside two jobs', ['start', 'start', 'block', 'end', 'end', 'wait'], 1],
  ['not about a long job that waits', ['start', 'wait', 'end'], 0],
  ['not about a block after the last job', ['start', 'end', 'block', 'wait'], 0],
] as const)('warns %s', async (_, steps, count) => {
  const emitWarning = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => emitWarning.mockRestore());
  const clock = new VirtualClock();
  const monitor = new EventLoopMonitor(clock, 'mail', 10_000);
  const actions = {
    start: () => monitor.onJobStarted(),
    end: () => monitor.onJobEnded(),
    block: () => clock.jump(8_000),
    wait: () => clock.sleep(30_000),
  };
  for (const step of steps) await actions[step]();
  expect(emitWarning).toHaveBeenCalledTimes(count);
});
