/** Runs the steps of `polder tour` that demonstrate the leaderless registers, with three in-process members. */
import { LocalNetwork, type Member, startMember } from '@polder/server';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type PartitionSide, RegisterSteps } from './register-steps.ts';

const network = new LocalNetwork();
const members = [1, 2, 3].map((id) => ({ name: `m${id}`, id, clientPort: 0 }));
let runningMembers: Member[] = [];
let urls: string[] = [];

beforeAll(async () => {
  runningMembers = await Promise.all(members.map(({ name }) => startMember({ name, members, network })));
  urls = runningMembers.map(({ clientUrl }) => clientUrl ?? '');
});

afterAll(async () => {
  await Promise.all(runningMembers.map((member) => member.close({ graceful: false })));
});

const createSide = (index: number, size: number): PartitionSide => ({
  name: `m${index + 1}`,
  url: urls[index] ?? '',
  size,
});

test('shows each consistency level on both sides of a partition, then convergence after healing', async () => {
  const registerSteps = new RegisterSteps('tour/register');
  await registerSteps.writeInitialValue(urls[0] ?? '');
  network.cut('m1');
  const [headerLine = '', ...rows] = (
    await registerSteps.testDuringPartition(createSide(0, 1), createSide(1, 2))
  ).split('\n');
  expect(headerLine).toMatch(/m1, on the side of 1 of 3 +m2, on the side of 2 of 3/);
  for (const level of ['weak', 'eventual', 'causal']) {
    expect(rows.find((row) => row.startsWith(level))).toMatch(
      /written in \d+ ms by 1, and read +written in \d+ ms by 2, and/,
    );
  }
  expect(rows.at(-2)).toMatch(/^strong +NoMajority after \d+ ms: not applied +written in \d+ ms by 2, 3, and read/);
  expect(rows.at(-1)).toMatch(/^strong, else eventual +written at eventual in \d+ ms by 1, and read +written in/);
  const healedAtMs = performance.now();
  network.heal('m1');
  expect(await registerSteps.waitForConvergence(urls, healedAtMs)).toMatch(
    /^after \d+ ms all 3 hold "strong, else eventual at m1"/,
  );
});

test('fails if a strong write succeeds without a majority', async () => {
  const registerSteps = new RegisterSteps('tour/uncut');
  await expect(registerSteps.testDuringPartition(createSide(0, 1), createSide(1, 2))).rejects.toThrow(
    /without a majority|was written/,
  );
});
