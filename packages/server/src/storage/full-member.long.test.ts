import { connect } from '@polder/client';
import { temporaryDirectory } from '@polder/test-support/directories';
import { closeMembers, track } from '@polder/test-support/in-process-cluster';
import { loopbackMembers } from '@polder/test-support/ports';
import { afterEach, expect, test } from 'vitest';
import { startMember } from '../index.ts';

afterEach(closeMembers);

test('a client leaves the member whose disk is full, and reports NoSpace once all are', async () => {
  const members = await loopbackMembers(3);
  const fullNames = new Set<string>();
  const started = await Promise.all(
    members.map(({ name }) => {
      const spaceOf = async () => ({ freeBytes: fullNames.has(name) ? 0 : 2 ** 39, totalBytes: 2 ** 40 });
      return track(
        startMember({ name, members, dataDirectory: temporaryDirectory() }, { space: { spaceOf, everyMs: 10 } }),
      );
    }),
  );
  const codeOf = (call?: Promise<unknown>) =>
    call?.then(
      () => 'ok',
      ({ code }) => code,
    );
  const fill = async (index: number) => {
    fullNames.add(`m${index + 1}`);
    await expect.poll(() => codeOf(started[index]?.registers.write('probe', ''))).toBe('NoSpace');
  };
  await using store = await connect(
    started.map(({ clientUrl }) => String(clientUrl)),
    { timeout: '1m' },
  );
  await store.registers.write('a', '1', { timeout: '1m' });

  // The client starts at a random member, and must move in at least one round.
  for (const fullIndexes of [
    [1, 2],
    [0, 1],
  ]) {
    fullNames.clear();
    for (const index of fullIndexes) await fill(index);
    await expect.poll(() => codeOf(store.registers.write('a', '2'))).toBe('ok');
    await expect.poll(() => codeOf(store.put('a', '2'))).toBe('ok');
  }
  await fill(2);
  expect(await codeOf(store.registers.write('a', '3', { timeout: '1h' }))).toBe('NoSpace');
});
