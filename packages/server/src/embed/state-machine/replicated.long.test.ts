/** Tests a user's state machine (a bank), replicated by members in one process. */

import { on } from 'node:events';
import { readdir } from 'node:fs/promises';
import { temporaryDirectory } from '@polder/test-support/directories';
import {
  type Cluster,
  closeMembers,
  FAST_TIMING,
  retryOnExtraElections,
  startClusterOf,
  track,
} from '@polder/test-support/in-process-cluster';
import { afterEach, describe, expect, it } from 'vitest';
import type { MemberEnvironment } from '../../host/options.ts';
import {
  NotLeaderError,
  type Replicated,
  type ReplicatedOptions,
  type ReplicatedStateMachine,
  startReplicated,
} from '../../index.ts';

interface Deposit {
  readonly account: string;
  readonly amount: number;
}

type Balances = Readonly<Record<string, number>>;
type BankOptions = ReplicatedOptions<Deposit, number, Balances, ReadonlyMap<string, number>>;
type Bank = Replicated<Deposit, number, ReadonlyMap<string, number>>;

class BankMachine implements ReplicatedStateMachine<Deposit, number, Balances, ReadonlyMap<string, number>> {
  #balances = new Map<string, number>();

  apply({ account, amount }: Deposit): number {
    if (amount < 0) throw new RangeError('a deposit must be >= 0');
    const balance = (this.#balances.get(account) ?? 0) + amount;
    this.#balances.set(account, balance);
    return balance;
  }

  snapshot(): Balances {
    return Object.fromEntries(this.#balances);
  }

  restore(balances: Balances): void {
    this.#balances = new Map(Object.entries(balances));
  }

  view(): ReadonlyMap<string, number> {
    return this.#balances;
  }
}

afterEach(closeMembers);

function start(options: Partial<BankOptions> = {}, sizes: MemberEnvironment['sizes'] = {}): Promise<Bank> {
  const fullOptions = { stateMachine: () => new BankMachine(), timing: FAST_TIMING, ...options } as BankOptions;
  return track(startReplicated(fullOptions, { sizes }));
}

function startBanks(sizes: MemberEnvironment['sizes'] = {}): Promise<Cluster<Bank>> {
  return startClusterOf(
    (placement) => start(placement, sizes),
    (bank) => bank.propose({ account: 'nobody', amount: 0 }),
  );
}

const balanceQuery = (account: string) => (view: ReadonlyMap<string, number>) => view.get(account) ?? 0;

describe('a replicated state machine', () => {
  it('returns the result of each command, whichever member proposes it', async () => {
    const { leader, followers } = await startBanks();
    expect(await leader.propose({ account: 'x', amount: 1 })).toBe(1);
    expect(await followers[0].propose({ account: 'x', amount: 2 })).toBe(3);
    expect(await followers[1].read(balanceQuery('x'))).toBe(3);
  });

  it('returns copies of results, even if apply returns the mutable state itself', async () => {
    class Guests implements ReplicatedStateMachine<string, string[], string[], readonly string[]> {
      #names: string[] = [];

      apply(name: string): string[] {
        this.#names.push(name);
        return this.#names;
      }

      snapshot(): string[] {
        return this.#names;
      }

      restore(names: string[]): void {
        this.#names = names;
      }

      view(): readonly string[] {
        return this.#names;
      }
    }
    const guests = await startReplicated({ stateMachine: () => new Guests() });
    await track(guests);
    const [first, second] = await Promise.all([guests.propose('a'), guests.propose('b')]);
    expect([first, second]).toEqual([['a'], ['a', 'b']]);
    second.push('nobody has proposed this');
    expect(await guests.read((names) => names.length)).toBe(2);
  });

  it('returns an equal copy of each result, even when encoding is skipped', async () => {
    const results = [0, -0, 1.5, Number.NaN, 'a', '\ud800', '', true, null, undefined, [1], { a: 'b' }];
    const apply = (index: number) => results[index] as number;
    const stubMethods = { snapshot: () => null, restore: () => undefined, view: () => null };
    const machine = await startReplicated({ stateMachine: () => ({ apply, ...stubMethods }) });
    await track(machine);
    const actual = await Promise.all(results.map((_, index) => machine.propose(index)));
    expect(actual).toStrictEqual(results.with(1, 0));
  });

  it('keeps commands intact even if their codec reuses one buffer', async () => {
    const sharedBuffer = new Uint8Array(100);
    const command = {
      encode: (value: number) => sharedBuffer.fill(value),
      decode: (bytes: Uint8Array) => (bytes.every((byte) => byte === bytes[0]) ? (bytes[0] ?? 0) : -1),
    };
    const stubMethods = { snapshot: () => null, restore: () => undefined, view: () => null };
    const stateMachine = () => ({ apply: (value: number) => value, ...stubMethods });
    const machine = await startReplicated({ stateMachine, codecs: { command } });
    await track(machine);
    const commands = Array.from({ length: 200 }, (_, i) => i);
    expect(await Promise.all(commands.map((each) => machine.propose(each)))).toEqual(commands);
  });

  it('serves local reads immediately, and linearizable reads only with a quorum', async () => {
    const { network, leader, followers } = await startBanks();
    const [connected, partitioned] = followers;
    network.cut(partitioned.name);
    await leader.propose({ account: 'x', amount: 1 });
    expect(partitioned.readLocal(balanceQuery('x'))).toBe(0);
    await expect(partitioned.read(balanceQuery('x'), { timeoutMs: 20 })).rejects.toMatchObject({ code: 'Timeout' });
    expect(await connected.read(balanceQuery('x'))).toBe(1);
  });

  it('returns the index and term with each result, and both increase after a leader change', () =>
    retryOnExtraElections(1, startBanks, async ({ leader, followers }) => {
      const before = await leader.proposeAt({ account: 'x', amount: 1 });
      await leader.transferLeadership();
      const after = await followers[0].proposeAt({ account: 'x', amount: 1 });
      expect(after.index).toBeGreaterThan(before.index);
      expect(after.term).toBeGreaterThan(before.term);
    }));

  it('rejects commands on a follower if forwarding is off', () =>
    retryOnExtraElections(0, startBanks, async ({ leader, followers }) => {
      const proposal = followers[0].propose({ account: 'x', amount: 1 }, { forward: false });
      const error = await proposal.catch((failure: unknown) => failure);
      expect(error).toBeInstanceOf(NotLeaderError);
      expect(error).toMatchObject({ leader: { name: leader.name } });
    }));

  it('keeps its state across a restart', async () => {
    const dataDirectory = temporaryDirectory();
    const first = await start({ dataDirectory }, { snapshotEntries: 20, trailingEntries: 5 });
    await first.propose({ account: 'x', amount: 5 });
    const session = await first.session();
    const { token } = session;
    await session.propose({ account: 'x', amount: 1 });
    for (let i = 0; i < 50; i++) await first.propose({ account: 'y', amount: 1 });
    await first.close();
    expect((await readdir(dataDirectory)).some((file) => file.startsWith('snapshot'))).toBe(true);
    const restarted = await start({ dataDirectory }, { snapshotEntries: 20, trailingEntries: 5 });
    expect(await restarted.read(balanceQuery('x'))).toBe(6);
    expect(await (await restarted.session(token)).propose({ account: 'x', amount: 1 })).toBe(6);
    expect(await restarted.read(balanceQuery('x'))).toBe(6);
    await restarted.close();
  });

  it('sends a snapshot, including the sessions, to a member that was cut off', async () => {
    const { network, leader, followers } = await startBanks({ snapshotEntries: 200, trailingEntries: 10 });
    const [connected, partitioned] = followers;
    network.cut(partitioned.name);
    const session = await connected.session();
    const { token } = session;
    expect(await session.propose({ account: 'x', amount: 7 })).toBe(7);
    const appliedEvents = on(partitioned.events, 'applied');
    for (let round = 0; round < 10; round++) {
      await Promise.all(Array.from({ length: 300 }, () => leader.propose({ account: 'y', amount: 1 })));
    }
    const indexBeforeHeal = partitioned.status().appliedIndex;
    network.heal(partitioned.name);
    for await (const [{ index }] of appliedEvents) if (index > indexBeforeHeal + 1_000) break;
    expect(await partitioned.read(balanceQuery('y'))).toBe(3_000);
    expect(await (await partitioned.session(token)).propose({ account: 'x', amount: 7 })).toBe(7);
    expect(await partitioned.read(balanceQuery('x'))).toBe(7);
  });

  it('stops its member if a command throws, and names the entry', async () => {
    const bank = await start();
    await expect(bank.propose({ account: 'x', amount: -1 })).rejects.toMatchObject({
      outcome: 'unknown',
      message: expect.stringMatching(/a deposit must be >= 0/),
    });
    expect(await bank.stopped).toMatchObject({
      code: 'ApplyFailed',
      message: expect.stringMatching(/entry \d+: a deposit must be >= 0/),
    });
  });

  it('stops its member if a result cannot be encoded for the dedup table', async () => {
    const result = {
      encode: () => {
        throw new RangeError('no such number');
      },
      decode: () => 0,
    };
    const bank = await start({ codecs: { result } });
    const session = await bank.session();
    await expect(session.propose({ account: 'x', amount: 1 })).rejects.toMatchObject({ outcome: 'unknown' });
    expect(await bank.stopped).toMatchObject({
      code: 'ApplyFailed',
      message: expect.stringMatching(/entry \d+: no such number/),
    });
  });

  it('stops its member if snapshot() fails, and recovers all data once the code is fixed', async () => {
    const dataDirectory = temporaryDirectory();
    const sizes = { snapshotEntries: 10, trailingEntries: 5 };
    const faultySnapshots: (() => Balances)[] = [
      () => {
        throw new RangeError('too large');
      },
      () => Promise.resolve({}) as unknown as Balances,
    ];
    let deposits = 0;
    for (const snapshot of faultySnapshots) {
      let hasStarted = false;
      class Broken extends BankMachine {
        override snapshot(): Balances {
          return hasStarted ? snapshot() : super.snapshot();
        }
      }
      const bank = await start({ dataDirectory, stateMachine: () => new Broken() }, sizes);
      const { stopped } = bank;
      hasStarted = true;
      for (let balance: number | null = deposits; balance !== null; deposits = balance ?? deposits) {
        balance = await bank.propose({ account: 'x', amount: 1 }).catch(() => null);
      }
      expect(await stopped).toMatchObject({
        code: 'SnapshotFailed',
        message: expect.stringMatching(/after entry \d+: (too large|.*promise)/),
      });
    }
    const corrected = await start({ dataDirectory }, sizes);
    expect(await corrected.read(balanceQuery('x'))).toBeGreaterThanOrEqual(deposits);
    for (let i = 0; i < 30; i++) await corrected.propose({ account: 'x', amount: 1 });
    await corrected.close();

    class Incompatible extends BankMachine {
      override restore(): void {
        throw new RangeError('unknown format');
      }
    }
    await expect(start({ dataDirectory, stateMachine: () => new Incompatible() }, sizes)).rejects.toMatchObject({
      code: 'RestoreFailed',
      message: expect.stringMatching(/entry \d+: unknown format/),
    });
  });

  it('treats a timeout beyond the range of a timer as no timeout', async () => {
    const bank = await start();
    const timeoutMs = Number.POSITIVE_INFINITY;
    expect(await bank.propose({ account: 'x', amount: 1 }, { timeoutMs })).toBe(1);
    expect(await bank.read(balanceQuery('x'), { timeoutMs })).toBe(1);
    await expect(bank.membership.promote('nobody', { timeoutMs })).rejects.toMatchObject({ code: 'MemberNotFound' });
  });

  it('rethrows the errors of a query, and keeps running', async () => {
    const bank = await start();
    const throwingQuery = (): number => {
      throw new RangeError('a bug in the query');
    };
    await expect(bank.read(throwingQuery)).rejects.toThrow('a bug in the query');
    expect(() => bank.readLocal(throwingQuery)).toThrow('a bug in the query');
    expect(await bank.propose({ account: 'x', amount: 1 })).toBe(1);
  });

  it('rejects commands that are too large', async () => {
    const bank = await start();
    const account = 'x'.repeat(1024 * 1024);
    await expect(bank.propose({ account, amount: 1 })).rejects.toMatchObject({ code: 'CommandTooLarge' });
  });
});

describe('a session of a replicated state machine', () => {
  it.each([{}, { retry: true }])(
    'deduplicates a retry on any member and returns the first result (options %j; R21, R27)',
    async (options) => {
      const { network, leader, followers } = await startBanks();
      const session = await leader.session();
      await session.propose({ account: 'x', amount: 1 });
      network.cut(leader.name);
      const timedOutProposal = session
        .propose({ account: 'x', amount: 1 }, { timeoutMs: 10 })
        .catch((failure: unknown) => failure);
      expect(await timedOutProposal).toMatchObject({ outcome: 'unknown' });
      const resumedSession = await followers[0].session(session.token);
      expect(await resumedSession.propose({ account: 'x', amount: 1 }, options)).toBe(2);
      network.heal(leader.name);
      expect(await session.propose({ account: 'x', amount: 1 }, { retry: true })).toBe(2);
      expect(await leader.read(balanceQuery('x'))).toBe(2);
      await expect(session.propose({ account: 'x', amount: 1 }, { retry: true })).rejects.toMatchObject({
        code: 'NothingToRetry',
      });
    },
  );

  it('rejects late commands once closed, and is never revived', async () => {
    const { leader, followers } = await startBanks();
    const session = await leader.session();
    const { token } = session;
    await session.propose({ account: 'x', amount: 1 });
    await session.close();
    await session.close();
    const staleSession = await followers[0].session(token);
    await expect(staleSession.propose({ account: 'x', amount: 1 })).rejects.toMatchObject({ code: 'SessionEnded' });
    expect(await leader.read(balanceQuery('x'))).toBe(1);
  });

  it('rejects a different command that reuses a sequence number', async () => {
    const { leader, followers } = await startBanks();
    const session = await leader.session();
    const { token } = session;
    await session.propose({ account: 'x', amount: 1 });
    const other = await followers[0].session(token);
    await expect(other.propose({ account: 'x', amount: 2 })).rejects.toMatchObject({ code: 'SessionMisused' });
  });

  it('respects the signal and timeout of a command that is queued behind earlier commands', async () => {
    const { network, leader } = await startBanks();
    const session = await leader.session();
    network.cut(leader.name);
    const first = session.propose({ account: 'x', amount: 1 }).catch((failure: unknown) => failure);
    const abort = new AbortController();
    const second = session.propose({ account: 'x', amount: 10 }, { signal: abort.signal });
    const third = session.propose({ account: 'x', amount: 100 }, { timeoutMs: 20 });
    const last = session.propose({ account: 'x', amount: 1_000 }, { timeoutMs: Number.POSITIVE_INFINITY });
    abort.abort();
    await expect(second).rejects.toMatchObject({ code: 'Aborted', outcome: 'notApplied' });
    await expect(third).rejects.toMatchObject({ code: 'Timeout', outcome: 'notApplied' });
    network.heal(leader.name);
    expect(await first).toBe(1);
    expect(await last).toBe(1_001);
  });

  it('executes commands in submission order', async () => {
    const { leader } = await startBanks();
    const session = await leader.session();
    const results = [1, 2, 3].map((amount) => session.propose({ account: 'x', amount }));
    expect(await Promise.all(results)).toEqual([1, 3, 6]);
  });
});

describe('verifyDeterminism', () => {
  interface RecordedCommand {
    readonly command: string;
  }

  /** Creates a state machine class whose `apply` records the result of `sideEffect`, which may be nondeterministic. */
  function createRecorderClass(sideEffect: () => unknown, shouldSnapshotState = true) {
    return class implements ReplicatedStateMachine<RecordedCommand, string, readonly string[], readonly string[]> {
      #seen: string[] = [];

      apply({ command }: RecordedCommand): string {
        this.#seen.push(`${command} ${String(sideEffect())}`);
        return this.#seen.at(-1) ?? '';
      }

      snapshot(): readonly string[] {
        return shouldSnapshotState ? this.#seen : [];
      }

      restore(seen: readonly string[]): void {
        this.#seen = [...seen];
      }

      view(): readonly string[] {
        return this.#seen;
      }
    };
  }

  async function runAndReport(
    MachineClass: new () => ReplicatedStateMachine<RecordedCommand, string, readonly string[], readonly string[]>,
  ) {
    const replicated = await startReplicated({ stateMachine: () => new MachineClass(), verifyDeterminism: true });
    await track(replicated);
    await replicated.propose({ command: 'one' }).catch(() => null);
    const secondOutcome = await replicated.propose({ command: 'two' }).catch((error: unknown) => error);
    return typeof secondOutcome === 'string' ? secondOutcome : ((await replicated.stopped)?.message ?? 'closed');
  }

  it('accepts deterministic code', async () => {
    expect(await runAndReport(createRecorderClass(() => new Date(0).getTime()))).toBe('two 0');
  });

  it('detects calls that read the clock or generate random numbers, and names the function', async () => {
    expect(await runAndReport(createRecorderClass(() => Date.now()))).toMatch(/entry \d+, apply called Date\.now\(\)/);
    expect(await runAndReport(createRecorderClass(() => new Date()))).toMatch(/apply called new Date\(\)/);
    expect(await runAndReport(createRecorderClass(() => Math.random()))).toMatch(/apply called Math\.random\(\)/);
    const readsToday = createRecorderClass(() => Temporal.Now.plainDateISO('UTC').toString());
    expect(await runAndReport(readsToday)).toMatch(/apply called Temporal\.Now\.plainDateISO\(\)/);
    expect(Date.now()).toBeGreaterThan(0);
    expect(Temporal.Now.instant().epochMilliseconds).toBeGreaterThan(0);
  });

  it('detects a command that returns different results when it is applied twice', async () => {
    let calls = 0;
    expect(await runAndReport(createRecorderClass(() => calls++))).toMatch(
      /the result differs when it is applied twice: "one 0" and "one 1"/,
    );
  });

  it('detects state that is missing from a snapshot', async () => {
    class IncompleteSnapshotMachine extends createRecorderClass(() => '') {
      #count = 0;

      override apply(command: RecordedCommand): string {
        this.#count++;
        return `${this.#count}${super.apply(command)}`;
      }
    }
    expect(await runAndReport(IncompleteSnapshotMachine)).toMatch(/the result differs/);
    expect(await runAndReport(createRecorderClass(() => '', false))).toBe('two ');
  });
});
