import { expect, it } from 'vitest';
import { ByteReader, text, utf8 } from '../../../base/bytes.ts';
import { KvStateMachine } from '../../../kv/state-machine.ts';
import { Simulation } from '../../simulation/simulation.ts';
import type { StoreOutcome } from '../store/types.ts';
import { type PbftStoreTypes, pbftStore } from './replicated-store.ts';

const SECOND_US = 1_000_000;
const ALL_MEMBERS = [1, 2, 3, 4];

/**
 * Returns four hosts, each of which can be started with any member list. Invariant checks are disabled, because they
 * assume a single cluster.
 */
function createHosts() {
  const memberLists = new Map<number, readonly number[]>();
  const protocol = pbftStore(ALL_MEMBERS.length);
  const begin: typeof protocol.begin = (context) => {
    const run = protocol.begin(context);
    const originalCreateProcess = run.createProcess.bind(run);
    run.createProcess = (environment) =>
      originalCreateProcess({ ...environment, members: memberLists.get(environment.member) ?? [environment.member] });
    return run;
  };
  const simulation = new Simulation<PbftStoreTypes>({ seed: 7, protocol: { ...protocol, begin }, rules: new Set() });
  const outcomes = new Map<number, StoreOutcome['type']>();
  simulation.attach({
    onTimer: () => {},
    onOutcome: (id, { type }) => outcomes.set(id, type),
    save: () => {},
    load: () => {},
  });
  for (const id of ALL_MEMBERS) simulation.wipe(id);
  return {
    start: (hostIds: readonly number[], memberList: readonly number[]): void => {
      for (const member of hostIds) {
        memberLists.set(member, memberList);
        simulation.restart(member);
      }
      simulation.run(SECOND_US);
    },
    stop: (...members: readonly number[]): void => {
      for (const member of members) simulation.crash(member);
    },
    write: (member: number, key: string): boolean => {
      const request = { type: 'put', key: utf8(key), value: utf8('') } as const;
      const id = simulation.sendRequest(member, { kind: 'propose', request });
      simulation.runUntil(() => outcomes.has(id), 3 * SECOND_US);
      return outcomes.get(id) === 'applied';
    },
    keys: (member: number): readonly string[] => {
      const machine = new KvStateMachine();
      machine.load(new ByteReader(simulation.member(member).stateBytes() ?? expect.fail('the member is down')));
      const result = machine.query({ type: 'range', key: utf8('\0'), rangeEnd: utf8('\0') });
      if (result.type === 'error' || result.response.type !== 'range') expect.fail('the keys cannot be read');
      return result.response.kvs.map(({ key }) => text(key));
    },
  };
}

it('a one-member cluster ignores an enlarged member list; the others form a new cluster (PB26)', () => {
  const { start, stop, write, keys } = createHosts();
  start([1], [1]);
  expect(write(1, 'old')).toBe(true);
  stop(1);
  start(ALL_MEMBERS, ALL_MEMBERS);
  // Write enough for several checkpoints. If member 1 had joined, a state transfer would replace its data.
  for (let i = 0; i < 40; i++) expect(write(2, `new ${i % 3}`)).toBe(true);
  expect(keys(1)).toEqual(['old']);
  expect([write(1, 'older'), keys(1)]).toEqual([true, ['old', 'older']]);
  expect(keys(3)).toEqual(['new 0', 'new 1', 'new 2']);
});

it('members keep their data and their quorum if the member list shrinks (PB26)', () => {
  const { start, stop, write, keys } = createHosts();
  start(ALL_MEMBERS, ALL_MEMBERS);
  expect(write(1, 'old')).toBe(true);
  stop(...ALL_MEMBERS);
  start([1], [1]);
  expect(write(1, 'alone')).toBe(false);
  start([2, 3], [2, 3]);
  expect(write(2, 'together')).toBe(true);
  expect(keys(3)).toEqual(expect.arrayContaining(['old', 'together']));
});
