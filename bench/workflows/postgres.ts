/** A durable PostgreSQL on loopback, alone or with a synchronous standby. Its programs must be on the `PATH`. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePort } from '@polder/test-support/ports';
import { HOST } from '../kv/ports.ts';
import { track, untrack } from '../kv/tracked-resources.ts';

const START_TIMEOUT_MS = 60_000;

export class Postgres {
  readonly url: string;
  readonly #login: readonly string[];
  readonly #servers: ChildProcess[] = [];
  readonly #options: { readonly cwd: string; readonly uid?: number; readonly gid?: number };

  private constructor(port: number) {
    this.url = `postgresql://postgres@${HOST}:${port}/orders?sslmode=disable`;
    this.#login = ['-h', HOST, '-p', String(port), '-U', 'postgres'];
    // PostgreSQL refuses to run as root, and its own user cannot enter the other benchmarks' directories.
    const cwd = mkdtempSync(join(tmpdir(), 'polder-postgres-'));
    const findId = (flag: string): number => Number(execFileSync('id', [flag, 'postgres']));
    const user = process.getuid?.() === 0 ? { uid: findId('-u'), gid: findId('-g') } : null;
    if (user !== null) chownSync(cwd, user.uid, user.gid);
    this.#options = { cwd, ...user };
    track(this);
  }

  static async start(hasStandby: boolean): Promise<Postgres> {
    const port = await freePort();
    const postgres = new Postgres(port);
    postgres.#run('initdb', '-D', 'primary', '-U', 'postgres', '-A', 'trust', '--no-sync');
    postgres.#serve('primary', port);
    await postgres.#waitFor("select current_setting('fsync') || current_setting('synchronous_commit')", 'onon');
    if (!hasStandby) return postgres;
    postgres.#run('pg_basebackup', ...postgres.#login, '-D', 'standby', '-R', '-c', 'fast', '--no-sync');
    postgres.#serve('standby', await freePort());
    postgres.#query("alter system set synchronous_standby_names = '*'");
    postgres.#query('select pg_reload_conf()');
    await postgres.#waitFor('select sync_state from pg_stat_replication', 'sync');
    return postgres;
  }

  get version(): string {
    return this.#query('show server_version').split(' ')[0] ?? '';
  }

  async stop(): Promise<void> {
    const exits = this.#servers.filter(({ exitCode }) => exitCode === null).map((server) => once(server, 'exit'));
    this.kill();
    await Promise.all(exits);
    rmSync(this.#options.cwd, { recursive: true, force: true });
  }

  /** SIGQUIT is PostgreSQL's immediate shutdown, which also ends its child processes. */
  kill(): void {
    for (const server of this.#servers) server.kill('SIGQUIT');
    untrack(this);
  }

  #run(program: string, ...args: string[]): string {
    return execFileSync(program, args, { ...this.#options, encoding: 'utf8', stdio: 'pipe' }).trim();
  }

  #query(sql: string): string {
    return this.#run('psql', ...this.#login, '-XAtc', sql);
  }

  #serve(directory: string, port: number): void {
    const args = ['-D', directory, '-h', HOST, '-p', String(port), '-k', ''];
    this.#servers.push(spawn('postgres', args, { ...this.#options, stdio: 'ignore' }));
  }

  async #waitFor(sql: string, expected: string): Promise<void> {
    for (const endMs = Date.now() + START_TIMEOUT_MS; Date.now() < endMs; await sleep(100))
      if ((await Promise.try(() => this.#query(sql)).catch(() => null)) === expected) return;
    throw new Error(`PostgreSQL did not answer "${sql}" with "${expected}" within ${START_TIMEOUT_MS} ms.`);
  }
}
