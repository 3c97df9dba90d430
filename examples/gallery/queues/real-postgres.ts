/** Debian's PostgreSQL on loopback, for `../real.ts`. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { chmodSync, existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';

const VERSIONS_DIRECTORY = '/usr/lib/postgresql';
const PORT = 23_347;
const run = promisify(execFile);

export const DATABASE_URL = `postgres://postgres@127.0.0.1:${PORT}/postgres`;

function findBinary(program: string): string {
  const paths = (existsSync(VERSIONS_DIRECTORY) ? readdirSync(VERSIONS_DIRECTORY) : []).map((each) =>
    join(VERSIONS_DIRECTORY, each, 'bin', program),
  );
  const path = paths.findLast((each) => existsSync(each));
  if (path === undefined)
    throw new Error(`${program} is missing in ${VERSIONS_DIRECTORY}. Run: apt-get install postgresql`);
  return path;
}

/** Starts a server with its files in `folder`, and waits until it accepts connections. The caller stops it. */
export async function startPostgres(folder: string): Promise<ChildProcess> {
  // PostgreSQL refuses to run as root.
  const isRoot = process.getuid?.() === 0;
  if (isRoot) chmodSync(folder, 0o777);
  const options = { cwd: folder, ...(isRoot && { uid: 65_534, gid: 65_534 }) };
  await run(findBinary('initdb'), ['-N', '-U', 'postgres', '-A', 'trust', '--no-locale', 'data'], options);
  const args = ['-F', '-D', 'data', '-h', '127.0.0.1', '-p', String(PORT), '-k', ''];
  const server = spawn(findBinary('postgres'), args, { ...options, stdio: ['ignore', 'ignore', 'pipe'] });
  return new Promise((resolve, reject) => {
    let log = '';
    server.stderr.on('data', (chunk) => {
      log += chunk;
      if (log.includes('ready to accept connections')) resolve(server);
    });
    server.on('error', reject).on('close', () => reject(new Error(`PostgreSQL did not start: ${log}`)));
  });
}

/** Runs the statements in one transaction. */
export async function sql(statements: string): Promise<void> {
  await run(findBinary('psql'), ['-Xc', statements, DATABASE_URL]);
}
