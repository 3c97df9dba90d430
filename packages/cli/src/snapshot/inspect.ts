import { stat } from 'node:fs/promises';
import { PolderError, SnapshotDecoder } from '@polder/core/internal';
import { KvSnapshotInspector, type KvSnapshotSummary } from '@polder/core/kv/internal';
import { type RegistersSummary, readBackup, readRegistersSummary } from '@polder/server/internal';
import { CommandError, ExitCode, messageOf } from '../exit-code.ts';
import { pluralize } from '../format-count.ts';
import { formatTable } from '../terminal.ts';

export interface SnapshotSummary extends Omit<KvSnapshotSummary, 'appliedIndex'> {
  readonly file: string;
  /** Index of the last log entry that the backup includes. */
  readonly index: number;
  readonly term: number;
  readonly fileBytes: number;
  /** Null if the backup has no registers. */
  readonly registers: RegistersSummary | null;
}

/** Reads and checks the complete file in chunks. */
export async function inspectSnapshot(file: string): Promise<SnapshotSummary> {
  const inspector = new KvSnapshotInspector();
  const decoder = new SnapshotDecoder(inspector);
  let fileBytes = 0;
  try {
    fileBytes = (await stat(file)).size;
    for await (const chunk of readBackup(file)) decoder.write(chunk);
    decoder.end();
  } catch (error) {
    if (error instanceof PolderError || (error as NodeJS.ErrnoException).code !== undefined) {
      throw new CommandError(ExitCode.failure, `${file}: ${messageOf(error)}`, { cause: error });
    }
    throw error;
  }
  const { index = 0, term = 0 } = decoder.name ?? {};
  const { appliedIndex: _, ...summary } = inspector.summary();
  return { file, index, term, ...summary, fileBytes, registers: await readRegistersSummary(file) };
}

/** Says which registers a backup has, and warns of any that it may lack. */
export function describeRegisters(registers: RegistersSummary | null): string {
  if (registers === null)
    return 'Warning: the backup has no registers. Its member had no working registers, or a release wrote it that did not back them up.';
  const { keys, missingMembers, hasMajority } = registers;
  const content = `The backup has ${pluralize(keys, 'register')}.`;
  if (!hasMajority)
    return `${content} Warning: no majority of the members contributed, so even strong writes may be missing.`;
  if (missingMembers.length === 0) return content;
  return `${content} Warning: it lacks any write that only member ${missingMembers.join(' or ')} had.`;
}

export function formatSummary(summary: SnapshotSummary): string {
  const { index, term, revision, compactRevision, keys, pastVersions, sizeBytes, fileBytes } = summary;
  return formatTable(
    ['REVISION', 'KEYS', 'PAST VERSIONS', 'COMPACTED', 'DATA BYTES', 'FILE BYTES', 'INDEX', 'TERM', 'CHECKSUM'],
    [[revision, keys, pastVersions, compactRevision, sizeBytes, fileBytes, index, term, 'valid'].map(String)],
  );
}
