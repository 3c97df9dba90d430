/** Tests that caching the exposed states never hides a change from `always` or `settled`. */
import { aimAt, crash, scenario, seconds } from '@polder/core/simulation';
import { describe, expect, it, vi } from 'vitest';
import { runProgram as runPrintingProgram } from '../../test/node/run-program.ts';
import type { Client } from '../node/program.ts';
import { play } from '../runner/run.ts';
import type { States } from './host.ts';
import { nodes } from './nodes.ts';
import { programs } from './protocol.ts';

/** With the option `print`, nothing is cached. */
const runProgram: typeof runPrintingProgram = (source, options) =>
  runPrintingProgram(source, { print: undefined as never, ...options });
/** A host whose events do not involve member 1. */
const sources = { ticker: 'setInterval(() => {}, 10);' };
const IDLE = 'setInterval(() => {}, 60_000);';
const never = (isBad: (states: States<unknown>) => boolean) => [
  { name: 'Rule', holds: (states: States<unknown>) => !isBad(states) || 'bad' },
];

describe('an invariant', () => {
  it.each([
    ['an event that calls no host function', 'setTimeout(() => (isBad = true), 100);'],
    ['the wall clock', 'const start = Date.now(); polder.expose(() => Date.now() - start >= 100);'],
    ['the monotonic clock', 'polder.expose(() => performance.now() >= 100);'],
  ])('sees a state change at once that comes from %s', async (_, source) => {
    const { report } = await runProgram(`let isBad = false; polder.expose(() => isBad); ${source} ${IDLE}`, {
      sources,
      always: never(([state]) => state === true),
    });
    expect(report.violation?.atUs).toBeLessThan(seconds(0.15));
  });

  it('sees a state that lasts for one event', async () => {
    const { report } = await runProgram(
      'let count = 0; polder.expose(() => count); for (let i = 0; i < 3; i++) setTimeout(() => count++, 10); setInterval(() => {}, 10);',
      { always: never(([count]) => count === 2) },
    );
    expect(report.violation?.rule).toBe('Rule');
  });

  it('sees a member go down', async () => {
    let wasUp = false;
    const { report } = await runProgram(`polder.expose(() => 'up'); ${IDLE}`, {
      sources,
      members: 3,
      faults: [aimAt('members', crash())],
      faultPhaseUs: seconds(5),
      always: never((states) => {
        const isUp = states.slice(0, 3).every((state) => state === 'up');
        wasUp ||= isUp;
        return wasUp && !isUp;
      }),
    });
    const firstCrash = report.faultTimes.find(({ fault }) => fault.type === 'crash');
    expect(report.violation?.atUs).toBeLessThan((firstCrash?.atUs ?? 0) + seconds(0.02));
  });

  it('sees what an operation has noted in a variable of the scenario', async () => {
    let count = 0;
    const { report } = await runProgram(IDLE, { operation: () => ++count, always: never(() => count === 2) });
    expect(report.violation?.rule).toBe('Rule');
  });

  it('sees what an operation has noted between two of its requests', async () => {
    let stage = 0;
    const operation = async (_: unknown, { fetch }: Client) => {
      for (stage = 0; stage < 3; stage++) await (await fetch('http://localhost/')).text();
      return null;
    };
    const server =
      "import { createServer } from 'node:http'; createServer((_, response) => response.end()).listen(80);";
    const { report } = await runProgram(server, { operation, always: never(() => stage === 2) });
    expect(report.violation?.rule).toBe('Rule');
  });

  it('is checked at the end, even if no state has changed', async () => {
    let isOver = false;
    const replicas = programs({
      name: 'late',
      members: 1,
      start: (host) => {
        host.setTimer(100_000, () => (isOver = true));
        return { onFrame: () => {}, onOperation: () => {} };
      },
      always: never(() => isOver),
    });
    expect((await play(scenario({ replicas, faultPhaseUs: seconds(1) }), 1)).violation?.rule).toBe('Rule');
  });

  it('sees what `print` has noted for a single event', async () => {
    let lineCount = 0;
    const { report } = await runProgram(`setInterval(() => console.log('hello'), 100);`, {
      print: () => ++lineCount,
      always: never(() => lineCount === 2),
    });
    expect(report.violation?.rule).toBe('Rule');
  });

  it('is not called for events that change no state', async () => {
    const isBad = vi.fn(() => false);
    const { report } = await runProgram("polder.expose(() => 'same'); setInterval(() => {}, 1);", {
      always: never(isBad),
    });
    expect(report.events).toBeGreaterThan(500);
    expect(isBad.mock.calls.length).toBeLessThan(10);
  });

  it('sees the state of one node change in the event of another', async () => {
    let isBad = false;
    const replicas = nodes({
      name: 'neighbors',
      members: 2,
      program: (node) => {
        node.expose(() => node.id === 'n1' && isBad);
        node.on('init', async () => {
          if (node.id === 'n1') return {};
          await node.sleep(100);
          isBad = true;
          return {};
        });
      },
      always: never(([state]) => state === true),
    });
    const { violation } = await play(scenario({ replicas, faultPhaseUs: seconds(1) }), 1);
    expect(violation?.atUs).toBeLessThan(seconds(0.15));
  });
});

it.each([
  ['a state that reads the clock', true],
  ['a variable of the scenario', false],
])('ends a run as soon as %s has settled', async (_, readsState) => {
  let tickCount = 0;
  const replicas = programs({
    name: 'clock',
    members: 2,
    start: (host) => {
      const startUs = host.nowUs();
      const tick = (): void => {
        tickCount++;
        host.setTimer(10_000, tick);
      };
      if (host.member === 2) tick();
      return {
        onFrame: () => {},
        onOperation: () => {},
        state: () => readsState && host.member === 1 && host.nowUs() - startUs > seconds(2),
      };
    },
    settled: readsState
      ? ([isLate]) => (isLate === true ? null : 'too early')
      : () => (tickCount > 200 ? null : 'too early'),
  });
  const waiting = scenario({ replicas, faultPhaseUs: seconds(1) }).eventually('late', { withinUs: seconds(10) });
  const { violation, simulatedUs } = await play(waiting, 1);
  expect(violation).toBeNull();
  expect(simulatedUs).toBeLessThan(seconds(2.1));
});

it.each([
  ['set a timer', 'void setTimeout(() => {}, 1)'],
  ['drew a random number', 'Math.random()'],
  ['sent a message', "void socket.write('hello')"],
  ['used its disk', "void mkdirSync('data')"],
])('names `expose` if a member %s in its callback', async (action, effect) => {
  const source = `import { mkdirSync } from 'node:fs';
    import { connect } from 'node:net';
    const socket = connect(80, 'peer');
    setTimeout(() => polder.expose(() => ${effect}), 100);`;
  const peer = "import { createServer } from 'node:net'; createServer(() => {}).listen(80);";
  await expect(runProgram(source, { sources: { peer }, always: never(() => false) })).rejects.toThrow(
    `Member 1 ${action} in the callback of \`expose\``,
  );
});
