import { expect, it } from 'vitest';
import { proposeBatch } from './propose-batch.ts';

const PAGE_SIZE = 4_096;
const NARROW = { bytes: 32_768, messageBytes: 16_384 };

/** Proposes 100 changed pages, and returns the size of each part, and the most parts in flight. */
async function propose(proposalWindow: typeof NARROW, wantedParts = Infinity) {
  const checksums = { total: 0, totalAfter: () => 0 };
  const replica = { pageSize: PAGE_SIZE, checksums, readPage: () => Buffer.alloc(PAGE_SIZE) };
  const machine = { replica, isUsable: true, batches: { sequence: 0 } };
  const pageNumbers = Array.from({ length: 100 }, (_, index) => index + 1);
  const changes = { pageNumbers, pageCount: 100, read: () => Buffer.alloc(PAGE_SIZE, 'abc') };
  const sizes = [];
  let committed = 0;
  let mostInFlight = 0;
  const member = {
    proposalWindow,
    async propose(command: Uint8Array) {
      mostInFlight = Math.max(mostInFlight, sizes.push(command.length) - committed);
      await new Promise(setImmediate);
      return { index: ++committed, result: true };
    },
  };
  const options = { signal: new AbortController().signal, isAbandoned: () => sizes.length >= wantedParts };
  const isApplied = await proposeBatch(
    member as never,
    { machine, baseSequence: 0, changes, outcomes: [] } as never,
    options,
  );
  return { isApplied, parts: sizes.length, mostInFlight };
}

it('proposes a batch as one command on wide links', async () => {
  expect(await propose({ bytes: 2 ** 23, messageBytes: 2 ** 20 })).toEqual({
    isApplied: true,
    parts: 1,
    mostInFlight: 1,
  });
});

it('cuts a batch into parts that keep within the window of narrow links', async () => {
  expect(await propose(NARROW)).toEqual({ isApplied: true, parts: 25, mostInFlight: 2 });
});

it('proposes no further part once all callers have left', async () => {
  expect(await propose(NARROW, 3)).toMatchObject({ isApplied: false, parts: 3 });
});
