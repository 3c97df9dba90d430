import { expect, test } from 'vitest';
import { omitDatabaseSetup } from './database-setup.ts';
import type { StoryStep } from './step.ts';

/** Whether a story keeps the statement if it precedes the application's first insert. */
function isKept(statement: string): boolean {
  const steps = [statement, 'INSERT INTO users VALUES (1)'].map((data, id) => {
    const event = { type: 'did', deed: { type: 'command', data } };
    return { id, atUs: id, member: 1, causes: [], asked: -1, event } as unknown as StoryStep;
  });
  return omitDatabaseSetup(steps).length === 2;
}

test.each([
  'SELECT 1',
  'select 1+1 as result',
  'SELECT version()',
  'SELECT * FROM current_schema()',
  'SELECT pg_advisory_lock(7)',
])('a story omits the setup query %s', (statement) => expect(isKept(statement)).toBe(false));

test.each([
  'SELECT 1 FROM users WHERE email = $1',
  'SELECT 1 AS taken\nFROM users',
  'SELECT 1 WHERE EXISTS (SELECT id FROM users)',
  'SELECT pg_try_advisory_lock(id) FROM jobs',
  "SELECT current_setting('app.tenant'), balance FROM accounts",
])('a story keeps %j, which reads a table', (statement) => expect(isKept(statement)).toBe(true));
