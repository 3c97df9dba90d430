/**
 * Runs queries through a pool that has the error listener recommended by pg-pool's README. The process must not crash.
 */
import pg from 'pg';
import { subject as Pool, serve } from './service.mjs';

const pool = new Pool({ connectionString: 'postgres://postgres@db/postgres', Client: pg.Client });
pool.on('error', (error) => console.error(error.message));

serve({ query: () => pool.query('select 1') });
