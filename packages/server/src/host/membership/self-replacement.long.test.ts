/** Tests members that lose their data and rejoin under the same name and address, with real sockets and files. */
import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { encodeEpochChange } from '@polder/core/internal';
import { DurableKvStateMachine } from '@polder/core/kv/internal';
import { TestAuthority } from '@polder/test-support/certificates';
import { temporaryDirectory } from '@polder/test-support/directories';
import { freePort } from '@polder/test-support/ports';
import { describe, expect, it, onTestFinished, type TestContext, vi } from 'vitest';
import { type Member, type MemberOptions, optionsToRejoin, startMember, text } from '../../index.ts';
import { Requests } from '../requests.ts';

const TIMING = { electionTimeoutUs: 500_000, heartbeatUs: 50_000, proposalTimeoutUs: 5_000_000 };
const POLL_OPTIONS = { timeout: 60_000, interval: 50 };
const NAMES = ['a', 'b', 'c'];

type Settings = Omit<MemberOptions, 'name' | 'members'>;

/** A cluster of three members. Each member restarts automatically to rejoin, as it does under `polder serve`. */
class Cluster {
  readonly root = temporaryDirectory();
  readonly runningMembers = new Map<string, Member>();
  /** The error code of each member that has stopped permanently. */
  readonly failures = new Map<string, string>();
  readonly logs: string[] = [];
  readonly #runs = new Map<string, { stop: AbortController; done: Promise<void> }>();
  /** The owning test. The global `expect.poll` cannot tell concurrent tests apart. */
  readonly #context: TestContext;
  readonly #settings: Settings;
  readonly #replacementIntervalMs: number;
  initialMembers: { name: string; id: number; peerPort: number }[] = [];

  constructor(context: TestContext, settings: Settings, replacementIntervalMs: number) {
    this.#context = context;
    this.#settings = settings;
    this.#replacementIntervalMs = replacementIntervalMs;
  }

  path(name: string, ...file: string[]): string {
    return join(this.root, name, ...file);
  }

  start(name: string, overrides: Settings = {}, members = this.initialMembers): void {
    const logTo = { write: (line: string) => void this.logs.push(line) };
    const common = { ...this.#settings, ...overrides, timing: TIMING, logTo, dataDirectory: this.path(name) };
    const stop = new AbortController();
    this.failures.delete(name);
    const done = this.#run({ ...common, name, members }, name, stop.signal).catch((error: { code: string }) => {
      this.failures.set(name, error.code);
    });
    this.#runs.set(name, { stop, done });
  }

  async #run(options: MemberOptions, name: string, signal: AbortSignal): Promise<void> {
    const member = await startMember(options, { replacementIntervalMs: this.#replacementIntervalMs });
    if (signal.aborted) return member.close({ graceful: false });
    this.runningMembers.set(name, member);
    const error = await member.stopped;
    this.runningMembers.delete(name);
    if (error === null || signal.aborted) return;
    const rejoinOptions = optionsToRejoin(options, error);
    if (rejoinOptions === null) throw error;
    return this.#run(rejoinOptions, name, signal);
  }

  async stop(...names: string[]): Promise<void> {
    for (const name of names) this.#runs.get(name)?.stop.abort();
    await Promise.all(names.map(async (name) => this.runningMembers.get(name)?.close({ graceful: false })));
    await Promise.all(names.map(async (name) => this.#runs.get(name)?.done));
  }

  async wipe(name: string): Promise<void> {
    await this.stop(name);
    rmSync(this.path(name), { recursive: true });
  }

  member(name: string): Member {
    const member = this.runningMembers.get(name);
    if (member === undefined) throw new Error(`${name} is not running: ${this.failures.get(name)}`);
    return member;
  }

  /** Waits until all three members are voters with these ids, and can serve the test data. */
  async expectVoters(ids: Record<string, number>): Promise<void> {
    const votersAt = (name: string) => {
      const voters = this.runningMembers.get(name)?.membership.list() ?? [];
      return this.failures.get(name) ?? Object.fromEntries(voters.map((each) => [each.name, each.votes && each.id]));
    };
    await this.#context.expect.poll(() => NAMES.map(votersAt), POLL_OPTIONS).toEqual(NAMES.map(() => ids));
    for (const name of NAMES) {
      const read = async () => [await this.member(name).get('key'), await this.member(name).registers.read('register')];
      const readValues = async () => (await read()).map((entry) => text(entry?.value ?? new Uint8Array(0)));
      await this.#context.expect.poll(readValues, POLL_OPTIONS).toEqual(['kept', 'kept']);
    }
  }

  async expectLog(pattern: RegExp): Promise<void> {
    await this.#context.expect.poll(() => this.logs.some((line) => pattern.test(line)), POLL_OPTIONS).toBe(true);
  }

  listQuarantined(name: string): string[] {
    return readdirSync(this.path(name)).filter((file) => file.startsWith('replaced'));
  }
}

async function bootstrap(
  context: TestContext,
  settings: Settings = { autoReplace: true },
  replacementIntervalMs = 0,
): Promise<Cluster> {
  const cluster = new Cluster(context, settings, replacementIntervalMs);
  context.onTestFinished(() => cluster.stop(...NAMES));
  cluster.initialMembers = await Promise.all(
    NAMES.map(async (name, i) => ({ name, id: i + 1, peerPort: await freePort() })),
  );
  for (const name of NAMES) cluster.start(name);
  await context.expect.poll(async () => cluster.member('a').put('key', 'kept'), POLL_OPTIONS).toBeDefined();
  await context.expect
    .poll(async () => cluster.member('a').registers.write('register', 'kept'), POLL_OPTIONS)
    .toBeDefined();
  await cluster.expectVoters({ a: 1, b: 2, c: 3 });
  return cluster;
}

/** Corrupts the first records, so that the damage cannot be mistaken for a torn write at the end. */
function corruptFile(path: string): void {
  writeFileSync(path, readFileSync(path).fill(0x55, 20, 60));
}

// Tests mostly wait for timers, so they overlap, unless they spy on a prototype or make calls that an election fails.
describe.each(['raft', 'paxos'] as const)('with %s', (consensus) => {
  it('an operator can remove a member and re-add it with the same name and address, twice', async (context) => {
    const cluster = await bootstrap(context, { consensus });
    // Write more than fits into one message, so that the new member sees the old configuration first.
    for (let i = 0; i < 20; i++) await cluster.member('a').put(`large-${i}`, 'x'.repeat(100_000));
    const peerPort = cluster.initialMembers[2]?.peerPort ?? 0;
    for (const id of [4, 5]) {
      await cluster.wipe('c');
      const { membership } = cluster.member('a');
      await membership.remove('c', { timeoutMs: POLL_OPTIONS.timeout });
      cluster.start('c', { join: true }, [{ name: 'c', id, peerPort }]);
      await context.expect.poll(() => membership.add({ peerPort }), POLL_OPTIONS).toMatchObject({ id });
      await cluster.stop('c');
      cluster.start('c', { join: true }, [{ name: 'c', id, peerPort }]);
      await membership.promote('c', { timeoutMs: POLL_OPTIONS.timeout });
      await cluster.expectVoters({ a: 1, b: 2, c: id });
    }
  });

  it.concurrent('each member can be wiped in turn, and all can then restart with the initial member list', async (context) => {
    const cluster = await bootstrap(context, { consensus, autoReplace: true });
    const ids = { a: 1, b: 2, c: 3 };
    for (const [i, name] of ['c', 'b', 'a', 'c'].entries()) {
      await cluster.wipe(name);
      cluster.start(name);
      await cluster.expectVoters(Object.assign(ids, { [name]: 4 + i }));
    }
    await cluster.stop(...NAMES);
    for (const name of NAMES) cluster.start(name);
    await cluster.expectVoters(ids);
  });

  it.concurrent('a leader replaces itself when its directory is moved away, and again when it is moved back', async (context) => {
    const cluster = await bootstrap(context, { consensus, autoReplace: true });
    const name = cluster.member('a').leader()?.name ?? 'a';
    renameSync(cluster.path(name), cluster.path('volume'));
    await cluster.expectVoters({ a: 1, b: 2, c: 3, [name]: 4 });
    renameSync(cluster.path(name), cluster.path('hidden'));
    renameSync(cluster.path('volume'), cluster.path(name));
    await cluster.expectVoters({ a: 1, b: 2, c: 3, [name]: 5 });
    expect(cluster.listQuarantined(name)).toEqual(['replaced-1']);
  });
});

describe('a member with autoReplace', () => {
  it('logs no message that asks an operator to act', async (context) => {
    const cluster = await bootstrap(context);
    await cluster.wipe('c');
    cluster.logs.length = 0;
    const proposeSpy = vi.spyOn(Requests.prototype, 'propose');
    onTestFinished(() => proposeSpy.mockRestore());
    cluster.start('c');
    await cluster.expectVoters({ a: 1, b: 2, c: 4 });
    // Changes to the registers' membership (epoch changes) must not go through `propose`. They produce no result, so
    // `propose` would keep waiting, and the wait would be logged as a slow request.
    const [epochChangeTag] = encodeEpochChange({ epoch: 0, first: [], voting: [] });
    expect(proposeSpy.mock.calls.filter(([command]) => command[0] === epochChangeTag)).toEqual([]);
    expect(
      cluster.logs.filter((line) => /"stack"|--replace|Start it again|Check the peer|"peer rejected: c /.test(line)),
    ).toEqual([]);
    await cluster.expectLog(/replacement: The leader has admitted this member with the new ID 4\. The next step/);
  });

  it.concurrent('quarantines a damaged log or identity file, and keeps at most two quarantine directories', async (context) => {
    const cluster = await bootstrap(context);
    for (const [i, file] of ['log-1.wal', 'identity.json', 'log-1.wal'].entries()) {
      await cluster.stop('c');
      corruptFile(cluster.path('c', file));
      const corruptBytes = readFileSync(cluster.path('c', file));
      cluster.start('c');
      await cluster.expectVoters({ a: 1, b: 2, c: 4 + i });
      expect(readFileSync(cluster.path('c', `replaced-${i + 1}`, file))).toEqual(corruptBytes);
    }
    expect(cluster.listQuarantined('c')).toHaveLength(2);
  });

  it.concurrent('does not cause a loss of quorum if two members’ register logs are damaged simultaneously', async (context) => {
    const cluster = await bootstrap(context);
    await cluster.stop('b', 'c');
    for (const name of ['b', 'c']) corruptFile(cluster.path(name, 'registers', 'log-1.wal'));
    for (const name of ['b', 'c']) cluster.start(name);
    await cluster.expectLog(/asking the leader to replace/);
    await context.expect.poll(async () => cluster.member('a').put('more', 'written'), POLL_OPTIONS).toBeDefined();
  });

  it.concurrent('is replaced when the log of its registers is damaged or deleted', async (context) => {
    const cluster = await bootstrap(context);
    await cluster.stop('c');
    corruptFile(cluster.path('c', 'registers', 'log-1.wal'));
    cluster.start('c');
    await cluster.expectVoters({ a: 1, b: 2, c: 4 });
    const name = cluster.member('a').leader()?.name ?? 'a';
    rmSync(cluster.path(name, 'registers'), { recursive: true });
    await cluster.expectVoters({ a: 1, b: 2, c: 4, [name]: 5 });
  });

  it.concurrent('delays a second replacement within an hour, even after restarts, unless an operator asks for it', async (context) => {
    const cluster = await bootstrap(context, { autoReplace: true }, 3_600_000);
    await cluster.wipe('c');
    cluster.start('c');
    await cluster.expectVoters({ a: 1, b: 2, c: 4 });
    await cluster.wipe('c');
    await cluster.stop('a', 'b');
    for (const name of NAMES) cluster.start(name);
    await cluster.expectLog(/TooSoon/);
    expect(cluster.member('a').membership.nextMember).toBe(5);
    await cluster.stop('c');
    cluster.start('c', { replace: true });
    await cluster.expectVoters({ a: 1, b: 2, c: 5 });
  });

  it.concurrent('does not bootstrap a second cluster with another empty member', async (context) => {
    const cluster = await bootstrap(context);
    await cluster.stop('a');
    for (const name of ['b', 'c']) await cluster.wipe(name);
    for (const name of ['b', 'c']) cluster.start(name);
    await context.expect.poll(() => cluster.runningMembers.size, POLL_OPTIONS).toBe(2);
    await expect(cluster.member('b').put('key', 'other')).rejects.toMatchObject({ outcome: 'notApplied' });
    cluster.start('a');
    for (const name of ['b', 'c']) await cluster.expectLog(new RegExp(`"member":"${name}","code":"AwaitsAdmission"`));
    await context.expect.poll(() => cluster.runningMembers.get('a')?.membership.nextMember, POLL_OPTIONS).toBe(4);
  });

  it.concurrent('quarantines its old data directory instead of stopping as removed, even without a leader', async (context) => {
    const cluster = await bootstrap(context);
    const clientPort = await freePort();
    await cluster.stop('c');
    cluster.start(
      'c',
      {},
      cluster.initialMembers.map((each) => (each.name === 'c' ? { ...each, clientPort } : each)),
    );
    await cluster.expectVoters({ a: 1, b: 2, c: 3 });
    renameSync(cluster.path('c'), cluster.path('volume'));
    await cluster.expectVoters({ a: 1, b: 2, c: 4 });
    // Only a member whose configuration is committed sends notices, so let the replacement's last change complete.
    const scrape = async () => (await fetch(`${cluster.member('c').clientUrl}/metrics`)).text();
    await context.expect.poll(scrape, POLL_OPTIONS).toContain('polder_replacement_phase{phase="recent"} 0');
    await context.expect.poll(() => cluster.member('a').put('key', 'kept'), POLL_OPTIONS).toBeDefined();
    await cluster.stop('b');
    await cluster.wipe('c');
    await context.expect.poll(() => cluster.member('a').leader(), POLL_OPTIONS).toBeNull();
    renameSync(cluster.path('volume'), cluster.path('c'));
    cluster.start('c');
    await context.expect.poll(() => cluster.listQuarantined('c'), POLL_OPTIONS).toEqual(['replaced-1']);
    cluster.start('b');
    await cluster.expectVoters({ a: 1, b: 2, c: 5 });
  });

  it.concurrent('is not admitted with a certificate for another host', async (context) => {
    const authority = await TestAuthority.create(temporaryDirectory());
    const tlsFor = async (host: string) => ({
      ...(await authority.issue(host, { hosts: [host] })),
      trustedCaFile: authority.caFile,
    });
    const cluster = await bootstrap(context, { autoReplace: true, peerTls: await tlsFor('127.0.0.1') });
    await cluster.wipe('c');
    cluster.start('c', { replace: true, peerTls: await tlsFor('elsewhere.invalid') });
    // The member's startup completes once it is admitted, or after the leader has had time to probe it several times.
    await context.expect.poll(() => cluster.runningMembers.has('c'), POLL_OPTIONS).toBe(true);
    await cluster.expectLog(/certificate is for DNS:elsewhere.invalid/);
    expect(cluster.member('a').membership.nextMember).toBe(4);
    await cluster.stop('c');
    cluster.start('c');
    await cluster.expectVoters({ a: 1, b: 2, c: 4 });
  });

  it('is not admitted as long as its version differs from that of the other members', async (context) => {
    const cluster = await bootstrap(context, { autoReplace: true, storage: 'memory' });
    await cluster.wipe('c');
    // Only the new member has a store on disk, so only it reports a newer state-machine version.
    const versionSpy = vi.spyOn(DurableKvStateMachine.prototype, 'rules', 'get');
    onTestFinished(() => versionSpy.mockRestore());
    versionSpy.mockReturnValue({ first: 0, agreed: 0, supported: 1_000 });
    cluster.start('c', { storage: 'lmdb' });
    await cluster.expectLog(/MixedVersions/);
    expect(cluster.member('a').membership.nextMember).toBe(4);
    versionSpy.mockRestore();
    await cluster.expectVoters({ a: 1, b: 2, c: 4 });
  });

  it('does not rejoin after an operator has removed it', async (context) => {
    const cluster = await bootstrap(context);
    await cluster.member('a').membership.remove('c');
    await context.expect.poll(() => cluster.failures.get('c'), POLL_OPTIONS).toBe('Removed');
    expect(cluster.listQuarantined('c')).toEqual([]);
  });
});

describe('without autoReplace', () => {
  it('a member stops when its directory is deleted, and rejoins if started once with `replace`', async (context) => {
    const cluster = await bootstrap(context, {});
    for (const id of [4, 5]) {
      rmSync(cluster.path('c'), { recursive: true });
      await context.expect.poll(() => cluster.failures.get('c'), POLL_OPTIONS).toBe('DirectoryLost');
      cluster.start('c');
      await context.expect.poll(() => cluster.failures.get('c'), POLL_OPTIONS).toBe('DirectoryReplaced');
      cluster.start('c', { replace: true });
      await cluster.expectVoters({ a: 1, b: 2, c: id });
      await cluster.stop('c');
      cluster.start('c');
      await cluster.expectVoters({ a: 1, b: 2, c: id });
    }
    expect(cluster.logs.join()).not.toContain('NotReplaced');
    await cluster.stop('c');
    cluster.start('c', { replace: true });
    await cluster.expectLog(/NotReplaced/);
  });
});

it('autoReplace does not quarantine damaged files in a single-member cluster', async () => {
  const dataDirectory = temporaryDirectory();
  const options = { name: 'a', members: [{ name: 'a', id: 1, peerPort: await freePort() }], dataDirectory };
  const member = await startMember({ ...options, autoReplace: true });
  await member.put('key', 'kept');
  await member.close();
  corruptFile(join(dataDirectory, 'log-1.wal'));
  await expect(startMember({ ...options, autoReplace: true })).rejects.toMatchObject({ code: 'CorruptLog' });
  expect(readdirSync(dataDirectory)).toContain('log-1.wal');
});

it('a write to a member that has not been added yet fails with an error that says so', async () => {
  const members = [{ name: 'a', id: 4, peerPort: await freePort() }];
  const member = await startMember({ dataDirectory: null, name: 'a', members, join: true });
  await expect(member.put('key', 'value', { timeoutMs: 50 })).rejects.toThrow('waits to be added');
  await member.close();
});

it('autoReplace is rejected without a data directory and a peer port', async () => {
  await expect(startMember({ autoReplace: true })).rejects.toMatchObject({ code: 'InvalidOptions' });
});
