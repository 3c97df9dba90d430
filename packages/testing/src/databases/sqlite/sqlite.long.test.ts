import { createRequire } from 'node:module';
import { crash, type FaultSource, seconds } from '@polder/core/simulation';
import { describe, expect, it } from 'vitest';
import { runProgram } from '../../../test/node/run-program.ts';

const NODE_SQLITE_IMPORT = `import { DatabaseSync as Database } from 'node:sqlite';`;
const BETTER_SQLITE_IMPORT = `import Database from ${JSON.stringify(createRequire(import.meta.url).resolve('better-sqlite3'))};`;

/** Returns a program that transfers money in a loop. It prints the balances at startup, and after each transfer. */
function createBankProgram(importLine: string, pragmas: string): string {
  return `${importLine}
    const db = new Database('bank.db');
    db.exec(\`${pragmas}; begin; create table if not exists accounts (id integer primary key, money, padding);
      insert or ignore into accounts values (1, 0, zeroblob(3000)), (2, 0, zeroblob(3000)); commit\`);
    const money = (id) => db.prepare('select money from accounts where id = ?').get(id).money;
    console.log('finds', money(1), money(1) + money(2), db.prepare('pragma integrity_check').get().integrity_check);
    setInterval(() => {
      try {
        db.exec('begin; update accounts set money = money + 1 where id = 1; update accounts set money = money - 1 where id = 2; commit');
      } catch (error) {
        console.log('catches', error.message);
      }
      console.log('done', money(1));
    }, 60);`;
}

/**
 * Repeatedly crashes the member in the middle of a SQLite call, and restarts it. The first crash hits the call's first
 * disk operation, the next crash its second, and so on, wrapping around after `stepsPerCall`.
 */
function crashAtEveryStep(isPowerLoss: boolean, stepsPerCall: number): FaultSource {
  const plan: FaultSource['plan'] = () =>
    Array.from({ length: 24 }, (_, i) => [
      {
        afterUs: 1 + i * 200_000,
        act: { type: 'crashInCall', member: 1, step: 1 + (i % stepsPerCall), power: isPowerLoss },
      } as const,
      { afterUs: 190_000 + i * 200_000, act: { type: 'restart', member: 1 } } as const,
    ]).flat();
  let isPlanned = false;
  const planOnce: FaultSource['plan'] = (context, randomInt) => {
    const plannedFaults = isPlanned ? [] : plan(context, randomInt);
    isPlanned = true;
    return plannedFaults;
  };
  return { name: 'every step', weight: 1, plan: planOnce };
}

/**
 * Returns, for each restart, the number of recovered transfers minus the number of acknowledged ones. A negative value
 * means that commits were lost.
 */
async function measureSurplusCommits(source: string, faults: FaultSource): Promise<number[]> {
  const { lines, report } = await runProgram(source, { faults: [faults], faultPhaseUs: seconds(6) });
  expect(report.violation).toBeNull();
  expect(lines.filter((line) => !/^1: (?:done \d+|finds \d+ 0 ok)$/.test(line))).toEqual([]);
  const counts = lines.map((line) => Number(line.split(' ')[2]));
  return lines.flatMap((line, i) => (i > 0 && line.includes('finds') ? (counts[i] ?? 0) - (counts[i - 1] ?? 0) : []));
}

describe('atomicity and durability after a crash inside a SQLite call', () => {
  it.each([
    ['node:sqlite with WAL', NODE_SQLITE_IMPORT, 'pragma journal_mode = wal', 6],
    ['a rollback journal with synchronous = extra', NODE_SQLITE_IMPORT, 'pragma synchronous = extra', 24],
    [
      'better-sqlite3 with WAL and synchronous = full',
      BETTER_SQLITE_IMPORT,
      'pragma journal_mode = wal; pragma synchronous = full',
      6,
    ],
  ])('%s keeps all acknowledged commits and some in-flight ones', async (_name, importLine, pragmas, steps) => {
    const surplus = await measureSurplusCommits(createBankProgram(importLine, pragmas), crashAtEveryStep(true, steps));
    expect(surplus.length).toBeGreaterThan(15);
    expect(new Set(surplus)).toEqual(new Set([0, 1]));
  });

  it.each([
    ['a journal whose removal is not synced', NODE_SQLITE_IMPORT, 'pragma journal_mode = delete', 24],
    ['better-sqlite3 with WAL', BETTER_SQLITE_IMPORT, 'pragma journal_mode = wal', 5],
  ])('%s loses commits on power loss, but not on a process crash', async (_name, importLine, pragmas, steps) => {
    expect(
      Math.min(...(await measureSurplusCommits(createBankProgram(importLine, pragmas), crashAtEveryStep(true, steps)))),
    ).toBeLessThan(0);
    expect(
      Math.min(
        ...(await measureSurplusCommits(createBankProgram(importLine, pragmas), crashAtEveryStep(false, steps))),
      ),
    ).toBe(0);
  });

  it('without an on-disk journal, a crash can leave half a transaction', async () => {
    const { lines } = await runProgram(createBankProgram(NODE_SQLITE_IMPORT, 'pragma journal_mode = memory'), {
      faults: [crashAtEveryStep(false, 4)],
      faultPhaseUs: seconds(5),
    });
    expect(lines).toContainEqual(expect.stringMatching(/finds \d+ 1 ok/));
  });
});

it('`crash` interrupts synchronous calls only in programs that use SQLite', async () => {
  const options = { faults: [crash()], faultPhaseUs: seconds(5) };
  expect((await runProgram(createBankProgram(NODE_SQLITE_IMPORT, ''), options)).report.faults).toHaveProperty(
    'crashInCall',
  );
  expect((await runProgram('setInterval(() => {}, 100)', options)).report.faults).not.toHaveProperty('crashInCall');
});

it('uses the simulated clock and random source', async () => {
  const source = `${NODE_SQLITE_IMPORT}
    const db = new Database(':memory:');
    setTimeout(() => {
      const { now, random } = db.prepare("select strftime('%FT%H:%M:%fZ') now, hex(randomblob(8)) || random() random").get();
      console.log(now === new Date().toISOString(), random);
    }, 500);`;
  const [first, sameSeed, otherSeed] = await Promise.all(
    [1, 1, 2].map(async (seed) => (await runProgram(source, { seed })).lines),
  );
  expect(first).toEqual([expect.stringMatching(/^1: true \w{16}/)]);
  expect(sameSeed).toEqual(first);
  expect(otherSeed).not.toEqual(first);
});

it('reports a full disk as SQLite does', async () => {
  const act = { type: 'diskFull', member: 1, full: true } as const;
  const diskFull: FaultSource = { name: 'full', weight: 1, plan: () => [{ afterUs: 0, act }] };
  const { lines } = await runProgram(createBankProgram(NODE_SQLITE_IMPORT, ''), {
    members: 3,
    faults: [diskFull],
    faultPhaseUs: seconds(3),
  });
  expect(lines).toContain('1: catches database or disk is full');
});

describe('processes of one member', () => {
  const createProgram = (timeout: number): string => `${NODE_SQLITE_IMPORT}
    import cluster from 'node:cluster';
    const db = new Database('a.db', { timeout: ${timeout} });
    const write = () => {
      try {
        db.exec('insert into t values (1)');
        console.log(db.prepare('select sum(a) sum from t').get().sum);
      } catch (error) {
        console.log(error.message);
      }
    };
    if (cluster.isPrimary) {
      db.exec('pragma journal_mode = wal; create table t (a)');
      const worker = cluster.fork().on('exit', write);
      worker.on('message', () => (write(), worker.process.kill('SIGKILL')));
    } else {
      db.exec('insert into t values (10); begin; insert into t values (100)');
      process.send('holds');
    }`;

  it('processes share a database, and a killed process releases its locks', async () => {
    expect((await runProgram(createProgram(0))).lines).toEqual(['1: database is locked', '1: 11']);
  });

  it('processes cannot wait for each other’s locks', async () => {
    expect((await runProgram(createProgram(100))).lines[0]).toMatch(/Waiting for a lock of SQLite .* is not simulated/);
  });
});

it.each([
  [
    NODE_SQLITE_IMPORT,
    ['createSession()', 'setAuthorizer(null)', 'loadExtension("a")', 'limits', 'exec("pragma encoding = utf16")'],
  ],
  [
    BETTER_SQLITE_IMPORT,
    ['table("a", () => {})', 'loadExtension("a")', 'exec("delete from t limit 1")', 'exec("select soundex(1)")'],
  ],
  [NODE_SQLITE_IMPORT, ['exec("create virtual table f using fts4(a)")', `exec("attach 'file:b?vfs=unix' as b")`]],
])('throws an error that names the unsupported feature (%#)', async (importLine, calls) => {
  const attempts = calls.map((call) => `try { db.${call}; } catch (error) { console.log(error.code, error.message); }`);
  const { lines } = await runProgram(
    `${importLine} const db = new Database('a.db'); db.exec('create table t (a)'); ${attempts.join('\n')}`,
  );
  expect(lines).toEqual(calls.map(() => expect.stringMatching(/^1: NotSimulated .+ of \S*sqlite3? is not simulated/i)));
});
