import { describe, expect, it } from 'vitest';
import { HostHarness } from '../../test/registers/machine.ts';
import { EMPTY_BYTES } from '../base/bytes.ts';
import { Log } from '../log/index.ts';
import { SimulatedDisk } from '../verification/simulation/world/disk.ts';

function startHarness(disk = new SimulatedDisk()): HostHarness {
  let nowMs = 1_000;
  return new HostHarness(disk, () => nowMs++);
}

describe('a failing registers host', () => {
  it('settles requests in flight after an I/O error, rejects later ones, and stops writing (R24)', () => {
    const harness = startHarness();
    harness.runUntilIdle();
    harness.write(1, 'k', 'kept');
    harness.runUntilIdle();
    harness.disk.failNext('append', 'EIO');
    harness.write(2, 'k', 'lost');
    while (harness.step()) {}
    expect(harness.outcomes.get(1)).toMatchObject({ type: 'written' });
    expect(harness.outcomes.get(2)).toMatchObject({ type: 'Unknown', code: 'Failed', tag: { member: 1 } });
    expect(harness.stopError).toMatchObject({ code: 'DiskError' });
    const completedCount = harness.completedOperations.length;
    harness.write(3, 'k', 'later');
    harness.step();
    expect(harness.outcomes.get(3)).toEqual({ type: 'NotApplied', code: 'Failed', reached: [] });
    expect(harness.completedOperations.length).toBe(completedCount);
    // A retry of write 2 is rejected too, but reports `Unknown`, because the original write may have taken effect.
    const failedWrite = harness.outcomes.get(2);
    const tag = failedWrite?.type === 'Unknown' ? failedWrite.tag : null;
    const options = { level: 'strong', degradeTo: null, timeoutUs: 1_000_000, token: null } as const;
    harness.host.request(4, { type: 'write', key: 'k', value: EMPTY_BYTES, tag, ...options });
    harness.step();
    expect(harness.outcomes.get(4)).toEqual({ type: 'Unknown', code: 'Failed', reached: [], tag });
    const failure = { code: 'DiskError', message: expect.stringContaining('Check the disk') };
    expect(harness.host.status()).toMatchObject({ phase: 'failed', failure });
  });

  it('responds to every request that arrives in the same iteration as the failure', () => {
    const harness = startHarness();
    harness.runUntilIdle();
    harness.write(1, 'k', 'lost');
    harness.host.turn();
    harness.write(2, 'k', 'before');
    harness.disk.failNext('append', 'EIO');
    harness.completeDiskOperations();
    harness.write(3, 'k', 'after');
    harness.host.turn();
    expect([1, 2, 3].map((id) => harness.outcomes.get(id)?.type)).toEqual(['Unknown', 'Unknown', 'NotApplied']);
  });

  it('refuses to start with a damaged log, and reports the file, offset and remedy (R20)', () => {
    const harness = startHarness();
    harness.runUntilIdle();
    for (let i = 1; i <= 9; i++) {
      harness.write(i, `k${i}`, 'v');
      harness.runUntilIdle();
    }
    harness.disk.corrupt('log-1.wal', 150);
    const restarted = startHarness(harness.disk);
    restarted.write(1, 'k', 'v');
    while (restarted.step()) {}
    restarted.write(2, 'k', 'v');
    restarted.host.turn();
    expect(restarted.host.status().failure).toMatchObject({
      code: 'CorruptLog',
      message: expect.stringContaining('log-1'),
    });
    expect(restarted.outcomes.get(2)).toMatchObject({ type: 'NotApplied', code: 'Failed' });
  });

  it('refuses to start with a log that contains unknown records', () => {
    const disk = new SimulatedDisk();
    const queue: (() => void)[] = [];
    let token = 0;
    const log: Log = new Log({
      submit: (operation) => {
        const operationToken = ++token;
        queue.push(() => log.onDisk(operationToken, disk.execute(operation)));
        return operationToken;
      },
    });
    const drain = (): void => {
      for (let next = queue.shift(); next !== undefined; next = queue.shift()) next();
    };
    log.open();
    drain();
    log.write([{ type: 'entry', entry: { term: 1, index: 1, origin: null, command: Uint8Array.of(0xff) } }], 1);
    drain();
    const harness = startHarness(disk);
    while (harness.step()) {}
    expect(harness.host.status()).toMatchObject({ phase: 'failed', failure: { code: 'MalformedBytes' } });
  });
});
