/**
 * Kills and pauses members in processes of their own while they move money. POLDER_FAULTS=1000 injects as many faults, and
 * POLDER_SEED others.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { temporaryDirectory } from '@polder/test-support/directories';
import { loopbackMembers } from '@polder/test-support/ports';
import { afterEach, expect, it } from 'vitest';

const MEMBER = fileURLToPath(new URL('faults.fixture.ts', import.meta.url));
const FAULTS = Number(process.env['POLDER_FAULTS'] ?? 8);
const SEED = Number(process.env['POLDER_SEED'] ?? 1);

type Message = { readonly id?: string; readonly rows?: unknown[] };

const directory = temporaryDirectory();
const processes = new Map<string, ChildProcess>();
const acknowledged = new Set<string>();
/** How long nobody got an answer, each time. */
const pausesMs: number[] = [];
let lastMs = 0;

afterEach(() => {
  for (const child of processes.values()) child.kill('SIGKILL');
});

/** A small generator, so that a seed repeats a plan. */
function* numbers(seed: number): Generator<number, never> {
  for (let state = seed; ; ) {
    state = (state * 48_271) % 2_147_483_647;
    yield state;
  }
}

it(`no acknowledged transaction is lost or happens twice, through ${FAULTS} faults`, {
  timeout: 7_200_000,
}, async () => {
  const members = await loopbackMembers(3);
  const start = (name: string): void => {
    const options = { name, members, dataDirectory: join(directory, name) };
    const child = fork(MEMBER, [JSON.stringify(options)], { execArgv: ['--disable-warning=ExperimentalWarning'] });
    processes.set(name, child);
    child.on('message', ({ id }: Message) => {
      if (id === undefined) return;
      const nowMs = performance.now();
      if (lastMs > 0 && nowMs - lastMs > 100) pausesMs.push(nowMs - lastMs);
      lastMs = nowMs;
      acknowledged.add(id);
    });
  };
  for (const { name } of members) start(name);
  await expect.poll(() => acknowledged.size).toBeGreaterThan(0);

  const random = numbers(SEED);
  for (let fault = 0; fault < FAULTS; fault++) {
    const { name = '' } = members[random.next().value % 3] ?? {};
    const child = processes.get(name) as ChildProcess;
    const [isKilled, forMs] = [random.next().value % 2 === 0, random.next().value % 2_500];
    const before = acknowledged.size;
    child.kill(isKilled ? 'SIGKILL' : 'SIGSTOP');
    await sleep(forMs);
    if (!isKilled) child.kill('SIGCONT');
    else {
      // Its port is free only then.
      if (child.signalCode === null) await once(child, 'exit');
      start(name);
    }
    await expect.poll(() => acknowledged.size, { interval: 20 }).toBeGreaterThan(before + 50);
  }

  const counts =
    'select count(*) as transfers, max(times) as most, (select sum(money) from accounts) as money from transfers';
  const found = await Promise.all(members.map(({ name }) => ask(name, counts)));
  expect(found, `seed ${SEED}`).toEqual(Array(3).fill([expect.objectContaining({ most: 1, money: 2_000 })]));
  // Members go on while they are asked.
  const expected = [...acknowledged];
  const present = new Set((await ask('m1', 'select id from transfers')).map((row) => (row as { id: string }).id));
  expect(
    expected.filter((id) => !present.has(id)),
    `seed ${SEED}`,
  ).toEqual([]);
  const [median = 0, longest = 0] = [0.5, 1].map(
    (share) => pausesMs.sort((a, b) => a - b)[Math.ceil(pausesMs.length * share) - 1],
  );
  const pauses = `${pausesMs.length} pauses, half of them under ${Math.round(median)} ms, the longest ${Math.round(longest)} ms`;
  console.info(`${FAULTS} faults, ${expected.length} transactions acknowledged; ${pauses}`);
});

function ask(name: string, text: string): Promise<unknown[]> {
  const child = processes.get(name) as ChildProcess;
  const { promise, resolve } = Promise.withResolvers<unknown[]>();
  const onMessage = ({ rows }: Message): void => {
    if (rows !== undefined) resolve(rows);
  };
  child.on('message', onMessage).send(text);
  return promise.finally(() => child.off('message', onMessage));
}
