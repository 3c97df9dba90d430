import { temporaryDirectory } from '@polder/test-support/directories';
import { afterAll, expect, test } from 'vitest';
import type { CallOptions } from '../../host/calls.ts';
import { LocalNetwork } from '../../host/local-network.ts';
import { replicatedSqlite } from '../../sqlite/index.ts';
import { startReplicated } from '../state-machine/replicated.ts';
import { startCluster } from './cluster.ts';
import { startMember } from './member.ts';

// No peer ever starts, and the member's own limit is an hour, so only the caller's limit ends a call.
const alone = () => ({
  name: 'a',
  members: ['a', 'b', 'c'].map((name, index) => ({ name, id: index + 1 })),
  network: new LocalNetwork(),
  timing: { electionTimeoutUs: 600_000_000, proposalTimeoutUs: 3_600_000_000 },
});
const stateMachine = () => ({ apply: (command: number) => command, snapshot: () => 0, restore() {}, view: () => 0 });
const member = await startMember(alone());
const replicated = await startReplicated({ ...alone(), stateMachine });
const session = await replicated.session({ id: '1', settled: 0 });
const db = await replicatedSqlite({ ...alone(), dataDirectory: temporaryDirectory() });
afterAll(() => Promise.all([db.close(), member.close(), replicated.close()]));

test.each(
  Object.entries<(options: CallOptions) => Promise<unknown>>({
    put: (options) => member.put('k', 'v', options),
    get: (options) => member.get('k', options),
    txn: (options) => member.txn({}, options),
    keepAlive: (options) => member.keepAlive(1n, options),
    session: (options) => member.session(undefined, options),
    'registers.write': (options) => member.registers.write('k', 'v', { level: 'strong', ...options }),
    'membership.remove': (options) => member.membership.remove('b', options),
    'db.migrate': (options) => db.migrate('create table t (n)', options),
    'db.query': (options) => db.query('select 1', [], options),
    propose: (options) => replicated.propose(1, options),
    read: (options) => replicated.read(String, options),
    'session.propose': (options) => session.propose(1, options),
  }),
)('%s takes a duration as its timeout', async (_, call) => {
  await expect(call({ timeout: '5ms' })).rejects.toMatchObject({ code: expect.not.stringMatching(/^Invalid/) });
  await expect(call({ timeout: '5x' })).rejects.toThrow("a duration such as '5s'");
  await expect(call({ timeout: 5, timeoutMs: 5 })).rejects.toThrow('both timeout and timeoutMs');
});

test('a timeout names its time with the unit', async () => {
  await expect(member.put('k', 'v', { timeout: 5 })).rejects.toThrow(/after \d ms/);
  await expect(member.get('k', { timeout: 5 })).rejects.toThrow(/within \d ms/);
});

test('with a timeout, the client of a test cluster waits for its member', async () => {
  await using cluster = await startCluster({ members: 1, stateMachine });
  await cluster.fail('m1');
  const [result] = await Promise.all([cluster.client('m1').propose(7, { timeout: '1m' }), cluster.recover('m1')]);
  expect(result).toBe(7);
});
