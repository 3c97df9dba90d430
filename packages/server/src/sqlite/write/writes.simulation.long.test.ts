/** Calls, batches and the write lock. The fake database is one page, which lists the calls that took effect. */
import { DatabaseSync } from 'node:sqlite';
import { SessionTable } from '@polder/core/internal';
import { expect, it, vi } from 'vitest';
import { Simulation, testScenario } from '../../../test/simulation.ts';
import { rejectionError } from '../../base/errors.ts';
import { raceDeadline, sleep, Waiters } from '../../base/waiting.ts';
import { BatchApplier } from '../machine/batches.ts';
import { commandType } from '../machine/commands.ts';
import { PendingTransactions } from './calls.ts';
import { LockGrantor } from './write-lock.ts';
import { WriteRouter } from './writes.ts';

const PAGE_SIZE = 512;
const toPage = (text) => Buffer.from(text.padEnd(PAGE_SIZE));
const toText = (page) => Buffer.from(page).toString().trimEnd();

function createMachine(simulation) {
  let page = toPage('');
  let database = null;
  const readShadow = () => database.prepare('select list from effects').get().list;
  const replica = {
    pageSize: PAGE_SIZE,
    pageCount: 1,
    checksums: { total: 0, totalAfter: () => 0 },
    readPage: () => page,
    stage: (_, staged) => void (page = staged),
    rollback() {},
    commit() {},
  };
  const shadow = {
    isUpToDate: true,
    markUnverified: () => void (shadow.isUpToDate = false),
    async catchUp() {
      shadow.disconnect();
      await simulation.delay();
      shadow.isUpToDate = true;
    },
    connect() {
      if (database !== null) return database;
      database = new DatabaseSync(':memory:');
      database.prepare('create table effects as select ? as list').run(toText(page));
      return database;
    },
    collectChanges() {
      if (simulation.fails(0.03)) throw Object.assign(new Error('i/o error'), { code: 'EIO' });
      const changed = toPage(readShadow());
      return { pageNumbers: [1], pageCount: 1, read: () => changed };
    },
    acceptChanges() {},
    disconnect() {
      database?.close();
      database = null;
    },
  };
  const batches = new BatchApplier('', replica, 0, { sequence: 0, checksum: 0, calls: new SessionTable() });
  return { replica, shadow, batches, isUsable: true, unconvertedDatabase: null };
}

class Member {
  electionTimeoutMs = 1_000;
  closeSignal = new AbortController().signal;
  leader = 1;
  #results = [];

  constructor(id, simulation, cluster) {
    Object.assign(this, { id, simulation, cluster, clock: simulation.clock, logger: simulation.createLogger(id) });
    this.writableMachine = createMachine(simulation);
    this.waiters = new Waiters(this.clock);
    this.router = new WriteRouter(this);
    this.clock.every(250, () => this.router.tick());
  }

  isConnected = () => true;
  transferLeadership = async () => undefined;

  get logPosition() {
    return { lastIndex: this.cluster.log.length, appliedIndex: this.#results.length };
  }

  connect(onFrame, onLeaderChange) {
    Object.assign(this, { onFrame, onLeaderChange });
    const deliver = (to, frame) => this.cluster.members[to - 1].onFrame(this.id, frame);
    return { send: (to, frame) => this.simulation.send(() => deliver(to, frame)) };
  }

  async propose(command) {
    const { simulation, cluster } = this;
    if (simulation.fails(0.1)) throw rejectionError('NoLeader', null);
    // A proposal that has timed out arrives late, so that it competes with its rerun.
    const timesOut = simulation.fails(0.2);
    const latency = timesOut ? sleep(this.clock, simulation.random.intBelow(400)) : simulation.delay();
    const appended = latency.then(() => {
      for (const member of cluster.members) void simulation.delay().then(() => member.applyLog());
      return cluster.log.push(command);
    });
    if (timesOut) throw rejectionError('Unknown', null);
    const index = await appended;
    await this.readBarrier();
    return { index, result: this.#results[index - 1] };
  }

  readBarrier(options = {}) {
    const { length } = this.cluster.log;
    return this.waiters.until(() => this.#results.length >= length, options);
  }

  applyLog() {
    const { batches, shadow, ownBatchId } = this.writableMachine;
    // A snapshot delivers the state without the outcomes.
    const isSnapshot = this.simulation.fails(0.1);
    for (const command of this.cluster.log.slice(this.#results.length)) {
      const batch = commandType(command) === 'part' && batches.apply(command);
      this.#results.push(batch !== false);
      if (batch && batch.batchId !== ownBatchId) shadow.markUnverified();
      if (batch && !isSnapshot) this.router.onBatch(batch);
    }
    this.waiters.notify();
  }
}

async function runScenario(simulation) {
  const { clock, random } = simulation;
  const cluster = { log: [], members: [] };
  cluster.members = [1, 2, 3].map((id) => new Member(id, simulation, cluster));
  const calls = [];
  function call(member, timeoutMs) {
    const state = { id: calls.length, runs: 0, throws: random.chance(0.1) };
    const run = (sql) => {
      const effect = `${state.id}.${++state.runs}`;
      sql.prepare('update effects set list = list || ?').run(` ${effect}`);
      if (state.throws) throw Object.assign(new Error('rolled back'), { outcome: 'notApplied' });
      return effect;
    };
    calls.push(state);
    void member.router.pendingCalls
      .call(run, { timeoutMs })
      .catch(({ outcome }) => outcome)
      .then((result) => {
        state.result = result;
        simulation.record(state.id, result);
      });
    return state;
  }
  let leader = 1;
  for (let step = 0; step < 25; step++) {
    call(random.pick(cluster.members), random.pick([300, 30_000, 30_000]));
    if (random.chance(0.15)) {
      leader = random.intBetween(1, 3);
      for (const member of cluster.members)
        void simulation.delay().then(() => Object.assign(member, { leader }).onLeaderChange());
    }
    await clock.advance(random.pick([0, 10, 500]));
  }
  simulation.isFaulty = false;
  await clock.advance(5_000);
  const lastCall = call(random.pick(cluster.members), 10_000);
  await clock.advance(10_000);
  expect(lastCall.result !== 'unknown' && calls.every(({ result }) => result), 'calls complete after the faults').toBe(
    true,
  );
  const effects = toText(cluster.members[0].writableMachine.replica.readPage()).split(' ');
  for (const { id, result } of calls) {
    const own = effects.filter((effect) => effect.startsWith(`${id}.`));
    expect(own.length, 'a call takes effect at most once').toBeLessThan(2);
    if (result !== 'unknown') expect(own[0] ?? 'notApplied', 'the result is that of the applied run').toBe(result);
  }
}

function answerWithLastRun() {
  const { onOutcome } = PendingTransactions.prototype;
  return vi.spyOn(PendingTransactions.prototype, 'onOutcome').mockImplementation(function (outcome) {
    for (const { proposedRuns } of this.values()) proposedRuns.fill(proposedRuns.at(-1));
    onOutcome.call(this, outcome);
  });
}

testScenario('each call takes effect once despite lost messages, leader changes and disk errors (B1)', runScenario, [
  ['answers with the last run', answerWithLastRun, 'the result is that of the applied run'],
  ['never expires the lock', () => vi.spyOn(LockGrantor.prototype, 'expire').mockReturnValue(), 'calls complete'],
]);

it.each([1_200, 3_000])('a follower writes although a round trip takes %i ms', async (roundTripMs) => {
  const simulation = new Simulation(1);
  const { clock } = simulation;
  simulation.isFaulty = false;
  simulation.send = (deliver) => clock.after(roundTripMs / 2, deliver);
  const cluster = { log: [], members: [] };
  cluster.members = [1, 2].map((id) => new Member(id, simulation, cluster));
  const [, follower] = cluster.members;
  follower.readBarrier = (options = {}) => raceDeadline(clock, options, sleep(clock, roundTripMs));
  const run = (sql) => sql.prepare("update effects set list = 'written'").run().changes;
  const result = follower.router.pendingCalls.call(run, {}).catch(({ code }) => code);
  await clock.advance(31_000);
  expect(await result).toBe(1);
});

it.each([
  ['needs no read barrier if it has applied the log of the leader', 0, 0],
  ['catches up if the log of the leader is longer', 1, 1],
])('a follower that gets the lock %s', async (_, extraEntries, barrierCount) => {
  const simulation = new Simulation(1);
  simulation.isFaulty = false;
  const cluster = { log: [], members: [] };
  cluster.members = [1, 2].map((id) => new Member(id, simulation, cluster));
  const [leader, follower] = cluster.members;
  vi.spyOn(leader, 'logPosition', 'get').mockImplementation(() => ({
    lastIndex: cluster.log.length + extraEntries,
  }));
  const readBarrier = vi.spyOn(follower, 'readBarrier');
  const propose = vi.spyOn(follower, 'propose');
  const result = follower.router.pendingCalls.call(() => 'done', {});
  await simulation.clock.advance(1_000);
  expect(await result).toBe('done');
  // Each proposal of this fake member ends with a barrier.
  expect(readBarrier.mock.calls.length - propose.mock.calls.length).toBe(barrierCount);
});
