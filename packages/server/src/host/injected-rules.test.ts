/**
 * Mutation tests inject bugs by passing modified *rules* (a protocol's decision functions, such as `mayCommit`) to a
 * replica or its driver. This file checks that modified rules can never reach a real member.
 */
import { PROTOCOLS, RAFT_RULES } from '@polder/core/internal';
import { afterEach, expect, test, vi } from 'vitest';
import { LocalNetwork, startMember, startReplicated } from '../index.ts';

afterEach(() => {
  vi.restoreAllMocks();
});

test.each(['rules', 'logRules', 'snapshotRules', 'checkpointRules'])('a member rejects the option %s', async (name) => {
  const options = { name: 'm1', [name]: { ...RAFT_RULES, mayGrantVote: () => true } };
  const rejection = { code: 'InvalidOptions', message: expect.stringContaining(name) };
  await expect(startMember(options)).rejects.toMatchObject(rejection);
  const stateMachine = () => ({ apply: (command: number) => command, snapshot: () => 0, restore() {}, view: () => 0 });
  await expect(startReplicated({ ...options, stateMachine })).rejects.toMatchObject(rejection);
});

test('a member uses the unmodified RAFT_RULES to decide what to commit', async () => {
  const mayCommit = vi.spyOn(RAFT_RULES, 'mayCommit');
  await using member = await startMember({ name: 'm1' });
  await member.put('key', 'value');
  expect(mayCommit).toHaveBeenCalled();
  for (const rules of mayCommit.mock.contexts) expect(rules).toBe(RAFT_RULES);
});

test.each(['raft', 'paxos', 'pbft'] as const)('a member passes no custom rules to its %s driver', async (consensus) => {
  const newDriver = vi.spyOn(PROTOCOLS[consensus], 'newDriver');
  await using _member = await startMember({ name: 'm1', consensus, network: new LocalNetwork() });
  const optionNames = newDriver.mock.calls.flatMap(([common, replica]) => Object.keys({ ...common, ...replica }));
  expect(optionNames).toContain('stateMachine');
  expect(optionNames.filter((name) => /rules$/i.test(name))).toEqual([]);
});
