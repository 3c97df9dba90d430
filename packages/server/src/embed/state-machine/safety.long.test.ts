/** Checks that common mistakes by users of `startReplicated` are harmless. */

import { once } from 'node:events';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import {
  type Cluster,
  closeMembers,
  FAST_TIMING,
  startClusterOf,
  track,
} from '@polder/test-support/in-process-cluster';
import { loopbackMembers } from '@polder/test-support/ports';
import { afterEach, describe, expect, it } from 'vitest';
import {
  type ApplyContext,
  LocalNetwork,
  type Replicated,
  type ReplicatedOptions,
  type ReplicatedStateMachine,
  startReplicated,
} from '../../index.ts';

interface Increment {
  readonly add: number;
}

type CounterOptions = ReplicatedOptions<Increment, number, number, { total: number }>;
type Options = Partial<CounterOptions>;
type Counter = Replicated<Increment, number, { total: number }>;

afterEach(closeMembers);

/** Returns a counter factory. A different `factor` simulates another version of the code. */
function counterFactory(factor = 1) {
  return () => {
    const state = { total: 0 };
    return {
      apply: ({ add }: Increment, { version = 0 }: ApplyContext): number => {
        if (add < 0) throw new RangeError('must not be negative');
        state.total += add * factor * (version + 1);
        return state.total;
      },
      snapshot: () => state.total,
      restore: (total: number) => {
        state.total = total;
      },
      view: () => state,
    };
  };
}

function start(options: Options = {}): Promise<Counter> {
  return track(startReplicated({ stateMachine: counterFactory(), timing: FAST_TIMING, ...options } as CounterOptions));
}

function startCounters(optionsFor: (name: string) => Options = () => ({})): Promise<Cluster<Counter>> {
  return startClusterOf(
    (placement) => start({ ...placement, ...optionsFor(placement.name) }),
    (counter) => counter.propose({ add: 0 }),
  );
}

describe('a command', () => {
  it('is rejected before it enters the log if it does not survive a JSON round trip', async () => {
    const counter = await start();
    const circular: { self?: unknown } = {};
    circular.self = circular;
    const commands = [
      undefined,
      { add: Number.NaN },
      { add: new Date(0) },
      { add: 1, ids: new Set() },
      { add: 1n },
      circular,
    ];
    for (const command of commands) {
      const proposal = counter.propose(command as unknown as Increment);
      await expect(proposal).rejects.toMatchObject({ code: 'InvalidCommand', outcome: 'notApplied' });
    }
    expect(await counter.propose({ add: 1 })).toBe(1);
  });

  it('is rejected if its codec cannot decode it', async () => {
    const command = {
      encode: ({ add }: Increment) => Uint8Array.of(add),
      decode: ([add = 0]: Uint8Array) => {
        if (add > 9) throw new RangeError('not a digit');
        return { add };
      },
    };
    const counter = await start({ codecs: { command } });
    await expect(counter.propose({ add: 10 })).rejects.toMatchObject({
      code: 'InvalidCommand',
      message: expect.stringMatching(/not a digit/),
    });
    expect(await counter.propose({ add: 1 })).toBe(1);
  });

  it('may be undefined if apply takes no parameter', async () => {
    class Ticker implements ReplicatedStateMachine<undefined, number, number, number> {
      #count = 0;

      apply(): number {
        return ++this.#count;
      }

      snapshot(): number {
        return this.#count;
      }

      restore(count: number): void {
        this.#count = count;
      }

      view(): number {
        return this.#count;
      }
    }
    const ticker = await startReplicated<undefined, number, number, number>({ stateMachine: () => new Ticker() });
    expect(await ticker.propose(undefined)).toBe(1);
    await ticker.close();
  });

  it('does not stop the members if the user’s check rejects it', async () => {
    const check = ({ add }: Increment): void => {
      if (add < 0) throw new RangeError('negative increment');
    };
    const { leader, followers } = await startCounters(() => ({ check }));
    const expectedError = {
      code: 'CommandRefused',
      outcome: 'notApplied',
      message: expect.stringMatching(/negative increment/),
    };
    await expect(leader.propose({ add: -1 })).rejects.toMatchObject(expectedError);
    const session = await followers[0].session();
    await expect(session.propose({ add: -1 })).rejects.toMatchObject(expectedError);
    expect(await session.propose({ add: 1 })).toBe(1);
  });

  it('that makes apply throw is skipped only by members that list it in skipEntries', async () => {
    const directory = temporaryDirectory();
    const storageOptions = (name: string) => ({ dataDirectory: join(directory, name), compareStatesMs: null });
    const { leader, members: originalMembers } = await startCounters(storageOptions);
    await leader.propose({ add: 1 });
    await leader.propose({ add: -1 }).catch(() => undefined);
    const error = (await Promise.all(originalMembers.map((each) => each.stopped)))[0];
    const index = Number(/skipEntries: \[(\d+)\]/.exec(error?.message ?? '')?.[1]);

    const network = new LocalNetwork();
    const members = ['a', 'b', 'c'].map((name, i) => ({ name, id: i + 1 }));
    const restart = (name: string, skipEntries: number[]) =>
      start({ name, members, network, ...storageOptions(name), skipEntries });
    const [a, b, c] = [await restart('a', [index]), await restart('b', [index]), await restart('c', [])];
    expect(await a.propose({ add: 1 })).toBe(2);
    expect(await b.read(({ total }) => total)).toBe(2);
    await expect(c.read(({ total }) => total, { timeoutMs: 500 })).rejects.toMatchObject({ outcome: 'notApplied' });
    await c.close();
    expect(await (await restart('c', [index])).read(({ total }) => total)).toBe(2);
  });
});

describe('values that callers pass or receive', () => {
  it('commands and query results are copied, so mutating them does not affect the member', async () => {
    const counter = await start();
    const command = { add: 1 };
    const session = await counter.session();
    const results = [session.propose(command), session.propose(command)];
    command.add = 100;
    expect(await Promise.all(results)).toEqual([1, 2]);
    const views = [counter.readLocal((state) => state), await counter.read((state) => state)] as { total: number }[];
    for (const view of views) view.total = 1_000;
    expect(await counter.read(({ total }) => total)).toBe(2);
  });
});

describe('a session that is disposed', () => {
  it('does not delay or mask the error from its last command', async () => {
    const { network, leader } = await startCounters();
    const work = async (): Promise<void> => {
      await using session = await leader.session();
      network.cut(leader.name);
      await session.propose({ add: 1 }, { timeoutMs: 300 });
    };
    await expect(work()).rejects.toMatchObject({ code: 'Unknown', outcome: 'unknown' });
  });
});

describe('the previous holder of a session', () => {
  it('is rejected, and never gets the result of another holder’s command', async () => {
    const { network, leader, followers } = await startCounters();
    const first = await leader.session();
    await first.propose({ add: 1 });
    const second = await followers[0].session(first.token);
    expect(await second.propose({ add: 5 })).toBe(6);
    await expect(first.propose({ add: 5 })).rejects.toMatchObject({ code: 'SessionMisused', outcome: 'notApplied' });
    await expect(first.propose({ add: 7 })).rejects.toMatchObject({ code: 'SessionMisused', outcome: 'notApplied' });
    await first.close();

    // The first attempt gets no response, and the retry finds that another holder executed the same command.
    const third = await followers[1].session(second.token);
    network.cut(followers[0].name);
    const unansweredProposal = second.propose({ add: 5 });
    const rejectionCheck = expect(unansweredProposal).rejects.toMatchObject({ code: 'SessionMisused' });
    expect(await third.propose({ add: 5 })).toBe(11);
    network.heal(followers[0].name);
    await rejectionCheck;
    expect(await leader.read(({ total }) => total)).toBe(11);
  });

  it('cannot close the session after another holder has resumed it', async () => {
    const { leader, followers } = await startCounters(() => ({ version: 1 }));
    // Wait until the members have agreed on version 1, at which the counter doubles each increment. Before that,
    // sessions keep their legacy behavior, which lacks this protection.
    while (-(await leader.propose({ add: 0 })) + (await leader.propose({ add: 1 })) !== 2);
    const first = await leader.session();
    await first.propose({ add: 0 });
    const second = await followers[0].session(first.token);
    await second.propose({ add: 0 });
    await first.close();
    await expect(second.propose({ add: 0 })).resolves.toBeGreaterThan(0);
  });
});

describe('members with different code', () => {
  it('the divergence is detected, and the member in the minority stops', async () => {
    const { leader, members } = await startCounters((name) => ({
      stateMachine: counterFactory(name === 'c' ? 2 : 1),
      compareStatesMs: 20,
    }));
    const divergentMember = members.find(({ name }) => name === 'c') as Counter;
    const healthyMember = members.find(({ name }) => name !== 'c') as Counter;
    const divergedEvent = once(healthyMember.events, 'diverged');
    await leader.propose({ add: 1 });
    expect(await divergentMember.stopped).toMatchObject({ code: 'StateDiverged' });
    expect(await divergedEvent).toMatchObject([{ members: ['c'], error: { code: 'StateDiverged' } }]);
    expect(await healthyMember.read(({ total }) => total)).toBe(1);
  });

  it.each([2, 3, 4])(
    'all of %i members on TCP stop if no majority agrees, and say to keep their data',
    async (count) => {
      const members = (await loopbackMembers(count)).map(({ name, id, peerPort }) => ({ name, id, peerPort }));
      const counters = await Promise.all(
        members.map(({ name, id }) =>
          start({
            name,
            members,
            dataDirectory: temporaryDirectory(),
            stateMachine: counterFactory(id),
            compareStatesMs: 20,
          }),
        ),
      );
      await counters[0]?.propose({ add: 1 }).catch(() => undefined);
      const message = expect.stringMatching(/keep every directory.*digest\(\).*compareStatesMs: null/);
      for (const { stopped } of counters) expect(await stopped).toMatchObject({ code: 'StateDiverged', message });
    },
  );

  it('the divergence is detected under load, although a round trip is longer than the interval', async () => {
    const network = new LocalNetwork();
    const { members } = await startCounters((name) => ({
      stateMachine: counterFactory(name === 'c' ? 2 : 1),
      compareStatesMs: 10,
      network,
    }));
    const healthyMember = members.find(({ name }) => name !== 'c') as Counter;
    let hasDiverged = false;
    healthyMember.events.on('diverged', () => (hasDiverged = true));
    network.setConditions({ delay: 40 });
    const proposeAndCheck = () => {
      healthyMember.propose({ add: 1 }).catch(() => undefined);
      return hasDiverged;
    };
    await expect.poll(proposeAndCheck, { interval: 5, timeout: 30_000 }).toBe(true);
  });

  /** Lets the members compare their states several times. Returns the error that stopped a member, or null. */
  async function runComparisons({ leader, members }: Cluster<Counter>): Promise<Error | null> {
    let error: Error | null = null;
    for (const member of members) void member.stopped.then((reason) => (error = reason));
    // Each comparison appends a log entry, so run until the log has grown by 60 entries.
    const targetIndex = (await leader.proposeAt({ add: 1 })).index + 60;
    for (let index = 0; index < targetIndex && error === null;) index = (await leader.proposeAt({ add: 1 })).index;
    return error;
  }

  it('different versions may encode the same state differently', async () => {
    const machineFactory = (name: string) => () => {
      const { snapshot, ...rest } = counterFactory()();
      return name === 'c'
        ? { ...rest, snapshot: () => ({ total: snapshot(), calls: 0 }) as never }
        : { ...rest, snapshot };
    };
    const cluster = await startCounters((name) => ({
      stateMachine: machineFactory(name),
      version: name === 'c' ? 1 : 0,
      compareStatesMs: 5,
    }));
    expect(await runComparisons(cluster)).toBeNull();
  });

  it('a custom codec that encodes each state differently stops no member', async () => {
    const cluster = await startCounters((name) => ({
      codecs: { state: { encode: (total: number) => Buffer.from(`${total} ${name}`), decode: () => 0 } },
      compareStatesMs: 5,
    }));
    expect(await runComparisons(cluster)).toBeNull();
  });

  it('if the state machine defines `digest`, members compare digests instead of snapshots', async () => {
    const machineFactory = (name: string) => () => {
      const { snapshot, view, ...rest } = counterFactory()();
      const skewedSnapshot = (): number => snapshot() + (name === 'c' ? 1_000 : 0);
      return { ...rest, view, snapshot: skewedSnapshot, digest: () => String(view().total) };
    };
    const cluster = await startCounters((name) => ({ stateMachine: machineFactory(name), compareStatesMs: 5 }));
    expect(await runComparisons(cluster)).toBeNull();
  });

  it('the cluster moves to a newer version only once all members support it', async () => {
    const upgradedCluster = await startCounters(() => ({ version: 1 }));
    const increments = new Set<number>();
    for (let total = 0; !increments.has(2);) {
      const next = await upgradedCluster.followers[0].propose({ add: 1 });
      increments.add(next - total);
      total = next;
    }
    expect([...increments].filter((each) => each !== 1)).toEqual([2]);
    const mixedCluster = await startCounters((name) => ({ version: name === 'c' ? 0 : 1, compareStatesMs: 20 }));
    for (let total = 1; total <= 50; total++) expect(await mixedCluster.leader.propose({ add: 1 })).toBe(total);
  });
});

describe('a user’s event listener', () => {
  it('does not stop the member or other listeners if it throws or rejects', async () => {
    const counter = await start();
    const warningEvent = once(process, 'warning');
    counter.events.on('applied', () => {
      throw new Error('a mistake');
    });
    const rejectingListener = async (): Promise<void> => {
      throw new Error('another one');
    };
    counter.events.on('applied', rejectingListener as () => void);
    const appliedEvent = once(counter.events, 'applied');
    await counter.propose({ add: 1 });
    expect(await warningEvent).toMatchObject([{ name: 'PolderListenerWarning' }]);
    await appliedEvent;
    expect(await counter.propose({ add: 1 })).toBe(2);
  });
});

it('a command may have optional fields that are undefined', () => {
  class Notes {
    apply({ note }: { note?: string | undefined }): number {
      return note?.length ?? 0;
    }
    snapshot(): number {
      return 0;
    }
    restore(): void {}
    view(): number {
      return 0;
    }
  }
  // This function is never called. It only has to compile.
  const startNotes = () => startReplicated({ stateMachine: () => new Notes() });
  expect(startNotes).toBeTypeOf('function');
});

it('a follower can remove the leader', async () => {
  const { leader, followers } = await startCounters();
  await followers[0].membership.remove(leader.name);
  expect(followers[0].membership.list().map(({ name }) => name)).not.toContain(leader.name);
});
