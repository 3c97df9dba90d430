import { afterAll, expect, it } from 'vitest';
import { CausalService, LocalNetwork, startMember, startReplicated } from '../../index.ts';
import { writeEtcdFile } from '../../storage/backup/etcd-file.ts';
import { resetPassword } from './reset-password.ts';

/** Disables type checking for a value, to mimic a JavaScript caller that passes the wrong type. */
const untyped = (value?: unknown) => value as never;

class Counter {
  apply = (amount: number) => amount;
  snapshot = () => 1;
  restore = () => {};
  view = () => 1;
}

const network = new LocalNetwork();
const member = await startMember({ name: 'a', members: [{ name: 'a', id: 1 }], network });
const counter = await startReplicated({ stateMachine: () => new Counter() });
const session = await counter.session();
afterAll(() => Promise.all([member.close(), counter.close()]));

const invalidCalls: [problem: string, call: () => unknown][] = [
  ["but is missing. Nothing was changed. Usage: network.cut('a')", () => network.cut(untyped())],
  ["but is an object. Nothing was changed. Usage: network.heal('a')", () => network.heal(untyped(member))],
  ['No member named z was started on this network. Its members are a.', () => network.heal('z')],
  ['a group must be a list, but is "a"', () => network.partition(untyped('a'), untyped('b'))],
  ['a group must be a list, but is missing', () => network.partition()],
  ['Member a is named twice', () => network.partition(['a'], ['a'])],
  ['options.members[0] lacks name', () => startMember({ name: 'a', members: [untyped({ id: 1 })] })],
  ['is a class. The member was not started. Usage:', () => startReplicated(untyped({ stateMachine: Counter }))],
  ['the method apply, but its result is missing', () => startReplicated(untyped({ stateMachine: () => {} }))],
  ['the name of a member must be a string', () => member.membership.remove(untyped())],
  ['options must be an object, but is 5', () => member.keepAlive(1n, untyped(5))],
  ['options has no field "deadline"', () => session.close(untyped({ deadline: 5 }))],
  ['options.local must be true or false', () => counter.backup('never-written', untyped({ local: 'no' }))],
  ['options must be an object with process, file', () => new CausalService(untyped('orders'))],
  ['password must be a string. Nothing', () => resetPassword(member, 'root', untyped(1234), untyped())],
  ['to must be a string', () => writeEtcdFile('backup', untyped())],
];

it.each(invalidCalls)('rejects an invalid argument: %s', async (problem, call) => {
  await expect(Promise.resolve().then(call)).rejects.toMatchObject({
    code: expect.stringMatching(/^(Invalid|UnknownMember)/) as string,
    message: expect.stringContaining(problem) as string,
  });
});
