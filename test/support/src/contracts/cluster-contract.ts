/** Contract tests of a client whose cluster loses members. */

import { setTimeout as sleep } from 'node:timers/promises';
import { type Change, type ConnectionEvent, type ConnectOptions, connect } from '@polder/client';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { failureOf } from '../failure.ts';
import type { ProcessCluster, ProcessMember } from '../process-cluster.ts';

const PATIENT = { timeout: '60s' };
/**
 * A client renews after a third of the TTL and gives up at nine tenths, which leaves it 6.8 s to fail over. That covers a
 * split vote (up to 2 s per round) and a connection attempt to the silent member (2 s).
 */
const LEASE_TTL_MS = 12_000;

type Store = Awaited<ReturnType<typeof connect>>;

type Fault = readonly [string, (cluster: ProcessCluster, member: ProcessMember) => unknown];

const pause: Fault[1] = (cluster, member) => cluster.pause(member);

const FAULTS: readonly Fault[] = [
  ['is killed', (cluster, member) => cluster.kill(member)],
  ['is paused', pause],
  ['is cut off from the others', (cluster, member) => cluster.isolate(member)],
];

export interface KnownBugs {
  /**
   * A paused leader that resumes still acts as the leader for a moment, and revokes leases that it believes have expired
   * (https://github.com/etcd-io/etcd/issues/15247).
   */
  readonly resumedLeaderRevokes?: boolean;
}

export function clusterContract(name: string, start: () => Promise<ProcessCluster>, bugs: KnownBugs = {}): void {
  describe(`three members of ${name}`, () => {
    let cluster: ProcessCluster;

    beforeAll(async () => {
      cluster = await start();
    });
    afterEach(() => cluster.repair());
    afterAll(() => cluster.close());

    it.each(FAULTS)('calls and watches continue when the member that they use %s', async (_, cause) => {
      await cluster.leader();
      const events: ConnectionEvent[] = [];
      await using store = await connected(cluster, { onConnection: (event) => events.push(event) });
      await store.put('faults', 'before', PATIENT);
      const changes = store.watch('faults')[Symbol.asyncIterator]();
      const first = changes.next();
      await store.put('faults', 'watched', PATIENT);
      await first;
      await expect.poll(() => events[0]?.endpoint).toBeTruthy();
      const used = cluster.members.find(({ address }) => address === events[0]?.endpoint);
      if (used === undefined) throw new Error(`No member has the address ${events[0]?.endpoint}.`);
      await cause(cluster, used);
      expect((await store.get('faults', PATIENT)).entry?.text).toBe('watched');
      await store.put('faults', 'after', PATIENT);
      expect((await changes.next()).value).toMatchObject({ entry: { text: 'after' } });
      expect(events.slice(0, 3).map(({ type }) => type)).toEqual(['up', 'down', 'up']);
      await changes.return?.();
    });

    it('a member without a majority refuses a write at once, so nobody has to wonder whether it happened', async () => {
      const member = await cluster.leader();
      await using store = await connect([member.address], PATIENT);
      await store.put('alone', '1', PATIENT);
      const others = cluster.members.filter((each) => each !== member);
      for (const other of others) await cluster.pause(other);
      // Until the member notices, the outcome of a write is open.
      while ((await failureOf(store.put('alone', '2'))).outcome === 'unknown');
      const error = await failureOf(store.put('alone', '3', { timeout: '1s' }));
      expect(error).toMatchObject({ outcome: 'notApplied' });
      const refused = await failureOf(connect([member.address], { timeout: '1s' }));
      expect(refused).toMatchObject({ code: 'NoLeader' });
      await cluster.repair();
      await store.put('alone', '4', PATIENT);
    });

    it('survives the loss of every address that it was given', async () => {
      const [first] = cluster.members;
      if (first === undefined) throw new Error('the cluster has members');
      await cluster.leader();
      await using store = await connect([first.address], PATIENT);
      await store.put('learned', '1', PATIENT);
      await cluster.kill(first);
      expect((await store.get('learned', PATIENT)).entry?.text).toBe('1');
    });

    it('a lease outlives its members, and ends with its program', async () => {
      await using store = await connected(cluster);
      const lease = await store.lease({ ttl: LEASE_TTL_MS });
      await store.put('leased', '', { ...PATIENT, lease });
      for (const [, cause] of FAULTS) {
        const leader = await cluster.leader();
        await cause(cluster, leader);
        // Longer than the TTL, so the lease survives only if the other members renew it.
        const startedMs = performance.now();
        while (performance.now() - startedMs < LEASE_TTL_MS + 1_000) {
          expect((await store.get('leased', PATIENT)).entry?.lease).toBe(lease.id);
          expect(lease.lost.aborted).toBe(false);
          await sleep(50);
        }
        if (cause === pause && bugs.resumedLeaderRevokes) await cluster.kill(leader);
        await cluster.repair();
      }
      await lease.close();
      expect((await store.get('leased', PATIENT)).entry).toBeNull();
    });

    it('only `unknown` leaves the outcome of a write open, and a watch reports each write once and in order', async () => {
      await cluster.leader();
      await using store = await connected(cluster);
      const { revision } = await store.get('history');
      const watched = collect(store, revision + 1);
      const outcomes = new Map<string, string>();
      const writers = await Promise.all([1, 2, 3].map(() => connected(cluster)));
      let isOver = false;
      const writing = writers.map(async (writer, at) => {
        for (let turn = 0; !isOver; turn++) {
          const value = `${at}/${turn}`;
          const outcome = await writer.put('history', value, { timeout: '3s' }).then(
            () => 'applied',
            (error: { outcome: string }) => error.outcome,
          );
          outcomes.set(value, outcome);
        }
      });
      for (const [, cause] of [...FAULTS, ...FAULTS]) {
        const member = await cluster.leader();
        await cause(cluster, member);
        await sleep(3_000);
        await cluster.repair();
      }
      isOver = true;
      await Promise.all(writing);
      await store.put('history', 'end', PATIENT);
      const seen = await watched;
      await Promise.all(writers.map((writer) => writer.close()));
      expect(new Set(seen).size).toBe(seen.length);
      expect(seen).toEqual(await collect(store, revision + 1));
      const wrong = [...outcomes].filter(([value, outcome]) => {
        return (outcome === 'applied' && !seen.includes(value)) || (outcome === 'notApplied' && seen.includes(value));
      });
      expect(wrong).toEqual([]);
      expect([...outcomes.values()].filter((outcome) => outcome === 'applied').length).toBeGreaterThan(10);
    });
  });
}

function connected(cluster: ProcessCluster, options: ConnectOptions = {}): Promise<Store> {
  return connect(cluster.addresses, { ...PATIENT, ...options });
}

/** Returns what was written to `history`, up to `end`. */
async function collect(store: Store, from: number): Promise<string[]> {
  const seen: string[] = [];
  for await (const change of store.watch('history', { from }) as AsyncIterable<Change>) {
    const value = change.type === 'put' ? change.entry.text : 'deleted';
    if (value === 'end') break;
    seen.push(value);
  }
  return seen;
}
