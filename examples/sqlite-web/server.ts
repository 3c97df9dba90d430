/**
 * One of the application's three processes. Start it with each of the names a, b and c:
 *
 *   AUTH_SECRET=$SECRET node examples/sqlite-web/server.ts --name a --port 3001
 */
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { replicatedSqlite } from '@polder/server/sqlite';
import { createApp } from './app.ts';

const { values } = parseArgs({
  options: {
    name: { type: 'string', default: 'a' },
    port: { type: 'string', default: '3001' },
    url: { type: 'string', default: 'http://127.0.0.1:3001' },
    data: { type: 'string', default: 'polder-data' },
    'peer-ports': { type: 'string', default: '7001,7002,7003' },
  },
});
const secret = process.env['AUTH_SECRET'];
if (!secret) throw new Error('Set AUTH_SECRET to the same random string in all three processes.');

const peerPorts = values['peer-ports'].split(',').map(Number);
const members = ['a', 'b', 'c'].map((name, index) => ({ name, id: index + 1, peerPort: Number(peerPorts[index]) }));
const db = await replicatedSqlite({ name: values.name, members, dataDirectory: join(values.data, values.name) });
const app = await createApp(db, values.url, secret);
app.get('/status', (_request, response) => response.json({ leader: db.leader()?.name ?? null }));

const server = app.listen(Number(values.port), '127.0.0.1', (error) => {
  if (error) throw error;
  console.log(`Listening on port ${values.port}.`);
});

// Requests in flight finish first. Closing the member then hands its leadership to another process.
function stop(): void {
  // A connection that a caller keeps busy would hold the server open for ever.
  server.prependListener('request', (_request, response) => response.setHeader('connection', 'close'));
  setTimeout(() => server.closeAllConnections(), 10_000).unref();
  server.close(() => void db.close());
}
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, stop);
