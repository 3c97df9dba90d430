/**
 * Three processes request a lock within 2 ms, round after round. Each holder writes its name into a file, and
 * expects to find it there 20 ms later.
 */
import { fork } from 'node:child_process';
import cluster from 'node:cluster';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

/**
 * `acquire` resolves to the function that releases the lock, and rejects if it did not get the lock. With `dies`, each
 * holder is killed before it releases, and the next round begins `afterMs` later.
 */
export function contend(file, acquire, { dies = false, afterMs = 100, inCluster = false } = {}) {
  if (process.env.CONTENDER === undefined) {
    const start = (env) => (inCluster ? cluster.fork(env) : fork(file, { env: { ...process.env, ...env } }));
    return void supervise(start, afterMs);
  }
  process.on('disconnect', () => process.exit());
  process.on('message', (message) => message === 'go' && void holdLockOnce(acquire, dies));
  process.send('ready');
}

async function supervise(start, afterMs) {
  const state = { turns: 0, overlap: null };
  globalThis.polder?.expose(() => state);
  writeFileSync('shared', '');
  let started = 0;
  const add = async () => {
    const contender = start({ CONTENDER: `process ${++started}` });
    contender.on('message', (message) => message.turn && contender.emit('turn', message.turn));
    await once(contender, 'message');
    return contender;
  };
  const runRound = async (contender) => {
    contender.send('go');
    const [{ held, overlap, dies }] = await once(contender, 'turn');
    if (held) state.turns++;
    state.overlap ??= overlap ?? null;
    return dies ? add() : contender;
  };
  let contenders = await Promise.all([add(), add(), add()]);
  for (;;) {
    contenders = await Promise.all(contenders.map(runRound));
    await sleep(afterMs);
  }
}

async function holdLockOnce(acquire, dies) {
  const name = process.env.CONTENDER;
  await sleep(1 + Math.random() * 2);
  const release = await acquire().catch(() => null);
  if (release === null) return void process.send({ turn: { held: false } });
  console.log(`${name} has the lock`);
  writeFileSync('shared', name);
  await sleep(20);
  const found = readFileSync('shared', 'utf8');
  const overlap = found === name ? null : `${name} and ${found || 'another'} hold the lock at once`;
  if (!dies) await release();
  process.send({ turn: { held: true, overlap, dies } }, () => dies && process.kill(process.pid, 'SIGKILL'));
}
