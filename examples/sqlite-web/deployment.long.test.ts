import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { withParentDeathSignal } from '@polder/test-support/child-processes';
import { temporaryDirectory } from '@polder/test-support/directories';
import { freePort } from '@polder/test-support/ports';
import { waitFor } from '@polder/test-support/waiting';
import { afterEach, expect, it, onTestFinished } from 'vitest';

const FIRST_RELEASE = import.meta.dirname;
const SECOND_RELEASE = join(FIRST_RELEASE, 'dist', 'second-release');
const ORIGIN = 'http://127.0.0.1';
const PASSWORD = 'correct horse battery';
const NAMES = ['a', 'b', 'c'];
const NOTES_PER_USER = 5;
/** Loading better-auth and Drizzle is slow on a busy machine. */
const STARTUP_WAIT = { timeoutMs: 300_000, pollMs: 50 };

/**
 * The migration that drizzle-kit generates for a changed constraint. If foreign keys were enforced, dropping `user`
 * would delete all notes.
 */
const MIGRATION = `
  PRAGMA foreign_keys=OFF;--> statement-breakpoint
  CREATE TABLE __new_user (id text PRIMARY KEY NOT NULL, createdAt integer NOT NULL, updatedAt integer NOT NULL,
    name text NOT NULL, email text NOT NULL, emailVerified integer DEFAULT false NOT NULL, image text);--> statement-breakpoint
  INSERT INTO __new_user SELECT * FROM user;--> statement-breakpoint
  DROP TABLE user;--> statement-breakpoint
  ALTER TABLE __new_user RENAME TO user;--> statement-breakpoint
  PRAGMA foreign_keys=ON;--> statement-breakpoint
  CREATE UNIQUE INDEX user_email_unique ON user (email);--> statement-breakpoint
  ALTER TABLE note ADD length integer;`;

/** Copies the application, and changes its schema and its transaction as a developer would. */
function writeSecondRelease(): void {
  for (const name of ['app.ts', 'schema.ts', 'server.ts', 'drizzle']) {
    cpSync(join(FIRST_RELEASE, name), join(SECOND_RELEASE, name), { recursive: true });
  }
  const edit = (name: string, pattern: RegExp, replacement: string): void => {
    const text = readFileSync(join(SECOND_RELEASE, name), 'utf8');
    expect(text).toMatch(pattern);
    writeFileSync(join(SECOND_RELEASE, name), text.replace(pattern, replacement));
  };
  edit('schema.ts', /body: text\(\)/, 'length: integer(), $&');
  edit('app.ts', /savedAt: new Date/, 'length: body.length, $&');
  edit('drizzle/meta/_journal.json', /\]\s*\}\s*$/, `, { "tag": "0001_length", "when": ${2 ** 42} }$&`);
  writeFileSync(join(SECOND_RELEASE, 'drizzle', '0001_length.sql'), MIGRATION);
}

const processes = new Map<string, ChildProcess>();

async function stop(name: string, signal: NodeJS.Signals): Promise<number | null> {
  const child = processes.get(name);
  processes.delete(name);
  if (child?.kill(signal)) await once(child, 'exit');
  return child?.exitCode ?? null;
}

afterEach(async () => {
  await Promise.all(NAMES.map((name) => stop(name, 'SIGKILL')));
  rmSync(SECOND_RELEASE, { recursive: true, force: true });
});

/** Three processes, and the load balancer in front of them. */
async function createSite() {
  const data = temporaryDirectory();
  const allocatePorts = async () => [await freePort(), await freePort(), await freePort()];
  const [ports, peerPorts] = [await allocatePorts(), await allocatePorts()];
  let requestCount = 0;

  async function start(name: string, release: string): Promise<void> {
    const flags = { name, data, url: ORIGIN, port: ports[NAMES.indexOf(name)], 'peer-ports': peerPorts };
    const args = [
      join(release, 'server.ts'),
      ...Object.entries(flags).map(([flag, value]) => `--${flag}=${String(value)}`),
    ];
    const env = { ...process.env, AUTH_SECRET: 'q7Vd1mXz9LpR4tYb8NcK2sHw6JfG3aUe', BETTER_AUTH_TELEMETRY: '0' };
    const child = spawn(...withParentDeathSignal(process.execPath, args), {
      env,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    processes.set(name, child);
    let output = '';
    child.stdout.on('data', (chunk) => (output += String(chunk)));
    await waitFor(`${name} to listen`, () => output.includes('Listening') || child.exitCode !== null, STARTUP_WAIT);
    expect(child.exitCode).toBeNull();
  }

  /** Returns null if the connection fails. HTTP error responses are not retried, so they fail the test. */
  async function send(path: string, init: RequestInit = {}, index = requestCount++ % 3) {
    try {
      const response = await fetch(`${ORIGIN}:${ports[index]}${path}`, init);
      const cookie = response.headers.getSetCookie()[0]?.split(';')[0] ?? '';
      return { status: response.status, cookie, body: await response.text() };
    } catch {
      return null;
    }
  }

  const sendUntilAnswered = (path: string, init?: RequestInit) =>
    waitFor(`a response to ${path}`, () => send(path, init));
  return { start, send, sendUntilAnswered };
}

type Site = Awaited<ReturnType<typeof createSite>>;

function createAuthRequest(email: string): RequestInit {
  const headers = { origin: ORIGIN, 'content-type': 'application/json', connection: 'close' };
  return { method: 'POST', headers, body: JSON.stringify({ email, name: email, password: PASSWORD }) };
}

/** Keeps signing up users and saving their notes. `users` lists the users whose requests were all acknowledged. */
function startLoad({ send, sendUntilAnswered }: Site) {
  const users: { email: string; cookie: string }[] = [];
  const stopController = new AbortController();
  let attempts = 0;

  async function generateLoad(): Promise<void> {
    while (!stopController.signal.aborted) {
      const email = `user${attempts++}@example.com`;
      const signUpResponse = await send('/api/auth/sign-up/email', createAuthRequest(email));
      if (signUpResponse === null) continue;
      expect(signUpResponse).toMatchObject({ status: 200 });
      const headers = { cookie: signUpResponse.cookie, connection: 'close' };
      for (let title = 0; title < NOTES_PER_USER; title++) {
        const saveResponse = await sendUntilAnswered(`/notes/${title}`, { method: 'PUT', headers, body: email });
        expect(saveResponse).toMatchObject({ status: 204 });
      }
      users.push({ email, cookie: signUpResponse.cookie });
    }
  }

  const loadLoop = generateLoad();
  loadLoop.catch(() => undefined);
  onTestFinished(() => stopController.abort());
  return {
    async waitForMoreUsers(): Promise<void> {
      // Waits for two users, because the first may have signed up before this call.
      const target = users.length + 2;
      await Promise.race([loadLoop, waitFor('more users', () => users.length >= target)]);
    },
    async stop(): Promise<typeof users> {
      stopController.abort();
      await loadLoop;
      return users;
    },
  };
}

it('keeps every user and note through the loss of the leader and a rolling deployment with a migration', async () => {
  writeSecondRelease();
  const site = await createSite();
  await Promise.all(NAMES.map((name) => site.start(name, FIRST_RELEASE)));
  const load = startLoad(site);
  await load.waitForMoreUsers();

  const leader = await waitFor<string>(
    'a leader',
    async () => JSON.parse((await site.sendUntilAnswered('/status')).body).leader,
  );
  await stop(leader, 'SIGKILL');
  await load.waitForMoreUsers();
  await site.start(leader, FIRST_RELEASE);

  for (const name of NAMES) {
    expect(await stop(name, 'SIGTERM')).toBe(0);
    await site.start(name, SECOND_RELEASE);
    await load.waitForMoreUsers();
  }

  const users = await load.stop();
  const [firstEmail, lastEmail] = [users[0]?.email ?? '', users.at(-1)?.email ?? ''];
  for (const index of NAMES.keys()) {
    for (const { email, cookie } of users) {
      const notes = JSON.parse((await site.send('/notes', { headers: { cookie } }, index))?.body ?? '');
      expect(notes).toMatchObject(Array.from({ length: NOTES_PER_USER }, () => ({ body: email })));
      if (email === firstEmail) expect(notes[0].length).toBeNull();
      if (email === lastEmail) expect(notes.at(-1).length).toBe(email.length);
    }
    expect(await site.send('/api/auth/sign-in/email', createAuthRequest(firstEmail), index)).toMatchObject({
      status: 200,
    });
    expect(await site.send('/notes', {}, index)).toMatchObject({ status: 401 });
  }
});
