/** Workloads that exercise every recipe (lock, election, etc.), and check what the clients and the store observed. */

import { comparisonsOf, del, put } from '../../src/store/operations.ts';
import type { Change, Entry, LockHandle, Store } from '../../src/store/types.ts';
import { ClientError } from '../../src/support/error.ts';
import type { Client, World } from './world.ts';

/** Runs until the fault phase ends, and then checks the final state. */
export type Workload = (world: World) => Promise<void>;

/** After the last fault, all clients must be up to date within this time. */
const CATCH_UP_MS = 15_000;

const ignore = (): undefined => undefined;

/** Checks mutual exclusion for a lock or an election, and that fenced writes are in token order. */
class ExclusionChecker {
  readonly #world: World;
  readonly #name: string;
  readonly #holders = new Set<LockHandle>();
  #lastToken = 0;

  constructor(world: World, name: string) {
    this.#world = world;
    this.#name = name;
    world.onChange((change) => {
      if (change.key !== `written/${name}` || change.type === 'delete') return;
      const token = Number(change.entry.text);
      if (token < this.#lastToken) {
        world.violate('Fencing', `${name}: holder ${token} wrote after holder ${this.#lastToken}, who came later`);
      }
      this.#lastToken = token;
    });
  }

  /** Simulates work without checking the abort signal, as many programs do, and then makes a fenced write. */
  async holdAndWrite(ownership: LockHandle, { store, clock }: Client): Promise<void> {
    // A lock's token may be later than the create revision of its key, which `held` compares.
    const isRevoked = ({ held }: LockHandle) => this.#world.revokedKeys.has(comparisonsOf(held)[0]?.value as number);
    if (ownership.signal.aborted) {
      this.#world.violate(
        'Valid lease',
        `${this.#name}: ${ownership.token} became the holder after its lease was lost`,
      );
    }
    for (const other of this.#holders) {
      if (other.signal.aborted || isRevoked(other) || isRevoked(ownership)) continue;
      this.#world.violate(
        'One holder',
        `${this.#name}: ${ownership.token} is the holder, but ${other.token} also acts as the holder`,
      );
    }
    this.#holders.add(ownership);
    await clock.sleep(this.#world.randomBelow(4_000));
    await store.txn([ownership.held], [put(`written/${this.#name}`, String(ownership.token))]).catch(ignore);
    this.#holders.delete(ownership);
  }
}

export const lock: Workload = async (world) => {
  const checker = new ExclusionChecker(world, 'index');
  const contend = async (client: Client): Promise<void> => {
    // One more round follows the last fault, to detect a lock that nobody can acquire any more.
    for (let isLastRound = false; !isLastRound;) {
      isLastRound = world.haveFaultsEnded;
      const heldLock = await client.store.lock('index', { ttl: '5s' });
      await checker.holdAndWrite(heldLock, client);
      await heldLock.release().catch(ignore);
    }
  };
  // The first client competes twice, because the lock must also exclude callers in the same process.
  await Promise.all([...world.clients, ...world.clients.slice(0, 1)].map(contend));
};

export const election: Workload = async (world) => {
  const checker = new ExclusionChecker(world, 'cron');
  const stopController = new AbortController();
  const observe = async ({ store }: Client): Promise<void> => {
    let newestToken = 0;
    for await (const leader of store.leader('cron', { signal: stopController.signal })) {
      if (leader === null) continue;
      if (leader.token < newestToken)
        world.violate('Order of terms', `leader ${leader.token} was shown after ${newestToken}`);
      newestToken = leader.token;
    }
  };
  const observerTasks = world.clients.slice(0, 1).map(observe);
  const campaign = async (client: Client): Promise<void> => {
    for (let isLastRound = false; !isLastRound;) {
      isLastRound = world.haveFaultsEnded;
      await client.store.lead('cron', (term) => checker.holdAndWrite(term, client), { ttl: '5s' });
    }
  };
  await Promise.all(world.clients.map(campaign));
  stopController.abort();
  await Promise.all(observerTasks);
};

export const registry: Workload = async (world) => {
  const stopController = new AbortController();
  const storedServices = new Map<string, string>();
  world.onChange((change) => {
    if (!change.key.startsWith('services/')) return;
    if (change.type === 'put') storedServices.set(change.key, change.entry.text);
    else storedServices.delete(change.key);
  });
  const servicesByClient: ReadonlyMap<string, Entry>[] = world.clients.map(() => new Map());
  const followTasks = world.clients.map(async ({ store }, clientIndex) => {
    for await (const services of store.follow({ prefix: 'services/api/' }, { signal: stopController.signal }))
      servicesByClient[clientIndex] = services;
  });
  const registerTasks = world.clients.map(async ({ store, clock }, clientIndex) => {
    for (let round = 0; ; round++) {
      const registration = await store.register('api', `${clientIndex}-${round % 3}`, round).catch(ignore);
      if (registration === undefined) continue;
      if (world.haveFaultsEnded) return registration;
      await clock.sleep(world.randomBelow(8_000));
      await registration.update(`${round} again`).catch(ignore);
      await clock.sleep(world.randomBelow(8_000));
      await registration.close().catch(ignore);
    }
  });
  const registrations = await Promise.all(registerTasks);
  await waitForCatchUp(world);
  const expected = formatEntries(storedServices);
  if (storedServices.size !== world.clients.length)
    world.violate('Registration', `the only registered services are ${expected}`);
  for (const [clientIndex, services] of servicesByClient.entries()) {
    const actual = formatEntries(new Map([...services].map(([name, { text }]) => [name, text])));
    if (actual !== expected) world.violate('Registry', `process ${clientIndex} sees ${actual} instead of ${expected}`);
  }
  stopController.abort();
  await Promise.all([...followTasks, ...registrations.map((each) => each.close())]);
};

function formatEntries(entries: ReadonlyMap<string, string>): string {
  const texts = [...entries].map(([name, text]) => `${name}: ${text}`);
  return texts.toSorted().join(', ');
}

/** Counts the outcomes that callers saw, and compares them with the store. */
class OutcomeCounter {
  #appliedCount = 0;
  #unknownCount = 0;

  async record(call: Promise<unknown>): Promise<void> {
    try {
      await call;
      this.#appliedCount++;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      if (error.outcome === 'unknown') this.#unknownCount++;
    }
  }

  check(world: World, name: string, actualCount: number): void {
    if (actualCount >= this.#appliedCount && actualCount <= this.#appliedCount + this.#unknownCount) return;
    const reported = `${this.#appliedCount} were applied and ${this.#unknownCount} may have been`;
    world.violate('Once', `${name}: ${actualCount} changes happened, but callers were told that ${reported}`);
  }
}

export const value: Workload = async (world) => {
  const outcomes = new OutcomeCounter();
  const options = { parse: Number, initial: 0 };
  const open = async ({ store }: Client) => {
    for (;;) {
      const watchedValue = await store.value('config', options).catch(ignore);
      if (watchedValue !== undefined) return watchedValue;
    }
  };
  const values = await Promise.all(world.clients.map(open));
  await Promise.all(
    values.map(async (watchedValue, clientIndex) => {
      while (!world.haveFaultsEnded) {
        await outcomes.record(watchedValue.update((current) => current + 1));
        await world.clients[clientIndex]?.clock.sleep(world.randomBelow(4_000));
      }
    }),
  );
  await waitForCatchUp(world);
  const count = await readNumber(world, 'config');
  outcomes.check(world, 'config', count);
  for (const [clientIndex, watchedValue] of values.entries()) {
    if (watchedValue.value !== count)
      world.violate('Newest value', `process ${clientIndex} shows ${watchedValue.value} instead of ${count}`);
    await watchedValue.close();
  }
};

export const transact: Workload = async (world) => {
  const outcomes = new OutcomeCounter();
  const balances = new Map<string, number>();
  world.onChange((change) => {
    if (change.key.startsWith('accounts/') && change.type === 'put') {
      balances.set(change.key, Number(change.entry.text));
    }
    const sum = [...balances.values()].reduce((total, balance) => total + balance, 0);
    if (change.isLast && sum !== 0) {
      world.violate('Serializability', `the accounts sum up to ${sum} at revision ${change.revision}`);
    }
  });
  const transfer = (store: Store): Promise<void> =>
    store.transact(
      async (t) => {
        const [ann, bob] = [await t.get('accounts/ann'), await t.get('accounts/bob')];
        t.put('accounts/ann', String(Number(ann?.text ?? 0) + 1));
        t.put('accounts/bob', String(Number(bob?.text ?? 0) - 1));
      },
      { once: true },
    );
  await Promise.all(
    world.clients.map(async ({ store, clock }) => {
      while (!world.haveFaultsEnded) {
        await outcomes.record(transfer(store));
        await clock.sleep(world.randomBelow(4_000));
      }
    }),
  );
  await waitForCatchUp(world);
  outcomes.check(world, 'accounts', await readNumber(world, 'accounts/ann'));
};

/** Gives every client time to catch up after the last fault. */
async function waitForCatchUp({ clients, clock }: World): Promise<void> {
  // A paused client's timers do not fire, so this waits until all clients have resumed.
  await Promise.all(clients.map((client) => client.clock.sleep(1)));
  await clock.sleep(CATCH_UP_MS);
}

async function readNumber({ clients }: World, key: string): Promise<number> {
  return Number((await (clients[0] as Client).store.get(key)).entry?.text ?? 0);
}

export const watch: Workload = async (world) => {
  const history: string[] = [];
  world.onChange((change) => {
    if (change.key.startsWith('log/')) history.push(formatChange(change));
  });
  const from = world.revision + 1;
  const stopFunctions = world.clients.map((client) => followLog(world, client, from));
  await Promise.all(
    world.clients.map(async ({ store, clock }, clientIndex) => {
      for (let round = 0; !world.haveFaultsEnded; round++) {
        const keys = ['log/a', 'log/b', 'log/c'];
        await store
          .txn([], round % 3 === 2 ? [del({ prefix: 'log/' })] : keys.map((key) => put(key, `${clientIndex}/${round}`)))
          .catch(ignore);
        await clock.sleep(world.randomBelow(4_000));
      }
    }),
  );
  await waitForCatchUp(world);
  for (const [clientIndex, stopFollowing] of stopFunctions.entries()) {
    const { seenChanges, gaps } = stopFollowing();
    const isOutsideGaps = (text: string): boolean =>
      !gaps.some(([first, end]) => parseRevision(text) >= first && parseRevision(text) < end);
    const [expected, actual] = [history.filter(isOutsideGaps), seenChanges.filter(isOutsideGaps)];
    const mismatchIndex = expected.findIndex((text, index) => text !== actual[index]);
    if (mismatchIndex < 0 && expected.length === actual.length) continue;
    const [expectedChange, actualChange] = [
      expected[mismatchIndex] ?? 'nothing more',
      actual[mismatchIndex] ?? actual[expected.length] ?? 'nothing',
    ];
    world.violate(
      'Each change once',
      `the watch of process ${clientIndex} saw ${actualChange} instead of ${expectedChange}`,
    );
  }
};

interface ObservedLog {
  readonly seenChanges: readonly string[];
  /** Revisions that were compacted before the watch could report them: [first, end). */
  readonly gaps: readonly (readonly [number, number])[];
}

/**
 * Watches the prefix `log/` like a program that restarts at random and resumes after the last complete revision.
 * Returns a function that stops the watch and reports the changes seen.
 */
function followLog(world: World, { store, clock }: Client, from: number): () => ObservedLog {
  const seenChanges: string[] = [];
  const gaps: [number, number][] = [];
  const stopController = new AbortController();
  const run = async (): Promise<void> => {
    let nextRevision = from;
    while (!stopController.signal.aborted) {
      let changes: string[] = [];
      try {
        for await (const change of store.watch(
          { prefix: 'log/' },
          { from: nextRevision, signal: stopController.signal },
        )) {
          changes.push(formatChange(change));
          if (change.isLast) {
            seenChanges.push(...changes.splice(0));
            nextRevision = change.revision + 1;
          }
          if (!world.haveFaultsEnded && world.randomBelow(1) < 0.1) break;
        }
      } catch (error) {
        if (!(error instanceof ClientError) || error.from === undefined) throw error;
        gaps.push([nextRevision, error.from]);
        nextRevision = error.from;
      }
      changes = [];
      await clock.sleep(world.randomBelow(2_000), stopController.signal);
    }
  };
  run().catch((error: unknown) => world.violate('Watch', `the watch failed: ${String(error)}`));
  return () => {
    stopController.abort();
    return { seenChanges, gaps };
  };
}

function formatChange(change: Change): string {
  return `${change.revision} ${change.key} ${change.type === 'put' ? change.entry.text : 'deleted'}`;
}

function parseRevision(text: string): number {
  return Number(text.slice(0, text.indexOf(' ')));
}
