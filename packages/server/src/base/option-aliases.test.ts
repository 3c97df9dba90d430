import { expect, test } from 'vitest';
import { startMember } from '../embed/member/member.ts';
import { readRenamedOption } from './option-aliases.ts';

test('an option is read under either of its names', () => {
  const values = [{}, { graceful: false }, { handOver: false }].map((options) =>
    readRenamedOption(options, 'graceful'),
  );
  expect(values).toEqual([undefined, false, false]);
});

test('close accepts the deprecated alias `handOver`, but not together with `graceful`', async () => {
  const member = await startMember();
  await expect(member.close({ graceful: false, handOver: false })).rejects.toMatchObject({ code: 'InvalidRequest' });
  await expect(member.close({ handOver: false })).resolves.toBeUndefined();
});
