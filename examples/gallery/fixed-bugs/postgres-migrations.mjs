/** Each member migrates when it starts. No migration may fail. */
import { guarantee, serve, subject } from './service.mjs';

const database = { host: 'db', port: 5432, database: 'postgres', user: 'postgres', password: '' };
await subject.migrate(database, `${import.meta.dirname}/migrations`).catch((error) => guarantee(false, error.message));

serve({ ping() {} });
