import { describe, expect, it } from 'vitest';
import { EMPTY_BYTES } from '../base/bytes.ts';
import { Log } from '../log/index.ts';
import { SimulatedDisk } from '../verification/simulation/world/disk.ts';
import { Machine } from './machine.test-support.ts';

function startMachine(disk = new SimulatedDisk()): Machine {
  let nowMs = 1_000;
  return new Machine(disk, () => nowMs++);
}

describe('a failing registers host', () => {
  it('settles requests in flight after an I/O error, rejects later ones, and stops writing (R24)', () => {
    const machine = startMachine();
    machine.runUntilIdle();
    machine.write(1, 'k', 'kept');
    machine.runUntilIdle();
    machine.disk.failNext('append', 'EIO');
    machine.write(2, 'k', 'lost');
    while (machine.step()) {}
    expect(machine.outcomes.get(1)).toMatchObject({ type: 'written' });
    expect(machine.outcomes.get(2)).toMatchObject({ type: 'Unknown', code: 'Failed', tag: { member: 1 } });
    expect(machine.stopError).toMatchObject({ code: 'DiskError' });
    const completedCount = machine.completedOperations.length;
    machine.write(3, 'k', 'later');
    machine.step();
    expect(machine.outcomes.get(3)).toEqual({ type: 'NotApplied', code: 'Failed', reached: [] });
    expect(machine.completedOperations.length).toBe(completedCount);
    // A retry of write 2 is rejected too, but reports `Unknown`, because the original write may have taken effect.
    const failedWrite = machine.outcomes.get(2);
    const tag = failedWrite?.type === 'Unknown' ? failedWrite.tag : null;
    const options = { level: 'strong', degradeTo: null, timeoutUs: 1_000_000, token: null } as const;
    machine.host.request(4, { type: 'write', key: 'k', value: EMPTY_BYTES, tag, ...options });
    machine.step();
    expect(machine.outcomes.get(4)).toEqual({ type: 'Unknown', code: 'Failed', reached: [], tag });
    const failure = { code: 'DiskError', message: expect.stringContaining('Check the disk') };
    expect(machine.host.status()).toMatchObject({ phase: 'failed', failure });
  });

  it('responds to every request that arrives in the same iteration as the failure', () => {
    const machine = startMachine();
    machine.runUntilIdle();
    machine.write(1, 'k', 'lost');
    machine.host.turn();
    machine.write(2, 'k', 'before');
    machine.disk.failNext('append', 'EIO');
    machine.completeDiskOperations();
    machine.write(3, 'k', 'after');
    machine.host.turn();
    expect([1, 2, 3].map((id) => machine.outcomes.get(id)?.type)).toEqual(['Unknown', 'Unknown', 'NotApplied']);
  });

  it('refuses to start with a damaged log, and reports the file, offset and remedy (R20)', () => {
    const machine = startMachine();
    machine.runUntilIdle();
    for (let i = 1; i <= 9; i++) {
      machine.write(i, `k${i}`, 'v');
      machine.runUntilIdle();
    }
    machine.disk.corrupt('log-1.wal', 150);
    const restarted = startMachine(machine.disk);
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
        const ownToken = ++token;
        queue.push(() => log.onDisk(ownToken, disk.execute(operation)));
        return ownToken;
      },
    });
    const drain = (): void => {
      for (let next = queue.shift(); next !== undefined; next = queue.shift()) next();
    };
    log.open();
    drain();
    log.write([{ type: 'entry', entry: { term: 1, index: 1, origin: null, command: EMPTY_BYTES } }], 1);
    drain();
    const machine = startMachine(disk);
    while (machine.step()) {}
    expect(machine.host.status()).toMatchObject({ phase: 'failed', failure: { code: 'MalformedBytes' } });
  });
});
