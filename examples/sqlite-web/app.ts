/** A notes app with accounts. Users sign up under /api/auth, save with PUT /notes/TITLE, and read with GET /notes. */
import type { ReplicatedSqlite } from '@polder/server/sqlite';
import { drizzle, migrate } from '@polder/server/sqlite/drizzle';
import { betterAuth } from 'better-auth';
import { drizzleAdapter } from 'better-auth/adapters/drizzle';
import { fromNodeHeaders, toNodeHandler } from 'better-auth/node';
import { and, eq, ne } from 'drizzle-orm';
import express, { type Express, type Request, type Response } from 'express';
import * as schema from './schema.ts';

const { note } = schema;
const MAX_NOTES = 100;

/** `baseURL` is the address of the load balancer. All processes need the same `secret`, which signs the cookies. */
export async function createApp(db: ReplicatedSqlite, baseURL: string, secret: string): Promise<Express> {
  const orm = drizzle(db, { schema });
  await migrate(orm, { migrationsFolder: new URL('drizzle', import.meta.url) });

  const auth = betterAuth({
    database: drizzleAdapter(orm, { provider: 'sqlite' }),
    emailAndPassword: { enabled: true },
    telemetry: { enabled: false },
    baseURL,
    secret,
  });

  // The check and the write are one transaction, so concurrent requests to different processes cannot exceed the limit.
  const saveNote = (userId: string, title: string, body: string) =>
    orm.transaction(async (tx) => {
      const otherNoteCount = await tx.$count(note, and(eq(note.userId, userId), ne(note.title, title)));
      if (otherNoteCount >= MAX_NOTES) return false;
      const content = { body, savedAt: new Date() };
      await tx
        .insert(note)
        .values({ userId, title, ...content })
        .onConflictDoUpdate({ target: [note.userId, note.title], set: content });
      return true;
    });

  /** Returns the id of the user who sent the request. Without a session, it responds with 401 and returns null. */
  async function authenticate(request: Request, response: Response): Promise<string | null> {
    const session = await auth.api.getSession({ headers: fromNodeHeaders(request.headers) });
    if (session === null) response.sendStatus(401);
    return session?.user.id ?? null;
  }

  const app = express();
  app.all('/api/auth/*path', toNodeHandler(auth));
  app.get('/notes', async (request, response) => {
    const userId = await authenticate(request, response);
    if (userId !== null) response.json(await orm.query.note.findMany({ where: eq(note.userId, userId) }));
  });
  app.put('/notes/:title', express.text({ type: () => true }), async (request, response) => {
    const userId = await authenticate(request, response);
    if (userId === null) return;
    const isSaved = await saveNote(userId, request.params.title, String(request.body ?? ''));
    if (isSaved) response.sendStatus(204);
    else response.status(409).send(`You have reached the limit of ${MAX_NOTES} notes.`);
  });
  return app;
}
