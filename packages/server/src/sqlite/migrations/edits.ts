/** An applied migration never runs again, so an edit of its SQL would reach only new databases. */
import { hashSql } from '../sql/internal-tables.ts';
import { type PlannedMigration, refusedError } from './migration.ts';

const ACCEPT_PREFIX = '-- polder:accept-edit ';
const ACCEPT_COMMENT = new RegExp(`${ACCEPT_PREFIX}\\w+`, 'g');
const CHECKSUM_LENGTH = 12;

/** Throws `MigrationRefused` if a named migration is not the one that was recorded, unless its SQL accepts the edit. */
export function assertUnedited(migration: PlannedMigration, recordedDigest: string): void {
  const { name, digest, formerDigests = [], sql, source, isUnread } = migration;
  if (source?.name !== name || isUnread || ['', digest, ...formerDigests].includes(recordedDigest)) return;
  const comment = sql === undefined ? null : toAcceptComment(sql);
  if (comment !== null && sql?.includes(comment)) return;
  const problem = `The migration ${JSON.stringify(name)} was edited after it ran`;
  const remedies = [
    'Restore its SQL, and put the change into a new migration',
    'If another list or folder has a migration of this name, rename this one',
    ...(comment === null
      ? []
      : [`To accept the edit without running it, add this line to its SQL, above any down section: ${comment}`]),
  ];
  throw refusedError(problem, remedies.join('. '));
}

/** The checksum covers the new SQL, so one comment serves every database, and does not accept a further edit. */
function toAcceptComment(sql: string): string {
  const text = sql.replace(ACCEPT_COMMENT, '').replaceAll(/\s+/g, ' ').trim();
  return ACCEPT_PREFIX + hashSql(text).slice(0, CHECKSUM_LENGTH);
}
