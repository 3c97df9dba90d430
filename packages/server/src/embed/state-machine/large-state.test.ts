import { readdirSync } from 'node:fs';
import { temporaryDirectory } from '@polder/test-support/directories';
import { expect, it } from 'vitest';
import { startReplicated } from './replicated.ts';

const MEGABYTE = 'x'.repeat(1_000_000);

it('a state whose JSON exceeds the maximum string length survives a restart', async () => {
  const dataDirectory = temporaryDirectory();
  const stateMachine = () => {
    let texts: string[] = [];
    return {
      apply: (add: number) => {
        for (let count = 0; count < add; count++) texts.push(MEGABYTE);
      },
      snapshot: () => texts,
      restore: (state: string[]) => {
        texts = state;
      },
      view: () => texts,
    };
  };
  const start = () => startReplicated({ stateMachine, dataDirectory }, { sizes: { snapshotEntries: 2 } });
  const before = await start();
  await before.propose(540);
  await before.propose(0);
  await expect.poll(() => readdirSync(dataDirectory).some((name) => /^snapshot-\d+$/.test(name))).toBe(true);
  await before.close();
  const after = await start();
  expect(await after.read((texts) => [texts.length, texts.every((each) => each === MEGABYTE)])).toEqual([540, true]);
  await after.close();
});
