/** Opens several password-authenticated connections concurrently. Every query must succeed. */
import { guarantee, subject as postgres, serve } from './service.mjs';

const sql = postgres('postgres://postgres:secret@db/postgres', { idle_timeout: 0.05 });

serve({
  query: () =>
    Promise.all([sql`select 1`, sql`select 2`, sql`select 3`]).catch((error) => guarantee(false, error.message)),
});
