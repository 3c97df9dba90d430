import { ByteReader } from '@polder/core/internal';
import { expect, it } from 'vitest';
import { SessionRecords } from './session-records.ts';

it('encodes large results without copying them, and loads results of every size', () => {
  const records = new SessionRecords();
  const results = [0, 60_000, 10, 257].map((length, id) => new Uint8Array(length).fill(id));
  const proposer = { member: 2, boot: 3 };
  for (const [id, result] of results.entries())
    records.record(id, { sequence: 1, checksum: 7, proposer, isProposerReplicated: true }, result);
  const chunks = records.encode(true);
  expect(results.map((result) => chunks.includes(result))).toEqual([false, true, false, true]);
  const loaded = new SessionRecords();
  loaded.load(new ByteReader(new Uint8Array(Buffer.concat(chunks))), true);
  for (const [id, result] of results.entries())
    expect(loaded.classify(id, 1, 7)).toEqual({ type: 'duplicate', result, proposer });
});
