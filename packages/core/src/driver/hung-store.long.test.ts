import { expect, it } from 'vitest';
import { defined } from '../base/assert.ts';
import { utf8 } from '../base/bytes.ts';
import { encodeKvRequest } from '../kv/codec.ts';
import { KvStateMachine } from '../kv/state-machine.ts';
import { SimulatedDisk } from '../verification/simulation/world/disk.ts';
import type { DiskOperation } from '../world/world.ts';
import { protocolOf } from './protocols.ts';

const IDS = [1, 2, 3];
const PUT = encodeKvRequest({ type: 'put', key: utf8('key'), value: new Uint8Array(2 ** 20) });
const ignore = () => undefined;

function startCluster(consensus: 'raft' | 'paxos') {
  let nowUs = 0;
  const members = IDS.map((member) => {
    const operations: [number, DiskOperation][] = [];
    const stateMachine = Object.assign(new KvStateMachine(), { mayApply: true });
    const send = (to: number, frame: Uint8Array): void => {
      const receiver = defined(members[to - 1], 'a member');
      receiver.receivedBytes += frame.length;
      receiver.driver.onFrame(member, frame);
    };
    const random = { word: () => member, below: (_: number, bound: number) => Math.floor((bound * member) / 4) };
    const world = {
      clock: { monotonicUs: () => nowUs, wallMs: () => 0, wakeAt: ignore },
      network: { send },
      disk: { submit: (token: number, operation: DiskOperation) => operations.push([token, operation]) },
      random,
    };
    const clients = { onStarted: ignore, onProposed: ignore, onStopped: expect.unreachable };
    const identity = { member, directory: member };
    const options = { ...identity, world, stateMachine, clients, snapshotBytes: Infinity };
    const driver = protocolOf(consensus).newDriver(
      options as never,
      { ...identity, members: IDS, random } as never,
      null,
    );
    driver.start();
    return { driver, operations, stateMachine, disk: new SimulatedDisk(), receivedBytes: 0 };
  });
  const run = (ms: number) => {
    for (let step = 0; step < ms; step++, nowUs += 1_000) {
      for (const { driver, disk, operations } of members) {
        for (const [token, operation] of operations.splice(0)) driver.onDisk(token, disk.execute(operation));
        driver.onWake();
        driver.turn();
      }
    }
  };
  run(3_000);
  const find = (role: string) =>
    defined(
      members.find(({ driver }) => driver.status().role === role),
      role,
    );
  return { run, leader: find('leader'), follower: find('follower') };
}

it.each(['raft', 'paxos'] as const)(
  'a %s follower whose store hangs takes 64 MiB of entries, and the rest later',
  (consensus) => {
    const { run, leader, follower } = startCluster(consensus);
    const before = follower.driver.status();
    follower.stateMachine.mayApply = false;
    for (let count = 0; count < 72; count++, run(10)) leader.driver.propose(PUT);
    follower.receivedBytes = 0;
    run(3_000);
    expect(leader.driver.status().appliedIndex - before.lastIndex).toBe(72);
    expect(follower.driver.status().lastIndex - before.lastIndex).toBeOneOf([64, 65]);
    expect(follower.driver.status()).toMatchObject({ term: before.term, leader: before.leader });
    // At most one window of copies for each heartbeat.
    expect(follower.receivedBytes).toBeLessThan(30 * 4 * PUT.length);

    follower.stateMachine.mayApply = true;
    run(3_000);
    expect(follower.driver.status().appliedIndex - before.lastIndex).toBe(72);
  },
);
