/** Runs the database migrations at startup, as each instance of a service would, and retries after a failure. */
import { setTimeout as sleep } from 'node:timers/promises';
import knex from 'knex';

const state = { isMigrated: false, lockRows: 0, error: null };
globalThis.polder?.expose(() => state);

const database = knex({ client: 'pg', connection: process.env.DATABASE_URL, log: { warn() {}, error() {} } });
const migrationSource = {
  getMigrations: async () => ['orders'],
  getMigrationName: (name) => name,
  getMigration: async (name) => ({
    up: ({ schema }) => schema.createTable(name, (table) => table.increments()),
    down: ({ schema }) => schema.dropTable(name),
  }),
};

// All instances begin within 5 ms of each other. Real processes start further apart, so `real.ts` sets BEGIN_AT.
await sleep(Number(process.env.BEGIN_AT ?? Date.now()) - Date.now() + Math.random() * 5);

while (!state.isMigrated) {
  try {
    await database.migrate.latest({ migrationSource });
    state.isMigrated = true;
  } catch (error) {
    state.error = error.message;
    await sleep(1_000);
    state.lockRows = (await database('knex_migrations_lock').catch(() => [])).length;
  }
}
