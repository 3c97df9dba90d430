import { describe, expect, it } from 'vitest';
import { EMPTY_BYTES } from '../base/bytes.ts';
import { Log } from '../log/index.ts';
import { SimulatedDisk } from '../verification/simulation/world/disk.ts';
import { Machine } from './machine.test-support.ts';

function startMachine(disk = new SimulatedDisk()): Machine {
  let nowMs = 1_000;
  return new Machine(disk, () => nowMs++);
}

describe('a host of registers that fails', () => {
  it('after an I/O error settles requests in flight, rejects later ones, and writes nothing more (R24)', () => {
    const machine = startMachine();
    machine.rest();
    machine.write(1, 'k', 'kept');
    machine.rest();
    machine.disk.failNext('append', 'EIO');
    machine.write(2, 'k', 'lost');
    while (machine.step()) {}
    expect(machine.answers.get(1)).toMatchObject({ type: 'written' });
    expect(machine.answers.get(2)).toMatchObject({ type: 'Unknown', code: 'Failed', tag: { member: 1 } });
    expect(machine.stopped).toMatchObject({ code: 'DiskError' });
    const submitted = machine.done.length;
    machine.write(3, 'k', 'later');
    machine.step();
    expect(machine.answers.get(3)).toEqual({ type: 'NotApplied', code: 'Failed', reached: [] });
    expect(machine.done.length).toBe(submitted);
    // Only the repetition is rejected. The outcome of the first write stays unknown.
    const lost = machine.answers.get(2);
    const tag = lost?.type === 'Unknown' ? lost.tag : null;
    const terms = { level: 'strong', degradeTo: null, timeoutUs: 1_000_000, token: null } as const;
    machine.host.request(4, { type: 'write', key: 'k', value: EMPTY_BYTES, tag, ...terms });
    machine.step();
    expect(machine.answers.get(4)).toEqual({ type: 'Unknown', code: 'Failed', reached: [], tag });
    const failure = { code: 'DiskError', message: expect.stringContaining('Check the disk') };
    expect(machine.host.status()).toMatchObject({ phase: 'failed', failure });
  });

  it('also answers requests that arrive in the same iteration as the failure, before or after it', () => {
    const machine = startMachine();
    machine.rest();
    machine.write(1, 'k', 'lost');
    machine.host.turn();
    machine.write(2, 'k', 'before');
    machine.disk.failNext('append', 'EIO');
    machine.complete();
    machine.write(3, 'k', 'after');
    machine.host.turn();
    expect([1, 2, 3].map((id) => machine.answers.get(id)?.type)).toEqual(['Unknown', 'Unknown', 'NotApplied']);
  });

  it('does not run with a damaged log, and says which file is damaged, where, and what to do (R20)', () => {
    const machine = startMachine();
    machine.rest();
    for (let i = 1; i <= 9; i++) {
      machine.write(i, `k${i}`, 'v');
      machine.rest();
    }
    machine.disk.corrupt('log-1.wal', 150);
    const again = startMachine(machine.disk);
    again.write(1, 'k', 'v');
    while (again.step()) {}
    again.write(2, 'k', 'v');
    again.host.turn();
    expect(again.host.status().failure).toMatchObject({
      code: 'CorruptLog',
      message: expect.stringContaining('log-1'),
    });
    expect(again.answers.get(2)).toMatchObject({ type: 'NotApplied', code: 'Failed' });
  });

  it('does not run with a log that contains unknown records', () => {
    const disk = new SimulatedDisk();
    const queue: (() => void)[] = [];
    let token = 0;
    const log: Log = new Log({
      submit: (operation) => {
        const own = ++token;
        queue.push(() => log.onDisk(own, disk.execute(operation)));
        return own;
      },
    });
    const rest = (): void => {
      for (let next = queue.shift(); next !== undefined; next = queue.shift()) next();
    };
    log.open();
    rest();
    log.write([{ type: 'entry', entry: { term: 1, index: 1, origin: null, command: EMPTY_BYTES } }], 1);
    rest();
    const machine = startMachine(disk);
    while (machine.step()) {}
    expect(machine.host.status()).toMatchObject({ phase: 'failed', failure: { code: 'MalformedBytes' } });
  });
});
