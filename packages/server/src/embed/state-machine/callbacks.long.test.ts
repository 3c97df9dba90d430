/** Makes each callback of the user's throw, return a promise that rejects, and return a promise that resolves later. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { temporaryDirectory } from '@polder/test-support/directories';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { LocalNetwork } from '../../host/local-network.ts';
import { jsonCodec } from './codec/codec.ts';
import { startReplicatedOnDisk } from './disk/replicated-on-disk.ts';
import { type Replicated, startReplicated } from './replicated.ts';

type Kind = 'memory' | 'disk';
type Member = Replicated<number, number, number>;
type Fault = (call: () => unknown) => unknown;

function fail(): never {
  throw Object.assign(new Error('the callback failed'), { code: 'Own' });
}

const FAULTS: Record<string, Fault> = {
  throws: fail,
  rejects: () => setImmediate().then(fail),
  resolves: (call) => setImmediate().then(call),
};

/** The codes of the errors and warnings that reached the user. */
let reports: string[] = [];

function report(error: unknown): void {
  const { code, type, name } = (error ?? {}) as Record<string, string | undefined>;
  if (error !== null) reports.push(String(code ?? type ?? name));
}

beforeEach(() => {
  reports = [];
  vi.spyOn(process, 'emitWarning').mockImplementation((_, options) => report(options));
});
afterEach(() => void vi.restoreAllMocks());

function createCounter(kind: Kind) {
  let total = 0;
  let file = '';
  const common = { apply: (amount: number) => (total += amount), view: () => total };
  if (kind === 'memory')
    return { ...common, snapshot: () => total, restore: (state: number) => (total = state), digest: () => `${total}` };
  return {
    ...common,
    open: (directory: string) => {
      file = join(directory, 'total');
      if (!existsSync(file)) return null;
      total = readFileSync(file).readUInt8();
      return readFileSync(file).subarray(1);
    },
    commit: (record: Uint8Array) => writeFileSync(file, Uint8Array.of(total, ...record)),
    sync: () => undefined,
    copy: () => [readFileSync(file)],
    restore: (directory: string, copy: AsyncIterable<Uint8Array>) => writeFile(join(directory, 'total'), copy),
    close: () => undefined,
  };
}

/** Creates a program in which the callback named `faulty` has the fault. */
function createProgram(kind: Kind, faulty = '', fault: Fault = fail) {
  const inject = <Callbacks extends object>(callbacks: Callbacks, prefix = ''): Callbacks => {
    const name = faulty.slice(prefix.length);
    const callback = Reflect.get(callbacks, name) as ((...args: unknown[]) => unknown) | undefined;
    if (!faulty.startsWith(prefix) || callback === undefined) return callbacks;
    return { ...callbacks, [name]: (...args: unknown[]) => fault(() => callback(...args)) };
  };
  const { query, listener } = inject({ query: (total: number) => total, listener: () => undefined });
  const start = async (placement: object): Promise<Member> => {
    const options = inject({
      ...placement,
      ...(kind === 'memory' ? { compareStatesMs: 20 } : {}),
      stateMachine: () => inject(createCounter(kind)),
      check: () => undefined,
      logTo: inject({ write: () => undefined }, 'logTo.'),
      codecs: Object.fromEntries(['command', 'result', 'state'].map((name) => [name, inject(jsonCodec(), `${name}.`)])),
    });
    const sizes = { trailingEntries: 1, checkpoints: { checkpointUs: 5_000 } };
    const startKind: (options: never, environment: object) => Promise<unknown> =
      kind === 'memory' ? startReplicated : startReplicatedOnDisk;
    const member = (await startKind(options as never, { sizes })) as Member;
    onTestFinished(() => member.close({ graceful: false }));
    member.events.on('applied', listener);
    void member.stopped.then(report);
    return member;
  };
  return { kind, start, query };
}

type Program = ReturnType<typeof createProgram>;

/** Uses a member twice, and then checks that a correct program finds every acknowledged command. */
async function restart({ kind, start, query }: Program): Promise<void> {
  const placement = { dataDirectory: temporaryDirectory() };
  let acknowledged = 0;
  const use = async (): Promise<void> => {
    await using member = await start(placement);
    expect(await member.propose(1)).toBe(++acknowledged);
    expect(await member.read(query)).toBe(acknowledged);
    await member.snapshot();
    expect(await member.propose(1)).toBe(++acknowledged);
    await member.backup(join(temporaryDirectory(), 'backup'));
  };
  for (let run = 0; run < 2 && reports.length === 0; run++) await use().catch(report);
  const corrected = await createProgram(kind).start(placement);
  expect(await corrected.read((total) => total)).toBeGreaterThanOrEqual(acknowledged);
}

/** Lets a member fall behind the log, and checks that the majority continues whether or not that member catches up. */
async function catchUp({ start }: Program, isReportExpected: boolean): Promise<void> {
  const members = ['a', 'b', 'c'].map((name, index) => ({ name, id: index + 1 }));
  const network = new LocalNetwork();
  const timing = { electionTimeoutUs: 200_000, heartbeatUs: 20_000 };
  const startOne = (name: string) => start({ name, members, network, timing, dataDirectory: temporaryDirectory() });
  const [a, b, c] = await Promise.all([startOne('a'), startOne('b'), startOne('c')]);
  await c.session();
  const session = await a.session();
  let expected = 0;
  // The leader may still have the missed entries in its log. Then nothing is copied, and the round is repeated.
  do {
    network.cut('c');
    for (let count = 0; count < 5; count++) expect(await session.propose(1)).toBe(++expected);
    await Promise.all([a.snapshot(), b.snapshot()]);
    network.heal();
    await expect.poll(() => reports.length > 0 || c.readLocal((total) => total === expected)).toBe(true);
  } while (isReportExpected && reports.length === 0 && expected < 200);
  expect(await session.propose(1)).toBe(expected + 1);
}

/** The expected report if the callback throws or rejects, and if it resolves later. Null means that all works. */
type Row = [callback: string, scenario: typeof catchUp, throws: string, resolves: string | null];

const COMMON: Row[] = [
  ['check', restart, 'CommandRefused', 'CommandRefused'],
  ['apply', restart, 'ApplyFailed', 'ApplyFailed'],
  ['view', restart, 'Own', null],
  ['query', restart, 'Own', null],
  ['listener', restart, 'PolderListenerWarning', null],
  ['logTo.write', restart, 'LogFailed', null],
  ['command.encode', restart, 'InvalidCommand', 'InvalidCommand'],
  ['command.decode', restart, 'InvalidCommand', 'InvalidCommand'],
  ['result.encode', restart, 'ApplyFailed', 'ApplyFailed'],
  ['result.decode', restart, 'Own', null],
];
const ROWS: Record<Kind, Row[]> = {
  memory: [
    ...COMMON,
    ['stateMachine', restart, 'Own', 'InvalidOptions'],
    ['snapshot', restart, 'SnapshotFailed', 'SnapshotFailed'],
    ['restore', restart, 'RestoreFailed', 'RestoreFailed'],
    ['digest', catchUp, 'StateNotCompared', 'StateNotCompared'],
    ['state.encode', restart, 'SnapshotFailed', 'SnapshotFailed'],
    ['state.decode', restart, 'RestoreFailed', 'RestoreFailed'],
  ],
  disk: [
    ...COMMON,
    ['stateMachine', restart, 'Own', 'InvalidOptions'],
    ['open', restart, 'RestoreFailed', null],
    ['commit', restart, 'CommitFailed', null],
    ['sync', restart, 'DiskError', null],
    ['copy', restart, 'SnapshotFailed', 'SnapshotFailed'],
    ['copy', catchUp, 'SnapshotFailed', 'SnapshotFailed'],
    ['restore', catchUp, 'DiskError', null],
    ['close', restart, 'Own', null],
    ['close', catchUp, 'CloseFailed', null],
  ],
};

describe.each(['memory', 'disk'] as const)('a state machine in %s', (kind) => {
  for (const [callback, scenario, throws, resolves] of ROWS[kind]) {
    for (const [fault, expected] of Object.entries({ throws, rejects: resolves ?? throws, resolves })) {
      test(`loses nothing if ${callback} ${fault} (${scenario.name}), and reports ${expected ?? 'nothing'}`, async () => {
        await scenario(createProgram(kind, callback, FAULTS[fault]), expected !== null);
        // A call that is in flight when its member stops fails with `Unknown`.
        expect(new Set(reports.filter((code) => code !== 'Unknown' && code !== 'Stopped'))).toEqual(
          new Set(expected === null ? [] : [expected]),
        );
      });
    }
  }
});

test('a copy for a lagging member waits for an asynchronous commit', async () => {
  await catchUp(createProgram('disk', 'commit', FAULTS['resolves']), false);
  expect(reports).toEqual([]);
});

test('an async restore that awaits nothing works', async () => {
  await restart(createProgram('memory', 'restore', async (call) => call()));
  expect(reports).toEqual([]);
});

test('an async generator as copy is rejected at the start', async () => {
  const stateMachine = () => ({ ...createCounter('disk'), async *copy() {} });
  await expect(startReplicatedOnDisk({ dataDirectory: temporaryDirectory(), stateMachine } as never)).rejects.toThrow(
    'copy is synchronous',
  );
});
