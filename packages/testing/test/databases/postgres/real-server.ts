/** Runs Debian's PostgreSQL on loopback as a test oracle. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync } from 'node:fs';
import { chmod } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { temporaryDirectory } from '@polder/test-support/directories';
import { freePort } from '@polder/test-support/ports';
import { vi } from 'vitest';

export interface RealServer {
  readonly env: { readonly PGHOST: string; readonly PGPORT: string; readonly PGUSER: string };
  /** Runs a client program such as `psql`, and returns its output. */
  runClient(name: string, ...args: string[]): Promise<string>;
  stop(): Promise<void>;
}

const INSTALL_ROOT = '/usr/lib/postgresql';
const binDirectory = (existsSync(INSTALL_ROOT) ? readdirSync(INSTALL_ROOT) : [])
  .map((version) => join(INSTALL_ROOT, version, 'bin'))
  .findLast((folder) => existsSync(join(folder, 'initdb')));
const run = promisify(execFile);
/** PostgreSQL refuses to run as root. */
const nonRootUser = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : {};

export const hasRealServer = binDirectory !== undefined;

export async function startRealServer(): Promise<RealServer> {
  const folder = temporaryDirectory();
  await chmod(folder, 0o777);
  const [dataDirectory, port, options] = [join(folder, 'data'), await freePort(), { ...nonRootUser, cwd: folder }];
  await run(
    `${binDirectory}/initdb`,
    ['-N', '-U', 'postgres', '-A', 'trust', '-E', 'UTF8', '--no-locale', dataDirectory],
    options,
  );
  const settings = ['listen_addresses=127.0.0.1', 'unix_socket_directories=', 'timezone=UTC', `port=${port}`];
  const args = ['-F', '-D', dataDirectory, ...settings.flatMap((setting) => ['-c', setting])];
  const server = spawn(`${binDirectory}/postgres`, args, { ...options, stdio: 'ignore', timeout: 900_000 });
  const env = { PGHOST: '127.0.0.1', PGPORT: String(port), PGUSER: 'postgres' };
  const runClient: RealServer['runClient'] = async (name, ...rest) =>
    (await run(`${binDirectory}/${name}`, rest, { env })).stdout;
  await vi.waitFor(() => runClient('pg_isready'), { timeout: 60_000 });
  return {
    env,
    runClient,
    stop: async () => {
      if (server.kill('SIGQUIT')) await once(server, 'exit');
    },
  };
}
