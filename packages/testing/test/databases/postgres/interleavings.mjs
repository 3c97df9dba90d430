/** `PLAN` holds one list of statements per connection. Runs the lists concurrently, and prints each result. */
import { setTimeout as sleep } from 'node:timers/promises';
import pg from 'pg';

/** Returns the result of a statement as a string. Columns named `volatile` are left out. */
export async function outcomeOf(client, { text, isExtended }) {
  try {
    const results = [await client.query({ text, ...(isExtended && { queryMode: 'extended' }) })].flat();
    const json = results.map(({ command, rowCount, rows }) => [command, rowCount, rows]);
    return JSON.stringify(json, (key, value) => (key === 'volatile' ? undefined : value));
  } catch ({ code }) {
    return code;
  }
}

export async function connect(options) {
  const client = new pg.Client(options);
  await client.connect();
  return client;
}

async function runSession(statements) {
  const client = await connect();
  for (const statement of statements) {
    await sleep(statement.afterMs);
    console.log(`${statement.id} ${await outcomeOf(client, statement)}`);
  }
  await client.end();
}

if (process.env.PLAN !== undefined) {
  await sleep(10);
  await Promise.all(JSON.parse(process.env.PLAN).map(runSession));
  console.log('done');
}
