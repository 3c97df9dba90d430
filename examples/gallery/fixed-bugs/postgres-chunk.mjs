/** Reads results of various sizes. Every query must settle. */
import { mustSettle, subject as postgres, randomBelow, serve } from './service.mjs';

const sql = postgres('postgres://postgres@db/postgres');

serve({ query: () => mustSettle('a query', sql`select repeat('x', ${randomBelow(100_000)})`) });
