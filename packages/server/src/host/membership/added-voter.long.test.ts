import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { closeMembers, track } from '@polder/test-support/in-process-cluster';
import { loopbackMembers } from '@polder/test-support/ports';
import { afterEach, expect, test } from 'vitest';
import { type Member, optionsToRejoin, startMember } from '../../index.ts';

afterEach(closeMembers);

async function sendRequest({ clientUrl }: Member, request: object): Promise<void> {
  const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ request }) };
  const response = await fetch(`${clientUrl}/polder/members`, init);
  expect(response.status, await response.text()).toBe(200);
}

/** Starts m1, and adds m2 as a voter. Both stop before m2 is promoted. */
async function addWithoutPromotion(isRunning: boolean) {
  const directory = temporaryDirectory();
  const [first = expect.fail(), second = expect.fail()] = await loopbackMembers(2);
  const founderOptions = { name: 'm1', members: [first], dataDirectory: join(directory, 'm1') };
  const joinerOptions = { name: 'm2', members: [second], join: true, dataDirectory: join(directory, 'm2') };
  const founder = await track(startMember(founderOptions, { isListMaintained: true }));
  await founder.put('key', 'value');
  if (isRunning) await track(startMember(joinerOptions));
  await sendRequest(founder, { type: 'add', host: '127.0.0.1', port: second.peerPort, keepsPlaceFor: 'voter' });
  if (!isRunning) await track(startMember(joinerOptions));
  await expect.poll(() => findJoiner(founder), { interval: 1 }).toBeDefined();
  await closeMembers();
  return { founder: await track(startMember(founderOptions)), joinerOptions };
}

const findJoiner = (member: Member) => member.membership.list().find(({ name }) => name === 'm2');

test.each([false, true])(
  'a member that was added as a voter is promoted after a restart (was running: %s)',
  async (isRunning) => {
    const { founder, joinerOptions } = await addWithoutPromotion(isRunning);
    await track(startMember(joinerOptions));
    await expect.poll(() => findJoiner(founder)?.votes).toBe(true);
  },
);

test('such a member is promoted even if it loses its disk first', async () => {
  const { founder, joinerOptions } = await addWithoutPromotion(true);
  rmSync(joinerOptions.dataDirectory, { recursive: true });
  const options = { ...joinerOptions, replace: true };
  const applicant = await track(startMember(options));
  void applicant.stopped.then((error) => optionsToRejoin(options, error) && track(startMember(options)));
  await expect.poll(() => findJoiner(founder)).toMatchObject({ id: 3, votes: true });
});

test('its demotion is final', async () => {
  const { founder, joinerOptions } = await addWithoutPromotion(true);
  await track(startMember(joinerOptions));
  await expect.poll(() => findJoiner(founder)?.votes).toBe(true);
  await sendRequest(founder, { type: 'change', changes: [{ type: 'promote', member: 2 }], waits: true });
  await sendRequest(founder, { type: 'change', changes: [{ type: 'demote', member: 2 }] });
  // The leader claims this slot in a later check, which would also promote m2.
  const third = (await loopbackMembers(3))[2] ?? expect.fail();
  await sendRequest(founder, { type: 'add', host: '127.0.0.1', port: third.peerPort, keepsPlaceFor: 'voter' });
  await track(startMember({ dataDirectory: null, name: 'm3', members: [third], join: true }));
  await expect.poll(() => founder.membership.list().find(({ name }) => name === 'm3')?.votes).toBe(true);
  expect(findJoiner(founder)?.votes).toBe(false);
});
