/** Tests what callers see right after a member's restart, through each API. */
import { join } from 'node:path';
import { text, utf8 } from '@polder/core/internal';
import { temporaryDirectory } from '@polder/test-support/directories';
import { freePort } from '@polder/test-support/ports';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Client } from '../../../test/client.ts';
import { MEMBER_NAMES, pbftOptions } from '../../../test/pbft.ts';
import type { MemberAddresses } from '../../base/member-addresses.ts';
import { LocalNetwork, type Replicated, startReplicated } from '../../index.ts';
import { type Member, type MemberOptions, startMember } from './member.ts';

const FAST_TIMING = { electionTimeoutUs: 150_000, heartbeatUs: 15_000, proposalTimeoutUs: 30_000_000 };
/** With this timing a member never starts an election, so the test controls when the member finds a leader. */
const NO_ELECTIONS = { ...FAST_TIMING, electionTimeoutUs: 600_000_000 };

let directory = '';
let network: LocalNetwork;
let runningMembers: { close(options: { graceful: boolean }): Promise<void> }[] = [];
let clients: Client[] = [];

beforeEach(() => {
  directory = temporaryDirectory();
  network = new LocalNetwork();
});

afterEach(async () => {
  await Promise.all(clients.map((client) => client.close()));
  await Promise.all(runningMembers.map((member) => member.close({ graceful: false })));
  [clients, runningMembers] = [[], []];
});

async function start(options: Partial<MemberOptions> & { readonly name: string }): Promise<Member> {
  const member = await startMember({
    timing: FAST_TIMING,
    dataDirectory: join(directory, options.name),
    ...options,
  } as MemberOptions);
  runningMembers.push(member);
  return member;
}

async function connect(member: Member): Promise<Client> {
  const client = await Client.connect(member);
  clients.push(client);
  return client;
}

const threeMembers = async (): Promise<MemberAddresses[]> => [
  { name: 'a', id: 1 },
  { name: 'b', id: 2 },
  { name: 'c', id: 3, clientPort: await freePort() },
];

describe.each([
  { consensus: 'raft', storage: 'lmdb' },
  { consensus: 'raft', storage: 'memory' },
  { consensus: 'paxos', storage: 'lmdb' },
] as const)('a cluster member with $consensus and $storage storage', (variant) => {
  it('waits until it has caught up after a restart, instead of serving clients from stale state', async () => {
    const members = await threeMembers();
    const startC = () => start({ name: 'c', members, network, timing: NO_ELECTIONS, ...variant });
    const others = ['a', 'b'].map((name) => start({ name, members, network, ...variant }));
    const [c, a] = await Promise.all([startC(), ...others]);
    await a?.put('job', 'old');
    expect(text((await c.get('job'))?.value ?? utf8(''))).toBe('old');
    await c.close({ graceful: false });
    await a?.put('job', 'new');

    network.cut('c');
    const restarted = await startC();
    const client = await connect(restarted);
    const watcher = client.watch('job');
    const createdEvent = watcher.next();
    const responses = Promise.all([
      restarted.get('job', { local: true }).then((found) => text(found?.value ?? utf8(''))),
      client.get('job', { serializable: true }).then(String),
      client.requestHttp('/v3/kv/range', { key: 'am9i', serializable: true }).then(([, json]) => json),
      client.requestHttp('/v3/maintenance/hash', {}).then(([, json]) => json),
    ]);
    expect((await client.requestHttp('/livez'))[0]).toBe(200);
    expect((await client.requestHttp('/readyz/serializable_read'))[0]).toBe(503);
    expect((await client.requestHttp('/metrics'))[0]).toBe(200);
    expect(JSON.parse((await client.requestHttp('/polder/status'))[1])).toMatchObject({ catchUp: 'underWay' });
    network.heal('c');

    const revision = a?.status().revision;
    expect(await responses).toEqual([
      'new',
      'new',
      expect.stringContaining(Buffer.from('new').toString('base64')),
      expect.stringContaining(`"revision":"${revision}"`),
    ]);
    // Poll, because a busy machine may cause another election.
    await expect.poll(async () => (await client.requestHttp('/readyz'))[0]).toBe(200);
    expect(JSON.parse((await client.requestHttp('/polder/status'))[1])).toMatchObject({ catchUp: 'done', revision });
    expect((await createdEvent).value).toMatchObject({ created: true, events: [] });
    await a?.put('job', 'newest');
    const { value: update } = await watcher.next();
    expect(update).toMatchObject({ events: [{ kv: { value: utf8('newest') } }] });
    await watcher.return(undefined);
  });

  it('serves local and serializable reads from its own state if it finds no leader', async () => {
    const members = await threeMembers();
    const startC = () => start({ name: 'c', members, network, ...variant });
    const [c, a] = await Promise.all([
      startC(),
      ...['a', 'b'].map((name) => start({ name, members, network, ...variant })),
    ]);
    for (const value of ['one', 'two']) await a?.put('job', value);
    expect(text((await c.get('job'))?.value ?? utf8(''))).toBe('two');
    await c.put('other', '');
    await Promise.all(runningMembers.splice(0).map((member) => member.close({ graceful: false })));

    const isolated = await startC();
    const client = await connect(isolated);
    expect(text((await isolated.get('job', { local: true }))?.value ?? utf8(''))).toBe('two');
    expect(await client.get('job', { serializable: true })).toEqual(['two']);
    expect(JSON.parse((await client.requestHttp('/polder/status'))[1])).toMatchObject({
      catchUp: 'alone',
      leader: null,
    });
    await expect(isolated.get('job', { timeoutMs: 100 })).rejects.toThrow();
  });

  it('delivers no old changes to a watch that was opened before a leader was found', async () => {
    const members = await threeMembers();
    const [c, a, b] = await Promise.all(['c', 'a', 'b'].map((name) => start({ name, members, network, ...variant })));
    await b?.put('job', 'seen');
    await c?.close({ graceful: false });
    await a?.put('job', 'missed');
    await Promise.all(runningMembers.splice(0).map((member) => member.close({ graceful: false })));

    const isolated = await start({ name: 'c', members, network, ...variant });
    const watcher = isolated.watch('job');
    const firstEvent = watcher.next();
    const pendingPut = isolated.put('job', 'new');
    await Promise.all(['a', 'b'].map((name) => start({ name, members, network, ...variant })));
    await pendingPut;
    const { value: event } = await firstEvent;
    expect(event).toMatchObject({ type: 'put', kv: { value: utf8('new') } });
    await watcher.return();
  });
});

it('a restarted PBFT member does not serve local reads from stale state', async () => {
  const start = async (name: string): Promise<Member> => {
    const dataDirectory = join(directory, name);
    const member = await startMember({ ...pbftOptions(name), network, dataDirectory });
    runningMembers.push(member);
    return member;
  };
  const [a, , , d] = await Promise.all(MEMBER_NAMES.map(start));
  await d?.put('job', 'old');
  await d?.close({ graceful: false });
  await a?.put('job', 'new');
  const restarted = await start(MEMBER_NAMES[3] as string);
  expect(text((await restarted.get('job', { local: true }))?.value ?? utf8(''))).toBe('new');
});

it('a member that is waiting to be added does not report keys as missing', async () => {
  const singleMember = [{ name: 'a', id: 1 }];
  const alone = await start({ name: 'a', members: singleMember, network });
  await alone.put('job', 'here');
  await alone.close();
  const a = await start({ name: 'a', members: [...singleMember, { name: 'b', id: 2 }], network });
  const b = await start({ name: 'b', members: [{ name: 'b', id: a.membership.nextMember }], network, join: true });
  await expect(b.get('job', { local: true })).rejects.toMatchObject({ code: 'NoLeader' });
  await a.membership.add({ name: 'b' });
  expect(await b.get('job')).toEqual(await b.get('job', { local: true }));
});

class ListStateMachine {
  readonly #lines: string[] = [];

  apply(line: string): number {
    return this.#lines.push(line);
  }

  snapshot(): string[] {
    return this.#lines;
  }

  restore(lines: string[]): void {
    this.#lines.push(...lines);
  }

  view(): readonly string[] {
    return this.#lines;
  }
}

describe.each([1, 3])('a program that restarts all %i members', (count) => {
  const members = ['a', 'b', 'c'].slice(0, count).map((name, index) => ({ name, id: index + 1 }));

  it('sees all keys immediately, and its watches get only later changes', async () => {
    const startAll = () => Promise.all(members.map(({ name }) => start({ name, members, network })));
    const originalMembers = await startAll();
    for (const member of originalMembers) await member.put('job', member.name);
    const revision = Math.max(...originalMembers.map((member) => member.status().revision));
    await Promise.all(runningMembers.splice(0).map((member) => member.close({ graceful: false })));
    for (const member of await startAll()) {
      expect(member.status().revision).toBeGreaterThanOrEqual(revision);
      const events = member.watch('job');
      await member.put('job', 'new');
      expect((await events.next()).value).toMatchObject({ kv: { value: utf8('new') } });
      await events.return();
    }
  });

  it('can immediately read the complete state of a custom state machine', async () => {
    const startAll = async (): Promise<Replicated<string, number, readonly string[]>[]> => {
      const options = { stateMachine: () => new ListStateMachine(), network, timing: FAST_TIMING, members };
      const replicas = await Promise.all(
        members.map(({ name }) => startReplicated({ ...options, name, dataDirectory: join(directory, name) })),
      );
      runningMembers.push(...replicas);
      return replicas;
    };
    for (const member of await startAll()) await member.propose(member.name);
    await Promise.all(runningMembers.splice(0).map((member) => member.close({ graceful: false })));
    const restarted = await startAll();
    expect(restarted.map((member) => member.readLocal((lines) => lines))).toEqual(
      members.map(() => members.map(({ name }) => name)),
    );
  });
});
