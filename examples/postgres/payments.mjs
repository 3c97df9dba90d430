import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
pool.on('connect', (client) => client.on('error', () => {})).on('error', () => {});

/** Runs a transaction and retries on failure. It assumes that an error always means a rollback. */
async function transaction(work) {
  for (let attempt = 1; ; attempt++) {
    const client = await pool.connect();
    try {
      await client.query('BEGIN');
      await work(client);
      await client.query('COMMIT');
      return client.release();
    } catch (error) {
      client.release(error);
      if (attempt === 3) throw error;
      await sleep(50);
    }
  }
}

async function pay(client, invoice) {
  // The fix: with a unique constraint on the invoice, a retry does not insert a second payment.
  const onConflict = process.env.CORRECTED ? 'ON CONFLICT (invoice) DO NOTHING' : '';
  const { rowCount } = await client.query(`INSERT INTO payments (invoice, cents) VALUES ($1, 500) ${onConflict}`, [
    invoice,
  ]);
  if (rowCount === 0) return;
  await client.query("UPDATE accounts SET cents = cents - 500 WHERE name = 'shop'");
}

async function countPayments(invoice) {
  const { rows } = await pool.query('SELECT count(*) FROM payments WHERE invoice = $1', [invoice]);
  return Number(rows[0].count);
}

async function serve({ url }, response) {
  const invoice = url.slice(1);
  try {
    await transaction((client) => pay(client, invoice));
    response.end(String(await countPayments(invoice)));
  } catch (error) {
    response.writeHead(503).end(error.message);
  }
}

createServer((request, response) => void serve(request, response)).listen(8080);
