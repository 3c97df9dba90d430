import { connect } from '@polder/client';
import { RegisterStore } from '@polder/client/express-session';
import type { Member } from '@polder/server';
import { casesOf, readExpected, unpackPart } from '@polder/test-support/release-archives';
import { expect, test, vi } from 'vitest';
import type { ExpectedSessions } from './expected.ts';
import { PATIENT } from './members.ts';
import { restoreStore, startStore } from './store-cluster.ts';

async function expectSessions({ clientUrl }: Member, { live, loggedOut }: ExpectedSessions): Promise<void> {
  await using store = await connect([`${clientUrl}`], { timeout: '60s' });
  // Without a majority, the session store would read this member's own copy, which may lack a logout.
  await vi.waitFor(() => store.registers.read('any', { level: 'strong' }), PATIENT.timeoutMs);
  const sessions = new RegisterStore(store.registers, { timeout: '60s' });
  expect([live, loggedOut]).not.toContainEqual({});
  for (const [id, data] of Object.entries(live)) expect(await sessions.get(id), id).toEqual(data);
  for (const [id, data] of Object.entries(loggedOut)) {
    await expect(sessions.set(id, data), id).rejects.toMatchObject({ code: 'Misused' });
    expect(await sessions.get(id), id).toBeNull();
  }
  expect(await sessions.length()).toBe(Object.keys(live).length);
}

test.concurrent.each(casesOf('sessions'))(
  'the web sessions of $commit stay live or logged out, also at a member that missed the logout',
  async ({ commit, part }) => {
    const expected = readExpected<ExpectedSessions>(commit, part);
    await using members = await startStore(unpackPart(commit, part), expected);
    for (const member of members.toReversed()) await expectSessions(member, expected);
  },
);

test.concurrent.each(casesOf('sessions.backup'))(
  'a backup of $commit restores the web sessions and their logouts',
  async ({ commit, part }) => {
    const expected = readExpected<ExpectedSessions>(commit, part);
    await using members = await restoreStore(unpackPart(commit, part), expected);
    await expectSessions(members[0], expected);
  },
);
