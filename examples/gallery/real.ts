/** Reproduces a gallery finding with real processes on loopback: `node real.ts NAME`. Exits with 0 on success. */
import { type ChildProcess, fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  checkAllMigrated,
  checkAllReceived,
  checkConvergence,
  checkExactlyOnce,
  checkOneLeader,
  checkOneLeaderPerTerm,
  findLeaders,
  type LockState,
  type Messages,
  type Migration,
  type Role,
  type Values,
} from './guarantees.ts';
import { DATABASE_URL, sql, startPostgres } from './queues/real-postgres.ts';

const TIMEOUT_MS = 180_000;
const tempDirectory = mkdtempSync(join(tmpdir(), 'polder-gallery-'));
const runningChildren = new Set<ChildProcess>();

function start(file: string, member: number, env: Record<string, string> = {}): ChildProcess {
  const cwd = join(tempDirectory, String(member));
  mkdirSync(cwd, { recursive: true });
  const child = fork(join(import.meta.dirname, file), {
    cwd,
    env: { ...env, MEMBER: String(member) },
    execArgv: ['--import', new URL('expose.mjs', import.meta.url).href],
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
  });
  child.stderr?.resume();
  // Without a listener, Node would buffer a late response and deliver it for the next request.
  child.on('message', () => {});
  runningChildren.add(child);
  return child.on('exit', () => runningChildren.delete(child));
}

async function kill(child: ChildProcess): Promise<void> {
  if (child.kill('SIGKILL')) await once(child, 'exit');
}

/** Returns null while the process is starting, paused or dead. */
async function fetchState<State>(child: ChildProcess): Promise<State | null> {
  const reply = once(child, 'message', { signal: AbortSignal.timeout(1_000) });
  child.send('state', () => {});
  return reply.then(([{ state }]) => state as State).catch(() => null);
}

function fetchStates<State>(children: readonly ChildProcess[]): Promise<(State | null)[]> {
  return Promise.all(children.map((child) => fetchState<State>(child)));
}

async function pollUntil<Found>(poll: () => Promise<Found | false | null | undefined>): Promise<Found> {
  for (;;) {
    const found = await poll();
    if (found) return found;
    await sleep(50);
  }
}

/** Waits for two processes to hold the same lock at once. Each group of contenders has its own directory and lock. */
async function findOverlap(file: string, groups: number): Promise<string> {
  const children = Array.from({ length: groups }, (_, index) => start(file, index + 1));
  return pollUntil(async () => (await fetchStates<LockState>(children)).find((state) => state?.overlap)?.overlap);
}

/** Pauses the leader while the other two members restart. */
async function reproduceLiferaft(): Promise<string> {
  for (;;) {
    const members = [1, 2, 3].map((member) => start('elections/liferaft.mjs', member));
    const leader = await pollUntil(async () => findLeaders(await fetchStates<Role>(members))[0]);
    const states = await fetchStates<Role>(members);
    members[leader - 1]?.kill('SIGSTOP');
    const others = [1, 2, 3].filter((member) => member !== leader);
    await Promise.all(members.filter((_, index) => index !== leader - 1).map(kill));
    const restarted = others.map((member) => start('elections/liferaft.mjs', member));
    const statesAfterRestart = await pollUntil(async () => {
      const newStates = await fetchStates<Role>(restarted);
      return findLeaders(newStates).length > 0 && newStates;
    });
    // The paused leader is still in the state that it last reported.
    const verdict = checkOneLeaderPerTerm(statesAfterRestart.toSpliced(leader - 1, 0, states[leader - 1] ?? null));
    if (verdict !== true) return verdict;
    await Promise.all([...runningChildren].map(kill));
  }
}

/** Retries until both members start in the same millisecond, which gives them equal weights in the election. */
async function reproduceNodeDiscover(): Promise<string> {
  return pollUntil(async () => {
    const env = { BEGIN_AT: String(Date.now() + 1_000) };
    const members = [1, 2].map((member) => start('elections/node-discover.mjs', member, env));
    const weights = await Promise.all(
      members.map((child) => pollUntil(async () => (await fetchState<Role>(child))?.weight)),
    );
    if (weights[0] === weights[1]) await sleep(3_000);
    if (findLeaders(await fetchStates<Role>(members)).length > 1) await sleep(20_000);
    const states = await fetchStates<Role>(members);
    await Promise.all(members.map(kill));
    return weights[0] === weights[1] && findLeaders(states).length > 1 && `${checkOneLeader(states)} after 20 s`;
  });
}

/** Clients write to all members, while the members are paused one at a time for 4 s. */
async function reproduceAntietcd(): Promise<string> {
  const members = [1, 2, 3].map((member) => start('stores/antietcd.mjs', member));
  let writeCount = 0;
  const write = async (member: number) => {
    for (;;) {
      const body = JSON.stringify({ key: btoa(`k${member}`), value: btoa(String(++writeCount)) });
      const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body };
      const signal = AbortSignal.timeout(2_000);
      const reply = fetch(`http://127.0.0.${member}:23341/v3/kv/put`, { ...request, signal });
      await reply.then<unknown>((response) => (response.ok ? response.text() : sleep(20))).catch(() => sleep(100));
    }
  };
  const pause = async () => {
    for (let round = 0; ; round++) {
      await sleep(4_000);
      members[round % 3]?.kill('SIGSTOP');
      await sleep(4_000);
      members[round % 3]?.kill('SIGCONT');
    }
  };
  const crashes = members.map(async (child, index) => {
    let errors = '';
    child.stderr?.on('data', (chunk) => (errors += chunk));
    const [code] = await once(child, 'close');
    const error = /^Error: BUG: revision \d+ not locked/m.exec(errors);
    if (error === null) throw new Error(`Member ${index + 1} ended for another reason: ${errors}`);
    return `member ${index + 1} exits with ${code}: ${error[0]}`;
  });
  return Promise.race([...crashes, pause(), ...[1, 2, 3, 1, 2, 3].map(write)]);
}

/** Needs no fault. Waits 10 s to show that the message is lost rather than late. */
async function reproduceAedes(): Promise<string> {
  start('stores/aedes-broker.mjs', 2);
  const client = start('stores/aedes-client.mjs', 1);
  let count = 0;
  return pollUntil(async () => {
    await fetch(`http://127.0.0.1:23342/to/${++count}`).catch(() => {});
    if (checkExactlyOnce(await fetchStates<Messages>([client])) === true) return null;
    await sleep(10_000);
    const missing = checkAllReceived(await fetchStates<Messages>([client]));
    return missing && `${missing} within 10 s`;
  });
}

async function reproduceRedlock(): Promise<string> {
  const redis = spawn('redis-server', ['--bind', '127.0.0.1', '--port', '23346'], {
    cwd: tempDirectory,
    stdio: 'ignore',
  });
  await once(redis, 'spawn');
  runningChildren.add(redis);
  const workers = [1, 2, 3].map((member) => start('locks/redlock.mjs', member));
  return pollUntil(async () => (await fetchStates<string>(workers)).find((state) => state !== null));
}

/** Member 2 requests member 3's changes while the server is paused, and receives a write in the meantime. */
async function reproduceTinybase(): Promise<string> {
  const write = (member: number, key: string) =>
    pollUntil(() => fetch(`http://127.0.0.${member}:23342/${key}/1`).catch(() => null));
  const startMember = (member: number) => start('stores/tinybase.mjs', member);
  return pollUntil(async () => {
    const [server, member2] = [startMember(1), startMember(2)];
    await write(1, 'first');
    await pollUntil(async () => (await fetchState<Values>(member2))?.['first']);
    await sleep(2_000);
    for (const child of [server, member2]) child.kill('SIGSTOP');
    const members = [server, member2, startMember(3)];
    await write(3, 'news');
    server.kill('SIGCONT');
    await pollUntil(async () => (await fetchState<Values>(server))?.['news']);
    server.kill('SIGSTOP');
    member2.kill('SIGCONT');
    await sleep(1_500);
    await write(2, 'meanwhile');
    server.kill('SIGCONT');
    await sleep(20_000);
    const states = await fetchStates<Values>(members);
    await Promise.all(members.map(kill));
    const verdict = states.includes(null) ? null : checkConvergence(states);
    return verdict && `${verdict} after 20 s`;
  });
}

/** Locks the job's row so that the worker's `DELETE` blocks, and then terminates the blocked connection. */
async function reproduceGraphileWorker(): Promise<string> {
  const server = await startPostgres(tempDirectory);
  runningChildren.add(server);
  const worker = start('queues/graphile-worker.mjs', 1, { DATABASE_URL });
  let errors = '';
  worker.stderr?.on('data', (chunk) => (errors += chunk));
  const closed = once(worker, 'close');
  while (runningChildren.has(worker)) {
    const response = await fetch('http://127.0.0.1:23348/job').catch(() => sleep(200));
    if (!response?.ok) continue;
    await sql(`select from graphile_worker._private_jobs where locked_by is not null for update;
      select pg_sleep(1);
      select pg_terminate_backend(pid) from pg_stat_activity where wait_event_type = 'Lock' and query ~ '^\\s*delete'`);
  }
  const [code] = await closed;
  if (server.kill('SIGQUIT')) await once(server, 'exit');
  const error = /^error: terminating connection.*/m.exec(errors);
  if (error === null || !errors.includes('batchCompleteJobs') || errors.includes(' reports: ')) {
    throw new Error(`The worker ended for another reason: ${errors}`);
  }
  return `the worker exits with ${code}, and no listener was notified: ${error[0]}`;
}

/** Migrates an empty database from three processes simultaneously, and retries until all are stuck for 10 s. */
async function reproduceKnex(): Promise<string> {
  const server = await startPostgres(tempDirectory);
  runningChildren.add(server);
  const verdict = await pollUntil(async () => {
    await sql('drop schema public cascade; create schema public');
    const env = { DATABASE_URL, BEGIN_AT: String(Date.now() + 1_500) };
    const members = [1, 2, 3].map((member) => start('stores/knex.mjs', member, env));
    const isStuck = async () => (await fetchStates<Migration>(members)).some((state) => (state?.lockRows ?? 0) > 1);
    await pollUntil(
      async () => (await fetchStates<Migration>(members)).some((state) => state?.isMigrated) || isStuck(),
    );
    if (await isStuck()) await sleep(10_000);
    const violation = (await isStuck()) && checkAllMigrated(await fetchStates<Migration>(members));
    await Promise.all(members.map(kill));
    return violation;
  });
  if (server.kill('SIGQUIT')) await once(server, 'exit');
  return `after 10 s, ${verdict}`;
}

const FINDINGS: Readonly<Record<string, () => Promise<string>>> = {
  antietcd: reproduceAntietcd,
  liferaft: reproduceLiferaft,
  'node-discover': reproduceNodeDiscover,
  'proper-lockfile': () => findOverlap('locks/proper-lockfile.mjs', 6),
  'cross-process-lock': () => findOverlap('locks/cross-process-lock.mjs', 1),
  aedes: reproduceAedes,
  redlock: reproduceRedlock,
  tinybase: reproduceTinybase,
  'graphile-worker': reproduceGraphileWorker,
  knex: reproduceKnex,
};

const reproduce = FINDINGS[process.argv[2] ?? ''];
try {
  if (reproduce === undefined) throw new Error(`Name one of these findings: ${Object.keys(FINDINGS).join(', ')}.`);
  const timeoutOrSignal = Promise.race([sleep(TIMEOUT_MS), once(process, 'SIGINT'), once(process, 'SIGTERM')]);
  const finding = await Promise.race([reproduce(), timeoutOrSignal.then(() => null)]);
  console.log(finding ?? 'The finding did not reproduce. Real runs depend on timing, so try again.');
  process.exitCode = finding === null ? 1 : 0;
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = 2;
}
for (const child of runningChildren) child.kill('SIGKILL');
rmSync(tempDirectory, { recursive: true, force: true, maxRetries: 5 });
process.exit();
