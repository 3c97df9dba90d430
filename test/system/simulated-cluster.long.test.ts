/** The shipped member inside the simulator, as users run it. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { formatStory } from '@polder/core/simulation/internal';
import { simulatedCluster } from '@polder/server';
import { temporaryDirectory } from '@polder/test-support/directories';
import { collectGarbage } from '@polder/test-support/garbage';
import { sampleCases } from '@polder/test-support/seeds';
import { root } from '@polder/test-support/tree';
import {
  aimAt,
  blackout,
  crash,
  directWorkload,
  disk,
  leaderChurn,
  linearizable,
  narrateRun,
  play,
  program,
  restartAll,
  rollingRestart,
  scenario,
  seconds,
} from '@polder/testing';
import { expect, test } from 'vitest';

const TIMING = { timeScaleUs: seconds(0.6), faultPhaseUs: seconds(8), thinkUs: seconds(0.3), timeoutUs: seconds(15) };
const SERVICE = `
import { createServer } from 'node:http';
import { connect } from '${root}/packages/client/dist/index.js';
const store = await connect(process.env.POLDER.split(','), { timeout: '1m' });
await store.lock(process.env.MEMBER).catch(() => {});
createServer((request, response) => {
  const value = request.url.slice(1);
  const result = value === 'null' ? store.get('x').then(({ entry }) => entry?.text) : store.put('x', value).then(() => value);
  result.then((text) => response.end(text ?? 'null'), () => response.destroy());
}).listen(80);`;

function writeProgram(source: string): string {
  const file = join(temporaryDirectory(), 'main.mjs');
  writeFileSync(file, source);
  return file;
}

async function createScenario(options = {}) {
  const { hosts, endpoints } = simulatedCluster(options);
  const replicas = await program(writeProgram(SERVICE), {
    members: 4,
    hosts,
    env: () => ({ POLDER: endpoints.join() }),
    operation: async ({ value }, { fetch }) => (await fetch(`http://localhost/${JSON.stringify(value)}`)).json(),
  });
  const workload = directWorkload('register', 'register', ({ draw, fresh }) =>
    draw(2) === 0 ? { f: 'read', key: 'x', value: null } : { f: 'write', key: 'x', value: fresh() },
  );
  return scenario({ replicas, clients: 2, ...TIMING })
    .workload(workload)
    .check(linearizable());
}

const listVictims = ({ faultTimes }, type: string): number[] => [
  ...new Set<number>(faultTimes.flatMap(({ fault }) => (fault.type === type ? [fault.member] : []))),
];

test.each(
  sampleCases(
    [
      ['raft', 1],
      ['paxos', 2],
    ],
    1,
  ),
)('under %s, damage hits one of three members, which need no operator (seed %i)', async (consensus, seed) => {
  const sources = [disk.lost(), disk.lost(), blackout()].map((source) => aimAt('polder', source));
  const withFaults = (await createScenario({ consensus })).faults(...sources);
  const report = await play(withFaults, seed);
  expect(report.violation).toBeNull();
  expect(listVictims(report, 'wipe')).toHaveLength(1);
  expect((await play(withFaults, seed)).hash).toBe(report.hash);
});

test.each([
  ['polder', 'crash', [crash(), leaderChurn(), restartAll()], [5, 6, 7]],
  ['members', 'crash', [crash(), leaderChurn(), restartAll()], [1, 2, 3, 4]],
  ['polder', 'terminate', [rollingRestart()], [5, 6, 7]],
])('faults that aim at %s %s only its hosts', async (group, type, sources, ids) => {
  const report = await play((await createScenario()).faults(...sources.map((source) => aimAt(group, source))), 1);
  expect(report.violation).toBeNull();
  expect(listVictims(report, type)).not.toEqual([]);
  expect(ids).toEqual(expect.arrayContaining(listVictims(report, type)));
});

test('a finished run with gRPC clients can be collected', async () => {
  const withFaults = (await createScenario()).faults(crash());
  const simulations: WeakRef<object>[] = [];
  for (const seed of [1, 2, 3])
    await play(withFaults, seed, { onBegin: ({ simulation }) => void simulations.push(new WeakRef(simulation)) });
  const countSurvivors = (): number => {
    collectGarbage();
    return simulations.filter((each) => each.deref() !== undefined).length;
  };
  // The driver keeps the last run.
  await expect.poll(countSurvivors, { timeout: 10_000 }).toBeLessThanOrEqual(1);
});

test.each([
  ['index.js', "startMember({ dataDirectory: '/data', storage: 'lmdb' })", 'Omit the option storage'],
  ['sqlite/index.js', "replicatedSqlite({ dataDirectory: '/data' })", 'is not simulated'],
])('what cannot be simulated says so: %s', async (entry, call, advice) => {
  const file = writeProgram(`import * as api from '${root}/packages/server/dist/${entry}'; await api.${call};`);
  const replicas = await program(file, { members: 1, operation: () => null });
  expect((await play(scenario({ replicas }), 1)).skipReason).toContain(advice);
});

test('invalid options are rejected before a run', () => {
  for (const options of [{ members: 0 }, { consensus: 'pbft' }, { timing: { heartbeatUs: 'x' } }, { size: 3 }])
    expect(() => simulatedCluster(options)).toThrow(
      expect.objectContaining({ code: expect.stringMatching(/^Invalid/) }),
    );
});

test('initial registers may be bytes', async () => {
  const initial = { array: Uint8Array.of(9, 0, 255).subarray(1), buffer: Buffer.from([128]), text: 'a' };
  const { hosts, endpoints } = simulatedCluster({ members: 1, registers: { initial } });
  const file = writeProgram(`
    import { connect } from '${root}/packages/client/dist/index.js';
    const { registers } = await connect(${JSON.stringify(endpoints)}, { timeout: '1m' });
    for (const key of ['array', 'buffer', 'text']) console.log((await registers.read(key)).entry.bytes.join());`);
  const lines: string[] = [];
  const print = (line: string): void => void lines.push(line.replace(/.*: /, ''));
  await play(
    scenario({ replicas: await program(file, { members: 1, hosts, operation: () => null, print }), ...TIMING }),
    1,
  );
  expect(lines).toEqual(['0,255', '128', '97']);
});

test('a story tells what became of each call to the cluster', async () => {
  const { hosts, endpoints } = simulatedCluster({ members: 1 });
  const file = writeProgram(`
    import { connect, key, put } from '${root}/packages/client/dist/index.js';
    const store = await connect(${JSON.stringify(endpoints)}, { timeout: '1m' });
    for (const _ of [1, 2]) await store.txn([key('a').isAbsent()], [put('a', '50'), put('b', '50')]);
    await store.get('a', { revision: 999 });`);
  const replicas = await program(file, { members: 1, hosts, operation: () => null });
  const { story } = await narrateRun(scenario({ replicas, clients: 1, ...TIMING }), 1);
  expect(formatStory(story, { members: 2, widthColumns: 2_000 })).toMatch(
    /Txn `a a 50 b 50`.*\(succeeded\).*\(a condition was false\).*gRPC error 11: .*future revision/s,
  );
});

test('a host without a file is named', async () => {
  const hosts = { cluster: simulatedCluster().hosts };
  await expect(program(writeProgram(''), { members: 1, hosts, operation: () => null })).rejects.toThrow('"cluster"');
});
