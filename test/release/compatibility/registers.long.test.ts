import { type Member, type RegisterReadOptions, text } from '@polder/server';
import { casesOf, readExpected, unpackPart } from '@polder/test-support/release-archives';
import { expect, test } from 'vitest';
import { abbreviate, type ExpectedRegisters } from './expected.ts';
import { PATIENT } from './members.ts';
import { mapToRecord, restoreStore, startStore } from './store-cluster.ts';

async function expectValues({ name, registers }: Member, { values }: ExpectedRegisters, options: RegisterReadOptions) {
  const readValue = async (key: string) => {
    const { value } = await registers.read(key, { ...PATIENT, ...options });
    return value && abbreviate(Buffer.from(value).toString('base64'));
  };
  expect(values).not.toEqual({});
  expect(await mapToRecord(Object.keys(values), readValue), `${options.level} reads at ${name}`).toEqual(values);
}

/** Polls, because siblings expire only after the members have met. */
async function expectSiblings({ registers }: Member, { siblings }: ExpectedRegisters) {
  const readSiblings = async (key: string) =>
    (await registers.siblings(key, PATIENT)).siblings.map(({ value }) => text(value)).toSorted();
  await expect.poll(() => mapToRecord(Object.keys(siblings), readSiblings)).toEqual(siblings);
}

const waitUntilReady = ({ registers }: Member) => expect.poll(() => registers.status().state).toBe('ready');

// In the part `registers`, m3 has missed the latest writes and deletions.
test.each(casesOf('raft', 'registers'))(
  'the cluster $part of $commit keeps its registers, deletions and siblings, and accepts an old causal token',
  async ({ commit, part }) => {
    const expected = readExpected<ExpectedRegisters>(commit, part);
    const directory = unpackPart(commit, part);
    const session = { level: 'causal', token: Buffer.from(expected.token, 'base64') } as const;
    {
      // Anti-entropy with a peer would hide data that a member fails to load.
      await using alone = await startStore(directory, expected, { only: ['m1'] });
      await expectValues(alone[0], expected, session);
    }
    await using members = await startStore(directory, expected);
    for (const member of members) {
      await expectValues(member, expected, session);
      await expectSiblings(member, expected);
    }
    await waitUntilReady(members[0]);
    await expectValues(members[0], expected, { level: 'strong' });
  },
);

test.each(casesOf('registers.backup'))('a backup of $commit restores the registers', async ({ commit, part }) => {
  const expected = readExpected<ExpectedRegisters>(commit, part);
  await using members = await restoreStore(unpackPart(commit, part), expected);
  await waitUntilReady(members[0]);
  await expectValues(members[0], expected, { level: 'strong' });
  await expectSiblings(members[0], expected);
});
