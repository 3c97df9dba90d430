import { expect, test, vi } from 'vitest';
import * as wire from '../generated/polder/registers/v1/registers.ts';
import { GrpcCode, GrpcError } from '../grpc/status.ts';
import { systemClock } from '../support/clock.ts';
import { RegisterOperations } from './operations.ts';

function reject(code: string, reason: string): never {
  const value = wire.Failure.encode({ outcome: wire.Failure_Outcome.NOT_APPLIED, code, reason, reached: [] }).finish();
  throw new GrpcError(GrpcCode.unavailable, reason, { details: [{ type: 'polder.registers.v1.Failure', value }] });
}

test.each([
  [false, { count: 0, majority: true }],
  [true, undefined],
])('a write with copies and degradeTo works at a member of 0.4.0 (in a minority: %s)', async (isInMinority, copies) => {
  const write = vi.fn();
  const connection = {
    async call(_: string, message: Uint8Array): Promise<Uint8Array> {
      const request = wire.WriteRequest.decode(message);
      if (request.terms?.avoidMinority === true && isInMinority) reject('NoMajority', 'Too few members responded.');
      if (request.terms?.degradeTo !== 0)
        reject('InvalidRequest', 'Invalid request: degradeTo must be a weaker level, and requires level strong.');
      write(request.copies);
      return wire.WriteResponse.encode({ served: { level: 2, reached: [1n], isDegraded: false }, tag: 't' }).finish();
    },
  };
  const source = { current: () => connection, find: async () => connection, toMemberTime: () => 0n, leave: () => {} };
  const environment = { clock: systemClock, closeSignal: new AbortController().signal };
  const options = { copies: 'majority', degradeTo: 'eventual' } as const;
  const result = await new RegisterOperations(source, environment, '').write(null, 'k', 'v', options);
  expect([result.isDegraded, write.mock.calls]).toEqual([isInMinority, [[copies]]]);
});

test.each([
  [true, 'strong'],
  [false, 'eventual'],
])('a degraded read is repeated if another member has a majority (%s)', async (hasMajority, level) => {
  const serving = (servedLevel: wire.Level) => ({
    call: async () =>
      wire.ReadResponse.encode({
        served: { level: servedLevel, reached: [], isDegraded: false },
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
