/**
 * Removes database setup statements from a story (the report of a failed run). Drivers, ORMs and migration tools issue
 * such statements at startup.
 */
import type { StoryStep } from './step.ts';

const SCHEMA_OR_SETTING = /^\s*(?:alter|comment|create|drop|grant|pragma|revoke|set|show)\b/i;
const CATALOG_ACCESS =
  /\b(?:information_schema|pg_catalog|sqlite_master|sqlite_schema)\b|\bfrom\s+"?pg_|migrations|SequelizeMeta/i;
/** Matches a query that reads no table, such as one for the server's version or a migration lock. */
const TABLELESS_QUERY =
  /^\s*select\s+(?:\*\s+from\s+)?(?![\s\S]*\bfrom\b)(?:1\b|version\(|current_\w+\(|pg_(?:try_)?advisory_(?:un)?lock\()/i;
const TRANSACTION_CONTROL = /^\s*(?:begin|start transaction|commit)\b/i;

/**
 * Removes the setup statements that precede the first application statement, that is, the first statement that is not
 * setup. If the story has client requests, that statement must also serve a request (`step.asked >= 0`).
 *
 * Nothing is removed if there is no application statement. Nor is anything removed if the setup may have caused the
 * failure, that is, if a setup statement failed or the same row was inserted twice.
 */
export function omitDatabaseSetup(steps: readonly StoryStep[]): readonly StoryStep[] {
  const isApplicationStatement = (step: StoryStep): boolean => getStatement(step) !== null && !isSetupStatement(step);
  const hasRequests = steps.some(({ event }) => event.type === 'asked');
  const setupEndIndex = steps.findIndex((step) => isApplicationStatement(step) && (step.asked >= 0 || !hasRequests));
  if (setupEndIndex < 0) return steps;
  // The transaction of the first application statement began after this commit.
  const lastCommitIndex = steps
    .slice(0, setupEndIndex)
    .findLastIndex((step) => /^\s*commit\b/i.test(getStatement(step) ?? ''));
  const isOmitted = (step: StoryStep, index: number): boolean => {
    if (index >= setupEndIndex || step.asked >= 0 || !isSetupStatement(step)) return false;
    const statement = getStatement(step) ?? '';
    if (TRANSACTION_CONTROL.test(statement)) return index <= lastCommitIndex;
    // Keep a transaction's settings, such as its isolation level, because they help to explain a race.
    return !/^\s*set\s+(?:transaction|local)\b/i.test(statement);
  };
  const hasSetupFailed = steps.some(
    (step, index) =>
      isOmitted(step, index) && step.event.type === 'did' && 'error' in step.event.deed && step.event.deed.error,
  );
  return hasSetupFailed || hasDuplicateInsert(steps.filter(isOmitted))
    ? steps
    : steps.filter((step, index) => !isOmitted(step, index));
}

/** Whether an `INSERT` is repeated without a `DELETE` in between. */
function hasDuplicateInsert(steps: readonly StoryStep[]): boolean {
  const inserts = new Set<string>();
  for (const statement of steps.flatMap((step) => getStatement(step) ?? [])) {
    if (inserts.has(statement)) return true;
    if (/^\s*delete\b/i.test(statement)) inserts.clear();
    if (/^\s*insert\b/i.test(statement)) inserts.add(statement);
  }
  return false;
}

function getStatement({ event }: StoryStep): string | null {
  return event.type === 'did' && event.deed.type === 'command' ? event.deed.data : null;
}

function isSetupStatement(step: StoryStep): boolean {
  const statement = getStatement(step);
  return (
    statement !== null &&
    [SCHEMA_OR_SETTING, CATALOG_ACCESS, TABLELESS_QUERY, TRANSACTION_CONTROL].some((pattern) => pattern.test(statement))
  );
}
