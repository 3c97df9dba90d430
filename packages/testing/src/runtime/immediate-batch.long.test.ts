import { expect, it } from 'vitest';
import { runProgram } from '../../test/node/run-program.ts';

it.each([
  ['an exception', "process.nextTick(() => { throw new Error('thrown'); });"],
  ['a rejection', "void Promise.reject(new Error('rejected'));"],
])('finishes each event before the next, although the program handles %s', async (_, raise) => {
  // A hundred events meet every position in a batch.
  const { lines, report } = await runProgram(
    `process.on('uncaughtException', () => {});
     for (let i = 0; i < 100; i++) {
       setTimeout(async () => {
         ${raise}
         ${raise}
         for (let step = 0; step < 5; step++) await new Promise((resolve) => process.nextTick(resolve));
         console.log(i, Math.random() < 1);
       }, 1);
     }
     setInterval(() => {}, 1_000);`,
  );
  expect(report.violation).toBeNull();
  expect(lines).toEqual(Array.from({ length: 100 }, (_unused, i) => `1: ${i} true`));
});
