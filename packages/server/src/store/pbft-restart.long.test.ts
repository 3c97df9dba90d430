/** Tests restarts of PBFT members that store their data on disk. */
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, it } from 'vitest';
import { MEMBER_NAMES, pbftOptions } from '../../test/pbft.ts';
import { LocalNetwork, type Member, startMember, text } from '../index.ts';

const readValue = async (member: Member, key: string) => text((await member.get(key))?.value ?? new Uint8Array(0));

it('a cluster restarts with its data, and a member that was down gets a state transfer', async () => {
  const directory = temporaryDirectory();
  let runningMembers: Member[] = [];
  try {
    const network = new LocalNetwork();
    const start = (name: string) =>
      startMember({ ...pbftOptions(name), network, dataDirectory: join(directory, name) });
    const [a, b, c, d] = (await Promise.all(MEMBER_NAMES.map(start))) as [Member, Member, Member, Member];
    runningMembers = [a, b, c, d];
    await a.put('first', 'value');
    await d.close();
    runningMembers = [a, b, c];
    // Write past a checkpoint, so that the others have discarded the entries that `d` lacks.
    for (let i = 0; i < 300; i++) await a.put(`key ${i}`, 'value');
    await Promise.all([a, b, c].map((member) => member.close()));
    runningMembers = await Promise.all(MEMBER_NAMES.map(start));
    const restarted = runningMembers[3] as Member;
    expect(await readValue(restarted, 'first')).toBe('value');
    expect(await readValue(restarted, 'key 299')).toBe('value');
  } finally {
    await Promise.all(runningMembers.map((member) => member.close()));
  }
});
