/** The comparison of hashes between stores in memory that apply one log at their own pace. */
import { encodeVersionUpgrade, utf8 } from '@polder/core';
import { CHECKSUM_RULES, encodeKvRequest, KvStateMachine } from '@polder/core/kv';
import { expect, vi } from 'vitest';
import { Waiters } from '../../base/waiting.ts';
import { memberId64 } from '../../host/membership/cluster-members.ts';
import { testScenario } from '../../testing/simulation.test-support.ts';
import { HashExchange } from './hash-exchange.ts';
import { IntegrityMonitor } from './integrity-monitor.ts';

const IDS = [1, 2, 3];
const put = (key, value) => encodeKvRequest({ type: 'put', key: utf8(key), value: utf8(value) });

function startMember(id, simulation, cluster) {
  const { clock } = simulation;
  const machine = new KvStateMachine();
  const waiters = new Waiters(clock);
  const member = {
    applyLog() {
      for (let index = machine.appliedIndex() + 1; index <= cluster.log.length; index++) {
        const command = id === cluster.diverged && index === 2 ? put('balance', 'wrong') : cluster.log[index - 1];
        machine.apply({
          term: 1,
          index,
          origin: { member: 1, boot: 1, sequence: index, acknowledgedThrough: 0 },
          command,
        });
      }
      waiters.notify();
    },
    machine,
  };
  const openView = machine.versions.view.bind(machine.versions);
  const unreadable = (tree) =>
    new Proxy(tree, {
      get(_, name) {
        if (name === 'close') return () => tree.close();
        throw Object.assign(new Error('i/o error'), { code: 'EIO' });
      },
    });
  machine.versions.view = () => {
    const view = openView();
    return simulation.fails(0.2) ? { ...view, current: unreadable(view.current) } : view;
  };
  const host = {
    options: { self: { id }, cluster: 'test', clock, logger: simulation.createLogger(id) },
    machine,
    clusterMembers: { members: IDS.map((each) => ({ id: each, directory: 0 })), byId: Object, nameOf: String },
    links: {
      reachable: () => IDS.filter((peer) => peer !== id && !simulation.fails(0.2)),
      openChannel(_, onFrame) {
        member.onFrame = onFrame;
        return { send: (to, frame) => simulation.send(() => cluster.members[to - 1].onFrame(id, 0, frame)) };
      },
    },
    requests: { waitUntil: (condition, options) => waiters.until(condition, options) },
    status: () => ({ role: id === cluster.leader ? 'leader' : 'follower', leader: cluster.leader, isRepairing: false }),
    onClose() {},
  };
  member.monitor = new IntegrityMonitor(host, { list: () => [], raise: (alarm) => cluster.alarms.add(alarm) });
  return member;
}

function countAgreements({ members }) {
  let count = 0;
  const counter = (name, _, samples) => {
    if (name === 'polder_hash_comparisons_total') count += samples.find(([{ result }]) => result === 'agreed')[1];
  };
  for (const { monitor } of members) monitor.write({ gauge() {}, counter });
  return count;
}

async function runScenario(simulation) {
  const { clock, random } = simulation;
  const log = [encodeVersionUpgrade(CHECKSUM_RULES), put('balance', 'right')];
  const cluster = { log, leader: 1, diverged: random.pick([0, 0, 0, ...IDS]), alarms: new Set() };
  cluster.members = IDS.map((id) => startMember(id, simulation, cluster));
  for (let step = 0; step < 80; step++) {
    const compaction = { type: 'compact', revision: cluster.members[0].machine.revision(), physical: false };
    log.push(random.chance(0.15) ? encodeKvRequest(compaction) : put(`key/${step % 7}`, `${step}`));
    for (const { applyLog } of cluster.members) if (random.chance(0.6)) simulation.send(applyLog);
    if (random.chance(0.03)) cluster.leader = random.pick(IDS);
    await clock.advance(random.intBelow(600));
  }
  simulation.isFaulty = false;
  for (const { applyLog } of cluster.members) applyLog();
  const alarm = memberId64('test', cluster.diverged);
  const hasVerdict = () => (cluster.diverged === 0 ? countAgreements(cluster) > 0 : cluster.alarms.has(alarm));
  for (let second = 0; second < 400 && !hasVerdict(); second++) await clock.advance(1_000);
  // Two hashes that differ raise an alarm that names no member.
  const falseAlarms = [...cluster.alarms].filter((each) => cluster.diverged === 0 || ![0n, alarm].includes(each));
  expect(falseAlarms, 'no sound member is accused').toEqual([]);
  if (cluster.diverged !== 0) expect(countAgreements(cluster), 'different data never agree').toBe(0);
  expect(hasVerdict(), 'a verdict follows the faults').toBe(true);
}

function fillMissingHashes(choose) {
  const { collect } = HashExchange.prototype;
  return vi.spyOn(HashExchange.prototype, 'collect').mockImplementation(async function (peers) {
    const round = await collect.call(this, peers);
    for (const id of IDS) round?.hashes.set(id, round.hashes.get(id) ?? choose([...round.hashes.values()]));
    return round;
  });
}

testScenario(
  'only diverged data raise the alarm, despite lost messages, leader changes and disk errors (I6)',
  runScenario,
  [
    ['takes a missing hash for 0', () => fillMissingHashes(() => 0), 'no sound member is accused'],
    ['takes silence for agreement', () => fillMissingHashes(([hash]) => hash), 'different data never agree'],
  ],
);
