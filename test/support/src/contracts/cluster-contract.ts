/** Contract tests of a client whose cluster loses members. */

import { setTimeout as sleep } from 'node:timers/promises';
import { type Change, type ConnectionEvent, type ConnectOptions, connect } from '@polder/client';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { failureOf } from '../failure.ts';
import type { ProcessCluster, ProcessMember } from '../process-cluster.ts';
import { waitFor } from '../waiting.ts';

const LONG_TIMEOUT = { timeout: '60s' };
/**
 * A client renews its lease after a third of the TTL and considers it lost at 90%, which leaves 6.8 s to fail over.
 * That covers a split vote (up to 2 s per round) and a connection attempt to the unresponsive member (2 s).
 */
const LEASE_TTL_MS = 12_000;
const LEASE_POLL_MS = 250;
/** Delay between a writer's puts, except while a fault is being injected. */
const WRITE_INTERVAL_MS = 50;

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
   * After resuming from a pause, a former leader briefly still acts as the leader, and revokes leases that it believes
   * have expired (https://github.com/etcd-io/etcd/issues/15247).
   */
  readonly resumedLeaderRevokesLeases?: boolean;
}

export function clusterContract(name: string, start: () => Promise<ProcessCluster>, bugs: KnownBugs = {}): void {
  // The tests share a cluster, so they run in turn even inside a concurrent suite.
  describe(`three members of ${name}`, { concurrent: false }, () => {
    let cluster: ProcessCluster;

    beforeAll(async () => {
      cluster = await start();
    });
    afterEach(() => cluster.repair());
    afterAll(() => cluster.close());

    it.each(FAULTS)('calls and watches keep working when their member %s', async (_, injectFault) => {
      await cluster.leader();
      const events: ConnectionEvent[] = [];
      await using store = await connectTo(cluster, { onConnection: (event) => events.push(event) });
      await store.put('faults', 'before', LONG_TIMEOUT);
      const changes = store.watch('faults')[Symbol.asyncIterator]();
      const firstChange = changes.next();
      await store.put('faults', 'watched', LONG_TIMEOUT);
      await firstChange;
      await waitFor('a connection event', () => Boolean(events[0]?.endpoint));
      const usedMember = cluster.members.find(({ address }) => address === events[0]?.endpoint);
      if (usedMember === undefined) throw new Error(`No member has the address ${events[0]?.endpoint}.`);
      await injectFault(cluster, usedMember);
      expect((await store.get('faults', LONG_TIMEOUT)).entry?.text).toBe('watched');
      await store.put('faults', 'after', LONG_TIMEOUT);
      expect((await changes.next()).value).toMatchObject({ entry: { text: 'after' } });
      expect(events.slice(0, 3).map(({ type }) => type)).toEqual(['up', 'down', 'up']);
      await changes.return?.();
    });

    it('writes to a member without a quorum fail with the outcome notApplied, not unknown', async () => {
      const member = await cluster.leader();
      await using store = await connect([member.address], LONG_TIMEOUT);
      await store.put('alone', '1', LONG_TIMEOUT);
      const others = cluster.members.filter((each) => each !== member);
      for (const other of others) await cluster.pause(other);
      // Until the member notices that it has lost its quorum, writes have an unknown outcome.
      while ((await failureOf(store.put('alone', '2'))).outcome === 'unknown');
      const error = await failureOf(store.put('alone', '3', { timeout: '1s' }));
      expect(error).toMatchObject({ outcome: 'notApplied' });
      const connectError = await failureOf(connect([member.address], { timeout: '1s' }));
      expect(connectError).toMatchObject({ code: 'NoLeader' });
      await cluster.repair();
      await store.put('alone', '4', LONG_TIMEOUT);
    });

    it('a client fails over to discovered members when all of its configured endpoints are down', async () => {
      const [first] = cluster.members;
      if (first === undefined) throw new Error('The cluster has no members.');
      await cluster.leader();
      await using store = await connect([first.address], LONG_TIMEOUT);
      await store.put('learned', '1', LONG_TIMEOUT);
      await cluster.kill(first);
      expect((await store.get('learned', LONG_TIMEOUT)).entry?.text).toBe('1');
    });

    it('a lease survives leader failures, and ends when the client closes it', async () => {
      await using store = await connectTo(cluster);
      const lease = await store.lease({ ttl: `${LEASE_TTL_MS}ms` });
      await store.put('leased', '', { ...LONG_TIMEOUT, lease });
      for (const [, injectFault] of FAULTS) {
        const leader = await cluster.leader();
        await injectFault(cluster, leader);
        // Poll for longer than the TTL, so that the lease survives only if the client renews it through another member.
        const startedMs = performance.now();
        while (performance.now() - startedMs < LEASE_TTL_MS + 1_000) {
          expect((await store.get('leased', LONG_TIMEOUT)).entry?.lease).toBe(lease.id);
          expect(lease.lost.aborted).toBe(false);
          await sleep(LEASE_POLL_MS);
        }
        if (injectFault === pause && bugs.resumedLeaderRevokesLeases) await cluster.kill(leader);
        await cluster.repair();
      }
      await lease.close();
      expect((await store.get('leased', LONG_TIMEOUT)).entry).toBeNull();
    });

    it('every definite write outcome is correct, and a watch reports each write once and in order', async () => {
      await cluster.leader();
      await using store = await connectTo(cluster);
      const { revision } = await store.get('history');
      const pendingHistory = collectHistory(store, revision + 1);
      const outcomes = new Map<string, string>();
      const writers = await Promise.all([1, 2, 3].map(() => connectTo(cluster)));
      let shouldStop = false;
      let isThrottled = true;
      const writerLoops = writers.map(async (writer, index) => {
        for (let sequence = 0; !shouldStop; sequence++) {
          const value = `${index}/${sequence}`;
          const outcome = await writer.put('history', value, { timeout: '3s' }).then(
            () => 'applied',
            (error: { outcome: string }) => error.outcome,
          );
          outcomes.set(value, outcome);
          if (isThrottled) await sleep(WRITE_INTERVAL_MS);
        }
      });
      for (const [, injectFault] of [...FAULTS, ...FAULTS]) {
        // Write at full speed, so that the fault hits writes in flight.
        isThrottled = false;
        const targetCount = outcomes.size + 30;
        await waitFor('a burst of writes', () => outcomes.size >= targetCount);
        const member = await cluster.leader();
        await injectFault(cluster, member);
        isThrottled = true;
        await sleep(3_000);
        await cluster.repair();
      }
      shouldStop = true;
      await Promise.all(writerLoops);
      await store.put('history', 'end', LONG_TIMEOUT);
      const history = await pendingHistory;
      await Promise.all(writers.map((writer) => writer.close()));
      expect(new Set(history).size).toBe(history.length);
      expect(history).toEqual(await collectHistory(store, revision + 1));
      const contradictedOutcomes = [...outcomes].filter(([value, outcome]) => {
        return (
          (outcome === 'applied' && !history.includes(value)) || (outcome === 'notApplied' && history.includes(value))
        );
      });
      expect(contradictedOutcomes).toEqual([]);
      expect([...outcomes.values()].filter((outcome) => outcome === 'applied').length).toBeGreaterThan(10);
    });
  });
}

function connectTo(cluster: ProcessCluster, options: ConnectOptions = {}): Promise<Store> {
  return connect(cluster.addresses, { ...LONG_TIMEOUT, ...options });
}

/** Returns the values written to the key `history`, from revision `from` until the value `end`. */
async function collectHistory(store: Store, from: number): Promise<string[]> {
  const values: string[] = [];
  for await (const change of store.watch('history', { from }) as AsyncIterable<Change>) {
    const value = change.type === 'put' ? change.entry.text : 'deleted';
    if (value === 'end') break;
    values.push(value);
  }
  return values;
}
