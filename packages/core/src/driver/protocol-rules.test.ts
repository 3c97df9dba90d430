/**
 * The zoo (the collection of injected bugs) works by replacing protocol rules. Production drivers must use the
 * unmodified rules.
 */
import { expect, test, vi } from 'vitest';
import { PAXOS_RULES } from '../consensus/paxos/index.ts';
import { PBFT_RULES } from '../consensus/pbft/index.ts';
import { RAFT_RULES } from '../consensus/raft/index.ts';
import { KvStateMachine } from '../kv/state-machine.ts';
import type { DiskOperation, World } from '../world/world.ts';
import { type ProtocolName, protocolOf } from './protocols.ts';

const ITERATIONS = 50;
const ITERATION_US = 100_000;

/** Runs a single member on an empty disk for longer than an election takes. */
function runSingleMember(protocol: ProtocolName): void {
  let nowUs = 0;
  const pendingDiskOperations: [token: number, operation: DiskOperation][] = [];
  const random = { word: () => 1, below: () => 0 } as never;
  const world: World = {
    clock: { monotonicUs: () => nowUs, wallMs: () => 0, wakeAt() {} },
    network: { send() {} },
    disk: { submit: (...submitted) => void pendingDiskOperations.push(submitted) },
    random,
  };
  const clients = {
    onStarted() {},
    onStopped(error: Error) {
      throw error;
    },
  } as never;
  const identity = { member: 1, directory: 1 };
  const driver = protocolOf(protocol).newDriver(
    { ...identity, world, stateMachine: new KvStateMachine(), clients },
    { ...identity, members: [1], random },
    { digest: () => '', sign: () => new Uint8Array(), verify: () => true },
  );
  driver.start();
  for (let iteration = 0; iteration < ITERATIONS; iteration++, nowUs += ITERATION_US) {
    for (const [token, { type }] of pendingDiskOperations.splice(0))
      driver.onDisk(token, type === 'list' ? { type: 'names', names: [] } : { type: 'done' });
    driver.onWake();
    driver.turn();
  }
}

test.each([
  ['raft', RAFT_RULES, () => vi.spyOn(RAFT_RULES, 'majority')],
  ['paxos', PAXOS_RULES, () => vi.spyOn(PAXOS_RULES, 'majority')],
  ['pbft', PBFT_RULES, () => vi.spyOn(PBFT_RULES, 'faults')],
] as const)(
  'a %s driver uses the original protocol rules, not a modified copy',
  (protocol, originalRules, spyOnRule) => {
    const ruleSpy = spyOnRule();
    try {
      runSingleMember(protocol);
      expect(ruleSpy).toHaveBeenCalled();
      for (const rules of ruleSpy.mock.contexts) expect(rules).toBe(originalRules);
    } finally {
      ruleSpy.mockRestore();
    }
  },
);
