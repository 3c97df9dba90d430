/** A client between two real clusters that have the same name. */
import { connect } from '@polder/client';
import { closeMembers, startTrackedMember } from '@polder/test-support/in-process-cluster';
import { loopbackMembers } from '@polder/test-support/ports';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';

afterEach(closeMembers);

const PATIENT = { timeout: '60s' } as const;

async function setUp() {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  const start = async (members: Awaited<ReturnType<typeof loopbackMembers>>) => {
    const member = await startTrackedMember({ name: members[0]?.name ?? '', members });
    await member.put('first', 'commit');
    return member;
  };
  const listWarnings = () => warn.mock.calls.map(([, options]) => options?.code);
  return { start, listWarnings };
}

test('a client follows a cluster that replaces its own at its only address, warns, and ends its watches', async () => {
  const { start, listWarnings } = await setUp();
  const addresses = await loopbackMembers(1);
  const own = await start(addresses);
  await using store = await connect([`${own.clientUrl}`], PATIENT);
  const changes = store.watch('key', { from: 1 })[Symbol.asyncIterator]();
  await store.put('key', 'old');
  await changes.next();
  await store.registers.write('register', 'old');
  await own.close();
  const successor = await start(addresses);
  // The successor is further ahead than the watch, so only its id shows that it has another history.
  for (let count = 0; count < 5; count++) await successor.put('key', 'new');
  expect((await store.registers.read('register', PATIENT)).entry).toBeNull();
  await expect(changes.next()).rejects.toMatchObject({ code: 'Reset' });
  expect((await store.get('key', PATIENT)).entry?.text).toBe('new');
  expect(listWarnings()).toEqual(['ClusterChanged']);
});

test('the registers of a namesake are not used while the client stays with its own cluster', async () => {
  const { start, listWarnings } = await setUp();
  const addresses = await loopbackMembers(1);
  const own = await start(await loopbackMembers(1));
  const endpoints = [`127.0.0.1:${addresses[0]?.clientPort}`, `${own.clientUrl}`.replace('http://', '')];
  const stores = await Promise.all(Array.from({ length: 8 }, () => connect(endpoints, PATIENT)));
  onTestFinished(async () => void (await Promise.all(stores.map((store) => store.close()))));
  const other = await start(addresses);
  await own.close();
  const writes = stores.map((store) => store.registers.write('key', 'value', { timeout: '500ms' }));
  const outcomes = await Promise.allSettled(writes);
  // A stalled machine may have let the three seconds pass, after which a client moves and warns.
  expect(outcomes.filter(({ status }) => status === 'fulfilled').length).toBeLessThanOrEqual(listWarnings().length);
  await expect.poll(listWarnings).toEqual(Array(8).fill('ClusterChanged'));
  await stores[0]?.put('key', 'moved', PATIENT);
  expect(await other.get('key')).not.toBeNull();
});
