import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { temporaryDirectory } from '@polder/test-support/directories';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { CopySource } from '../embed/disk-copy.ts';
import { SqliteMachine } from './machine.ts';

/** What happens to the database before and while it is copied. */
const STEP = fc.constantFrom('few rows', 'many rows', 'checkpoint', 'delete', 'vacuum', 'read');
const CASES = fc.record({ before: fc.array(STEP, { maxLength: 8 }), during: fc.array(STEP, { maxLength: 12 }) });
const DUMP = 'select count(*) as rows, total(id) as ids, total(length(text)) as bytes from texts';

function take(step: typeof STEP extends fc.Arbitrary<infer Value> ? Value : never, machine: SqliteMachine): void {
  const { database, path } = machine;
  if (step === 'checkpoint') {
    const other = new DatabaseSync(path);
    other.exec('pragma wal_checkpoint(passive)');
    other.close();
  } else if (step === 'vacuum') database.exec('vacuum');
  else if (step === 'delete') database.exec('delete from texts where id % 3 = 1');
  else {
    const rows = `with recursive n(i) as (select 1 union all select i + 1 from n where i < ${step === 'few rows' ? 3 : 2000})`;
    database.exec(`${rows} insert into texts (text) select hex(zeroblob(i)) from n`);
  }
}

it('a copy holds the database of one moment, whatever happens while it is read', async () => {
  const property = fc.asyncProperty(CASES, async ({ before, during }) => {
    const directory = temporaryDirectory();
    const [machine, restored] = [new SqliteMachine(() => undefined), new SqliteMachine(() => undefined)];
    try {
      mkdirSync(join(directory, 'copy'));
      machine.open(directory);
      machine.database.exec('create table texts (id integer primary key, text text)');
      for (const step of before) if (step !== 'read') take(step, machine);
      const expected = machine.database.prepare(DUMP).get();
      machine.commit(Uint8Array.of(7));

      const source = new CopySource(1, machine.copy());
      const pieces: Uint8Array[] = [];
      for (const step of [...during, 'end' as const]) {
        if (step === 'read') pieces.push(source.read(100_000));
        else if (step !== 'end') take(step, machine);
      }
      for (let piece = source.read(1_000_000); piece.length > 0; piece = source.read(1_000_000)) pieces.push(piece);

      await restored.restore(join(directory, 'copy'), piecesIn(Buffer.concat(pieces)));
      expect(restored.open(join(directory, 'copy'))).toEqual(Uint8Array.of(7));
      expect(restored.database.prepare(DUMP).get()).toEqual(expected);
      expect(restored.database.prepare('pragma integrity_check').all()).toEqual([{ integrity_check: 'ok' }]);
    } finally {
      machine.close();
      restored.close();
    }
  });
  await fc.assert(property, { numRuns: 15 });
});

/** Takes the stream apart as its receiver does. */
async function* piecesIn(stream: Buffer): AsyncGenerator<Uint8Array> {
  for (let at = 0; ; ) {
    const length = stream.readUInt32LE(at);
    if (length === 0) return;
    yield stream.subarray(at + 4, at + 4 + length);
    at += 4 + length;
  }
}
