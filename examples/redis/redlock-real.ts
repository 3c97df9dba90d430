/**
 * Uses real processes to reproduce the violation that redlock.scenario.ts finds. Needs `redis-server`, and exits with 0
 * if the violation occurs. The first process reaches the servers through relays, which stop forwarding once that
 * process holds the lock.
 */
import { type ChildProcess, fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

const TIME_LIMIT_MS = 60_000;
const EXPIRY_WAIT_MS = 1_500;
const OBSERVATION_MS = 5_000;
/** Emulates the simulator's `polder.expose` in a real process. */
const POLDER_GLOBAL_SHIM =
  "globalThis.polder = { reached() {}, expose: (state) => process.on('message', () => process.send(state())) }";

const folder = mkdtempSync(join(tmpdir(), 'polder-redlock-'));
const children: ChildProcess[] = [];
process.on('exit', () => {
  for (const child of children) child.kill('SIGKILL');
  rmSync(folder, { recursive: true });
});
setTimeout(() => process.exit(1), TIME_LIMIT_MS);

let isPartitioned = false;
const servers = ['a', 'b', 'c'].map((name) => join(folder, name));
for (const path of servers) {
  children.push(spawn('redis-server', ['--port', '0', '--unixsocket', path, '--save', ''], { cwd: folder }));
  createServer((client) => {
    const server = connect(path).on('error', () => client.destroy());
    client.on('error', () => server.destroy()).on('data', (bytes) => isPartitioned || server.write(bytes));
    server.on('data', (bytes) => isPartitioned || client.write(bytes));
  }).listen(`${path}-relay`);
}

function start(paths: readonly string[]): ChildProcess {
  const env = { WAY: 'using', WORK_MS: String(TIME_LIMIT_MS), SERVERS: paths.join() };
  const execArgv = ['--import', `data:text/javascript,${POLDER_GLOBAL_SHIM}`];
  const child = fork(new URL('redlock.mjs', import.meta.url), { env, execArgv });
  children.push(child);
  return child;
}

async function holdsLock(child: ChildProcess): Promise<boolean> {
  child.send('state');
  const reply = once(child, 'message', { signal: AbortSignal.timeout(1_000) });
  return reply.then(([state]) => (state as { holds: boolean }).holds).catch(() => false);
}

const first = start(servers.map((path) => `${path}-relay`));
while (!(await holdsLock(first))) await sleep(50);
isPartitioned = true;
await sleep(EXPIRY_WAIT_MS);
const second = start(servers);
while (!(await holdsLock(second))) await sleep(50);
await sleep(OBSERVATION_MS);
const bothHoldLock = (await holdsLock(first)) && (await holdsLock(second));
console.log(
  bothHoldLock
    ? `Both routines have run for ${OBSERVATION_MS} ms, and neither signal is aborted.`
    : 'A signal is aborted.',
);
process.exit(bothHoldLock ? 0 : 1);
