/** Runs the server's own classes under virtual time, over a network that loses, delays and duplicates messages. */
import { setImmediate } from 'node:timers/promises';
import { seedCount } from '@polder/test-support/seeds';
import { expect, it, onTestFinished } from 'vitest';
import { sleep } from '../src/base/waiting.ts';
import { SeededRandom } from './sqlite/seeded-random.ts';

class VirtualClock {
  #nowMs = 1;
  /** The next timer is the last. */
  #timers = [];

  nowMs = () => this.#nowMs;
  wallMs = this.nowMs;

  after(delayMs, callback) {
    const timer = { atMs: this.#nowMs + delayMs, callback };
    this.#timers.splice(this.#timers.findLastIndex(({ atMs }) => atMs > timer.atMs) + 1, 0, timer);
    return () => {
      timer.callback = null;
    };
  }

  every(intervalMs, task) {
    const repeat = () => {
      cancel = this.after(intervalMs, repeat);
      task();
    };
    let cancel = this.after(intervalMs, repeat);
    return () => cancel();
  }

  soon(callback) {
    this.after(0, callback);
  }

  async advance(durationMs) {
    const endMs = this.#nowMs + durationMs;
    for (await setImmediate(); this.#timers.at(-1)?.atMs <= endMs; await setImmediate()) {
      const { atMs, callback } = this.#timers.pop();
      this.#nowMs = atMs;
      callback?.();
    }
    this.#nowMs = endMs;
  }
}

export class Simulation {
  clock = new VirtualClock();
  trace = [];
  isFaulty = true;

  constructor(seed) {
    this.random = new SeededRandom(seed);
  }

  record(...event) {
    this.trace.push(JSON.stringify([this.clock.nowMs(), ...event]));
  }

  fails(probability) {
    return this.isFaulty && this.random.chance(probability);
  }

  /** The latency of a message or a disk. */
  delay() {
    return sleep(this.clock, this.random.intBetween(1, this.fails(0.05) ? 3_000 : 20));
  }

  send(deliver) {
    if (!this.fails(0.15)) void this.delay().then(deliver);
    if (this.fails(0.05)) void this.delay().then(deliver);
  }

  createLogger(name) {
    const entries = ['debug', 'info', 'warn', 'error', 'fatal'].map((level) => [
      level,
      (fields) => this.record(name, level, fields.code),
    ]);
    return Object.fromEntries(entries);
  }
}

/** Declares the tests of a scenario. Each bug is a title, a function that returns a spy, and the violation that it causes. */
export function testScenario(title, scenario, bugs) {
  async function run(seed) {
    const simulation = new Simulation(seed);
    await scenario(simulation).catch((cause) => {
      throw new Error(`Seed ${seed}: ${cause.message}`, { cause });
    });
    return simulation.trace;
  }

  async function search(seeds) {
    for (let seed = 1; seed <= seeds; seed++) await run(seed);
  }

  it(title, () => search(seedCount({ sample: 100, full: 1_000 })));

  it('a seed replays identically', async () => {
    for (const seed of [1, 2, 3]) expect(await run(seed)).toEqual(await run(seed));
    expect(await run(1)).not.toEqual(await run(2));
  });

  it.each(bugs)('the search catches a member that %s', async (_, inject, violation) => {
    const spy = inject();
    onTestFinished(() => spy.mockRestore());
    await expect(search(200)).rejects.toThrow(violation);
  });
}
