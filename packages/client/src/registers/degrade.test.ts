import { expect, test } from 'vitest';
import * as wire from '../generated/polder/registers/v1/registers.ts';
import { systemClock } from '../support/clock.ts';
import { RegisterOperations } from './operations.ts';

test.each([
  [true, 'strong'],
  [false, 'eventual'],
])('a degraded read is repeated if another member has a majority (%s)', async (hasMajority, level) => {
  const serving = (servedLevel: wire.Level) => ({
    call: async () =>
      wire.ReadResponse.encode({
        served: { level: servedLevel, reached: [], isDegraded: servedLevel < 4 },
        isInStore: false,
      }).finish(),
  });
  const source = {
    current: () => serving(2),
    find: async () => serving(2),
    findMajority: async () => (hasMajority ? serving(4) : null),
    toMemberTime: () => 0n,
    leave: () => {},
  };
  const environment = { clock: systemClock, closeSignal: new AbortController().signal };
  const options = { level: 'strong', degradeTo: 'eventual' } as const;
  const result = await new RegisterOperations(source, environment, '').read(null, 'k', options);
  expect([result.level, result.isDegraded]).toEqual([level, !hasMajority]);
});
