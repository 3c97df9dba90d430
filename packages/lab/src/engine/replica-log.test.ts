import type { LogView } from '@polder/core/internal';
import type { PbftProcess } from '@polder/core/protocols/internal';
import { type ProtocolTypes, RandomStreams, Timeline } from '@polder/core/simulation';
import { expect, test } from 'vitest';
import { createTestRun } from '../../test/engine/session.ts';
import { linksIsolating } from '../ring/partition.ts';
import { parseAddress } from '../run/address.ts';
import type { Change } from '../run/changes.ts';
import { Recording } from '../run/recording.ts';
import { type Scene, sceneAt } from '../run/scene.ts';
import { loadEngine, prepareRun } from './prepare-run.ts';
import { RecordedRun, type RecorderSlot } from './recorded-run.ts';

const drawLogs = (scene: Scene | null) =>
  scene?.members.map(({ log }) => log.map(({ text, isCommitted }) => `${text}${isCommitted ? '' : '?'}`).join());

test.each([
  [
    'pbft=4&seed=14&do=316008:cut1-2.2-1.1-3.3-1.1-4.4-1~316008:write1.1~316008:write2.2~1216008:cut&at=4201530',
    'x=2,x=1',
  ],
  [
    'pbft=4&seed=38&do=542275:write4.1~550579:cut3-1.1-3.3-2.2-3.3-4.4-3~711767:stop1~1075417:write4.2~1317002:write4.3~2089804:write2.4~2551663:write3.5~2851663:cut~2851663:start1&at=6000000',
    'x=1,x=2,x=3,x=4,x=5',
  ],
  ['pbft=4&seed=14&do=394436:write1.1~400018:message1-2.408531&at=5000000', 'x=1'],
  [
    'paxos=5&seed=14&do=132562:stop3~132562:start3~600000:cut2-3.3-2.2-4.4-2.2-5.5-2.1-3.3-1.1-4.4-1.1-5.5-1~600000:write2.1~600000:write3.2~1500000:cut&at=5000000',
    'x=2,x=1',
  ],
])('replicas that have caught up are drawn with the same saved writes: %s', async (query, writes) => {
  const { run, settle } = createTestRun();
  const { plan, atUs } = parseAddress(`#cluster?${query}`);
  run.open(plan, atUs, '');
  await settle();
  expect(new Set(drawLogs(run.scene.value))).toEqual(new Set([writes]));
});

/** Lists the writes of a replica without the lab's code: by the bytes of its commands. */
function listOwnWrites(process: PbftProcess | { viewLog(): LogView }) {
  const commands =
    'host' in process
      ? process.host
          .listBatches()
          .flatMap(({ sequence, requests }) =>
            sequence > process.host.status().stable ? requests.map(({ operation }) => operation) : [],
          )
      : process
          .viewLog()
          .listEntries()
          .map(({ command }) => command);
  return commands
    .flatMap((bytes) => /7\d{3}/.exec(new TextDecoder().decode(bytes))?.[0] ?? [])
    .map((value) => `x=${value}`);
}

test.each(
  (['raft', 'paxos', 'pbft'] as const).flatMap((protocol) => [1, 2, 3].map((seed) => [protocol, seed] as const)),
)(
  '%s, seed %i: under random faults, each drawn log ends with the replica’s own, and all agree in the end',
  async (protocol, seed) => {
    const members = protocol === 'pbft' ? 4 : 5;
    const setup = { protocol, members, seed, faultSource: 'none' } as const;
    const slot: RecorderSlot = { recorder: null };
    const { createRun, adapter } = await prepareRun(setup, await loadEngine(setup, null), () => slot.recorder);
    const timeline = new Timeline<ProtocolTypes>(createRun);
    const run = new RecordedRun(timeline, slot, adapter);
    const recording = new Recording(members);
    const random = new RandomStreams(seed);
    const below = (bound: number) => random.nextInt(0, 0, bound);
    const advance = (us: number) => {
      for (const untilUs = run.endUs + us; run.endUs < untilUs;) recording.add(run.run(untilUs, 400));
    };
    const apply = (change: Change) => recording.add(run.applyChange(run.endUs, change));
    const { ids } = timeline.run.simulation;
    const startAll = () =>
      ids
        .filter((id) => !timeline.run.simulation.member(id).alive)
        .forEach((member) => apply({ type: 'start', member }));
    advance(600_000);
    for (let step = 0; step < 60; step++) {
      const member = 1 + below(members);
      const choice = below(10);
      if (choice === 0) apply({ type: 'cut', links: linksIsolating([member], members) });
      else if (choice === 1) apply({ type: 'cut', links: [] });
      else if (choice < 4) startAll();
      if (choice === 2) apply({ type: below(2) ? 'stop' : 'power', member });
      if (choice >= 4) apply({ type: 'write', member, value: 7_000 + step });
      advance(20_000 + below(150_000));
      for (const { id, log, up } of sceneAt(recording, run.endUs, 0).members) {
        const process = timeline.run.simulation.member(id).process as unknown as PbftProcess;
        if (!up || process.status().phase !== 'running') continue;
        const own = [...new Set(listOwnWrites(process))].slice(-6);
        expect(log.map(({ text }) => text).slice(log.length - own.length), `step ${step}, member ${id}`).toEqual(own);
      }
    }
    startAll();
    apply({ type: 'cut', links: [] });
    advance(6_000_000);
    const logs = drawLogs(sceneAt(recording, run.endUs, 0)) ?? [];
    expect(new Set(logs).size, logs.join('\n')).toBe(1);
    expect(logs[0]).toMatch(/^x=\d+(,x=\d+){4,}$/);
  },
);
