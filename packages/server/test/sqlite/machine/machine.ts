/** Drives a `SqliteMachine` without a cluster. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { onTestFinished } from 'vitest';
import { SqliteMachine } from '../../../src/sqlite/machine/machine.ts';
import { createInternalTables, UPDATE_SEQUENCE_SQL } from '../../../src/sqlite/sql/internal-tables.ts';
import { encodeParts } from '../../../src/sqlite/write/propose-batch.ts';

let nextBatchId = 1;

export async function loadMachine(directory = temporaryDirectory()): Promise<SqliteMachine> {
  const machine = new SqliteMachine({ onBatch: () => undefined, onDamage: () => undefined });
  onTestFinished(() => machine.close());
  await machine.load(directory);
  return machine;
}

export async function makeBatch(machine: SqliteMachine, sql: string): Promise<Uint8Array[]> {
  const { shadow, batches } = machine;
  await shadow.catchUp();
  const database = shadow.connect();
  createInternalTables(database);
  database.exec(sql);
  database.prepare(UPDATE_SEQUENCE_SQL).run({ sequence: batches.sequence + 1 });
  const batch = { machine, baseSequence: batches.sequence, changes: shadow.collectChanges(), outcomes: [] };
  return Array.from(encodeParts(batch, nextBatchId++), ({ command }) => command);
}

export function apply(machine: SqliteMachine, commands: readonly Uint8Array[]): boolean[] {
  const results = commands.map((command) => machine.apply(command, { index: 1, term: 1, version: 1 }));
  machine.commit(Uint8Array.of(7));
  return results;
}

export async function write(machine: SqliteMachine, sql: string): Promise<Uint8Array[]> {
  const commands = await makeBatch(machine, sql);
  apply(machine, commands);
  return commands;
}

/** Copies the machine's directory in the state that a crash would leave it in. Returns the path of the copy. */
export function createCrashImage(machine: SqliteMachine): string {
  const directory = temporaryDirectory();
  cpSync(join(machine.path, '..'), directory, { recursive: true });
  return directory;
}
