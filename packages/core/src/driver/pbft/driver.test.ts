import { expect, it, vi } from 'vitest';
import { utf8 } from '../../base/bytes.ts';
import { PBFT_MESSAGE_TYPES } from '../../consensus/pbft/message.ts';
import { encodeKvRequest } from '../../kv/codec.ts';
import { KvStateMachine } from '../../kv/state-machine.ts';
import { createSigner } from '../../verification/protocols/pbft/frames.ts';
import { SimulatedDisk } from '../../verification/simulation/world/disk.ts';
import type { DiskOperation } from '../../world/world.ts';
import { PbftDriver } from './driver.ts';
import { Executor, encodeCommandBatch } from './executor.ts';

const PUT = encodeKvRequest({ type: 'put', key: utf8('key') });
const MEMBERS = [1, 2, 3, 4];

function createMember(member: number, getNowUs: () => number, send: (to: number, frame: Uint8Array) => void) {
  const disk = new SimulatedDisk();
  const operations: [number, DiskOperation][] = [];
  const stateMachine = new KvStateMachine();
  const clients = {
    onStarted() {},
    onRead() {},
    onChanged() {},
    onProposed: vi.fn(),
    onStopped: vi.fn(),
    onEvent: vi.fn(),
  };
  const driver = new PbftDriver({
    member,
    members: MEMBERS,
    directory: member,
    seals: createSigner(member),
    stateMachine,
    clients,
    world: {
      clock: { monotonicUs: getNowUs, wallMs: () => 0, wakeAt() {} },
      network: { send },
      disk: { submit: (token, operation) => void operations.push([token, operation]) },
      random: { word: () => 1 } as never,
    },
  });
  driver.start();
  return { driver, disk, operations, stateMachine, clients, isDiskStalled: false };
}

/** Starts four members, and returns one of the backups. */
function startCluster() {
  let nowUs = 0;
  const send =
    (from: number) =>
    (to: number, frame: Uint8Array): void =>
      members[to - 1]?.driver.onFrame(from, frame);
  const backup = createMember(4, () => nowUs, send(4));
  const members = [...[1, 2, 3].map((id) => createMember(id, () => nowUs, send(id))), backup];
  const run = (elapsedUs = 0): void => {
    nowUs += elapsedUs;
    for (let round = 0; round < 50; round++) {
      for (const { driver, disk, operations, isDiskStalled } of members) {
        if (!isDiskStalled)
          for (const [token, operation] of operations.splice(0)) driver.onDisk(token, disk.execute(operation));
        driver.turn();
      }
    }
  };
  /** Returns the outcome, if there is one. */
  const propose = (command = PUT): unknown => {
    const id = backup.driver.propose(command);
    run();
    return backup.clients.onProposed.mock.calls.find((call) => call[0] === id)?.[1];
  };
  run();
  return { backup, run, propose };
}

it('keeps serving after malformed frames and commands', () => {
  const { backup, propose } = startCluster();
  for (const type of ['reply', 'commit'] as const)
    backup.driver.onFrame(1, Uint8Array.of(PBFT_MESSAGE_TYPES.indexOf(type)));
  expect(propose(PUT.subarray(0, 2))).toEqual({ type: 'rejected', reason: 'NotApplied' });
  expect(propose()).toMatchObject({ type: 'applied' });
  expect(backup.driver.malformedFrames).toBe(1);
});

it('executes a malformed batch as a no-op', () => {
  const stateMachine = new KvStateMachine();
  const executor = new Executor({ member: 1, stateMachine, digest: String, ownerOf: () => 1, onApplied() {} });
  expect(executor.execute(Uint8Array.of(1), 1_000)).toHaveLength(0);
  expect(stateMachine.appliedIndex()).toBe(0);
});

it('stops once when its disk fails', () => {
  const { backup, propose } = startCluster();
  vi.spyOn(backup.disk, 'execute').mockReturnValue({ type: 'error', code: 'EIO', message: 'failed' });
  propose();
  expect(backup.clients.onStopped.mock.calls).toMatchObject([[{ code: 'DiskError' }]]);
  expect(backup.driver.status().phase).toBe('stopped');
});

it('stops instead of returning a result that differs from the others’', () => {
  const { backup, propose } = startCluster();
  const apply = backup.stateMachine.apply.bind(backup.stateMachine);
  const command = encodeKvRequest({ type: 'leaseGrant', id: 7n, ttlSeconds: 60 });
  vi.spyOn(backup.stateMachine, 'apply').mockImplementation((entry) => apply({ ...entry, command }));
  expect(propose()).toBeUndefined();
  expect(backup.clients.onStopped.mock.calls).toMatchObject([[{ code: 'Diverged' }]]);
});

it('reports a stalled disk, and its recovery', () => {
  const { backup, run, propose } = startCluster();
  backup.isDiskStalled = true;
  propose();
  for (let step = 0; step < 40; step++) run(250_000);
  backup.isDiskStalled = false;
  for (let step = 0; step < 40; step++) run(250_000);
  expect(backup.clients.onEvent.mock.calls).toEqual([[{ type: 'diskStalled' }], [{ type: 'diskResumed' }]]);
});

it('gives a sent command one unknown outcome when it gives up', () => {
  const { backup, run } = startCluster();
  const id = backup.driver.propose(PUT);
  backup.driver.turn();
  backup.driver.giveUp();
  run();
  expect(backup.clients.onProposed.mock.calls).toEqual([[id, { type: 'rejected', reason: 'Unknown' }]]);
});

it('keeps the cluster id of the first term through later terms and a snapshot', () => {
  const createExecutor = () =>
    new Executor({
      member: 1,
      stateMachine: new KvStateMachine(),
      digest: () => '',
      ownerOf: (id) => id,
      onApplied() {},
    });
  const requestTerm = (executor: ReturnType<typeof createExecutor>, clusterId: number) => {
    const batch = { boot: 1, id: 1, acknowledgedThrough: 0, requestedTerm: executor.term + 1, commands: [], clusterId };
    executor.execute(encodeCommandBatch(batch), 3);
  };
  for (const first of [0, 2 ** 32 - 1]) {
    const [founder, copy] = [createExecutor(), createExecutor()];
    requestTerm(founder, first);
    copy.install(founder.snapshot());
    expect(copy.timekeeperId).toBe(3);
    requestTerm(copy, 7);
    expect([copy.term, copy.clusterId]).toEqual([3, first]);
  }
});
