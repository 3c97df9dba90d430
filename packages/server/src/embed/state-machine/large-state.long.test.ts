import { readdirSync } from 'node:fs';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, it } from 'vitest';
import { startReplicated } from './replicated.ts';

const MEGABYTE = 'x'.repeat(1_000_000);

it('a state whose JSON exceeds the maximum string length survives a restart', async () => {
  const dataDirectory = temporaryDirectory();
  const stateMachine = () => {
    let strings: string[] = [];
    return {
      apply: (megabytes: number) => {
        for (let count = 0; count < megabytes; count++) strings.push(MEGABYTE);
      },
      snapshot: () => strings,
      restore: (state: string[]) => {
        strings = state;
      },
      view: () => strings,
    };
  };
  const start = () => startReplicated({ stateMachine, dataDirectory }, { sizes: { snapshotEntries: 2 } });
  const original = await start();
  await original.propose(540);
  await original.propose(0);
  await expect.poll(() => readdirSync(dataDirectory).some((name) => /^snapshot-\d+$/.test(name))).toBe(true);
  await original.close();
  const restarted = await start();
  expect(await restarted.read((strings) => [strings.length, strings.every((each) => each === MEGABYTE)])).toEqual([
    540,
    true,
  ]);
  await restarted.close();
});
