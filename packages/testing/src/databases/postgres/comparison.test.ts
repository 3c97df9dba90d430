/** The same programs talk to Debian's PostgreSQL on loopback and to the simulated one, and must print the same. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync } from 'node:fs';
import { chmod } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { temporaryDirectory } from '@polder/test-support/directories';
import { freePort } from '@polder/test-support/ports';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { CONVERSATIONS, talking } from './conversations.test-support.ts';
import { postgres } from './postgres.ts';

const VERSIONS = '/usr/lib/postgresql';
const programs = (existsSync(VERSIONS) ? readdirSync(VERSIONS) : [])
  .map((version) => join(VERSIONS, version, 'bin'))
  .findLast((folder) => existsSync(join(folder, 'initdb')));
const { compared } = (await import(CONVERSATIONS.href)) as { readonly compared: object };
const EMPTY = 'drop schema public cascade; create schema public; grant usage on schema public to public';
const run = promisify(execFile);
/** PostgreSQL refuses to run as root. */
const owner = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : {};

describe.skipIf(programs === undefined)('answers as the real server (apt-get install postgresql)', () => {
  let folder = '';
  let server: ChildProcess | undefined;
  let env: Record<string, string>;
  let talk: Awaited<ReturnType<typeof talking>>;

  beforeAll(async () => {
    folder = temporaryDirectory();
    await chmod(folder, 0o777);
    const [data, port, options] = [join(folder, 'data'), await freePort(), { ...owner, cwd: folder }];
    await run(
      `${programs}/initdb`,
      ['-N', '-U', 'postgres', '-A', 'trust', '-E', 'UTF8', '--no-locale', data],
      options,
    );
    const settings = ['listen_addresses=127.0.0.1', 'unix_socket_directories=', 'timezone=UTC', `port=${port}`];
    const args = ['-F', '-D', data, ...settings.flatMap((setting) => ['-c', setting])];
    server = spawn(`${programs}/postgres`, args, { ...options, stdio: 'ignore', timeout: 900_000 });
    env = { PGHOST: '127.0.0.1', PGPORT: String(port), PGUSER: 'postgres' };
    await vi.waitFor(() => run(`${programs}/pg_isready`, { env }), { timeout: 60_000 });
    talk = await talking(postgres());
  });
  afterAll(async () => {
    if (server?.kill('SIGQUIT') === true) await once(server, 'exit');
  });

  it.each(Object.keys(compared))('%s', async (title) => {
    await run(`${programs}/psql`, ['-Xc', EMPTY], { env });
    const options = { env: { ...env, CONVERSATION: title }, timeout: 60_000 };
    const { stdout } = await run(process.execPath, [fileURLToPath(CONVERSATIONS)], options);
    expect(stdout).toMatch(/\["done"\]\n$/);
    expect((await talk(title)).join('\n')).toBe(stdout.trimEnd());
  });
});
