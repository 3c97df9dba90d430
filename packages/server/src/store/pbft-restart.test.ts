/** Tests restarts of PBFT members that store their data on disk. */
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, it } from 'vitest';
import { LocalNetwork, type Member, startMember, text } from '../index.ts';
import { NAMES, pbftOptions } from '../testing/pbft.test-support.ts';

const readValue = async (member: Member, key: string) => text((await member.get(key))?.value ?? new Uint8Array(0));

it('a cluster restarts with its data, and a member that was down gets a state transfer', async () => {
  const directory = temporaryDirectory();
  let running: Member[] = [];
  try {
    const network = new LocalNetwork();
    const start = (name: string) =>
      startMember({ ...pbftOptions(name), network, dataDirectory: join(directory, name) });
    const [a, b, c, d] = (await Promise.all(NAMES.map(start))) as [Member, Member, Member, Member];
    running = [a, b, c, d];
    await a.put('first', 'value');
    await d.close();
    running = [a, b, c];
    // Write past a checkpoint, so that the others have discarded the entries that `d` lacks.
    for (let i = 0; i < 300; i++) await a.put(`key ${i}`, 'value');
    await Promise.all([a, b, c].map((member) => member.close()));
    running = await Promise.all(NAMES.map(start));
    const restarted = running[3] as Member;
    expect(await readValue(restarted, 'first')).toBe('value');
    expect(await readValue(restarted, 'key 299')).toBe('value');
  } finally {
    await Promise.all(running.map((member) => member.close()));
  }
});
