/** A notes service. Member 1 stores the notes in a file, and the others forward requests to it. */
import { open } from 'node:fs/promises';
import express from 'express';

const isPrimary = process.env['MEMBER'] === '1';
const file = await open('/tmp/notes', 'a');
const notes = new Map<string, unknown>();

const app = express();
app.use(express.json());
app.put('/notes/:key', async ({ params: { key }, body }, response) => {
  if (isPrimary) {
    await file.write(`${JSON.stringify([key, body])}\n`);
    await file.sync();
  } else {
    const headers = { 'content-type': 'application/json' };
    const request = { method: 'PUT', headers, body: JSON.stringify(body), signal: AbortSignal.timeout(500) };
    const storedNote = await fetch(`http://member-1/notes/${key}`, request)
      .then((primaryResponse) => primaryResponse.json())
      .catch(() => null);
    if (storedNote === null) return void response.status(503).json(null);
  }
  notes.set(key, body);
  response.json(body);
});
app.get('/notes/:key', ({ params }, response) => {
  response.json(notes.get(params.key) ?? null);
});
app.listen(80);
