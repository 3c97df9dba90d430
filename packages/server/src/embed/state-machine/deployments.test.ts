/** Restarts with other code or other options. */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { LocalNetwork } from '../../host/local-network.ts';
import { startReplicated } from './replicated.ts';
import type { ApplyContext } from './state-machine.ts';

type Add = (amount: number, context: ApplyContext) => number;
const PATIENT = { timeoutMs: 60_000 };
const addAmount: Add = (amount) => amount;
const refuseTen: Add = (amount) => {
  if (amount === 10) throw new Error('no price list');
  return amount;
};

async function start(add: Add, options: object) {
  const stateMachine = () => ({
    total: 0,
    apply(amount: number, context: ApplyContext) {
      return (this.total += add(amount, context));
    },
    snapshot() {
      return this.total;
    },
    restore(total: number) {
      this.total = total;
    },
    view() {
      return this.total;
    },
  });
  const member = await startReplicated({ stateMachine, ...options });
  onTestFinished(() => member.close({ graceful: false }));
  return member;
}

afterEach(() => void vi.restoreAllMocks());

test('a release that cannot replay the log fails to start, and can be rolled back', async () => {
  const options = { dataDirectory: temporaryDirectory() };
  const first = await start(addAmount, options);
  await first.propose(10, PATIENT);
  await first.close();
  await expect(start(refuseTen, { ...options, version: 1 })).rejects.toMatchObject({ code: 'ApplyFailed' });
  expect(await (await start(addAmount, options)).propose(1, PATIENT)).toBe(11);
});

test('a restarted single member runs its first command under its version, and older code then fails to start', async () => {
  const options = { dataDirectory: temporaryDirectory() };
  const addVersion: Add = (_, { version = 0 }) => version;
  for (const [version, total] of [0, 1, 3].entries()) {
    await using member = await start(addVersion, { ...options, version });
    expect(await member.propose(0, PATIENT)).toBe(total);
  }
  await expect(start(addVersion, { ...options, version: 1 })).rejects.toMatchObject({ code: 'UnsupportedRules' });
});

test('the cluster keeps its version if one follower finds that the release changes its results', async () => {
  vi.spyOn(process, 'emitWarning').mockReturnValue();
  const directory = temporaryDirectory();
  const members = ['a', 'b', 'c'].map((name, index) => ({ name, id: index + 1 }));
  const createStarter =
    (add: Add, version: number, network = new LocalNetwork()) =>
    (name: string) =>
      start(add, {
        name,
        members,
        network,
        version,
        dataDirectory: join(directory, name),
        timing: { electionTimeoutUs: 200_000 },
      });
  const released = await Promise.all(['a', 'b', 'c'].map(createStarter(addAmount, 0)));
  await (await released[2]?.session())?.propose(10, PATIENT);
  for (const member of released) await member.read(() => null, PATIENT);
  await Promise.all(released.map((member) => member.close({ graceful: false })));

  const startBroken = createStarter((amount) => amount + 1, 1);
  const broken = await Promise.all([startBroken('a'), startBroken('b')]);
  await broken[0].read(() => null, PATIENT);
  await expect(startBroken('c')).rejects.toMatchObject({ code: 'NotDeterministic' });
  await (await broken[0].session()).close();
  await Promise.all(broken.map((member) => member.close({ graceful: false })));

  for (const member of await Promise.all(['a', 'b', 'c'].map(createStarter(addAmount, 0))))
    expect(await member.read((total) => total, PATIENT)).toBe(10);
});

test('a stop is printed, unless the program watches for it', async () => {
  const emitWarning = vi.spyOn(process, 'emitWarning').mockReturnValue();
  const [watched, unwatched] = [await start(refuseTen, {}), await start(refuseTen, {})];
  await Promise.allSettled([watched.stopped, watched.propose(10)]);
  expect(emitWarning).not.toHaveBeenCalled();
  await unwatched.propose(10).catch(() => unwatched.close());
  expect(emitWarning).toHaveBeenCalledExactlyOnceWith(
    expect.stringMatching(/has stopped.*no price list/),
    expect.anything(),
  );
});

test('a skip that was not recorded is noticed between two results, even if those stay the same', async () => {
  const options = { dataDirectory: temporaryDirectory() };
  const startWith = (apply: (amount: number) => number, skipEntries: number[] = []) => {
    const stateMachine = () => ({ apply, snapshot: () => 0, restore() {}, view: () => 0 });
    return startReplicated({ ...options, stateMachine, skipEntries, logLevel: 'silent' });
  };
  const failing = (amount: number) => refuseTen(amount, {} as ApplyContext);
  const first = await startWith(failing);
  const { stopped } = first;
  await first.propose(1, PATIENT);
  await first.propose(10).catch(() => stopped);
  const skipEntries = [Number(/entry (\d+)/.exec(`${await stopped}`)?.[1])];
  const second = await startWith(failing, skipEntries);
  await second.propose(2, PATIENT);
  await second.close();
  // A data directory of 0.9.0 lacks this file.
  rmSync(join(options.dataDirectory, 'skipped-entries'));
  const message = expect.stringMatching(new RegExp(`entry ${skipEntries} .*skipEntries`));
  await expect(startWith((amount) => amount)).rejects.toMatchObject({ code: 'NotDeterministic', message });
  await (await startWith((amount) => amount, skipEntries)).close();
});

test('skipEntries is required while the log holds the skipped command', async () => {
  const options = { dataDirectory: temporaryDirectory() };
  const first = await start(refuseTen, options);
  const { stopped } = first;
  await first.propose(1, PATIENT);
  await first.propose(10).catch(() => stopped);
  // An entry that was listed but never reached is not remembered.
  await expect(start(refuseTen, { ...options, skipEntries: [100] })).rejects.toThrow('no price list');

  const skipEntries = [Number(/entry (\d+)/.exec(`${await stopped}`)?.[1])];
  const refusal = { code: 'InvalidOptions', message: expect.stringContaining(`skipEntries: [${skipEntries}]`) };
  await (await start(refuseTen, { ...options, skipEntries })).close();
  await expect(start(addAmount, options)).rejects.toMatchObject(refusal);

  const file = join(options.dataDirectory, 'skipped-entries');
  writeFileSync(file, '0\n');
  await expect(start(addAmount, options)).rejects.toMatchObject({ message: expect.stringContaining('is damaged') });
  rmSync(file);

  const compacting = await start(addAmount, { ...options, skipEntries, snapshots: { keepEntries: 0 } });
  await compacting.snapshot();
  await compacting.close();
  expect(await (await start(addAmount, options)).propose(2, PATIENT)).toBe(3);
});

test('PBFT rejects the option snapshots, and starts without it', async () => {
  const options = { consensus: 'pbft', network: new LocalNetwork() };
  await expect(start(addAmount, { ...options, snapshots: { everyEntries: 10 } })).rejects.toMatchObject({
    code: 'InvalidOptions',
    message: expect.stringContaining('snapshots is not for consensus "pbft"'),
  });
  const member = await start(addAmount, options);
  expect(await member.propose(1, PATIENT)).toBe(1);
});
