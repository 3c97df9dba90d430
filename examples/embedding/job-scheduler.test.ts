import { LocalNetwork, startReplicated } from '@polder/server';
import { afterEach, describe, expect, it } from 'vitest';
import { type Claim, Jobs, runJobs, type Scheduler } from './job-scheduler.ts';

const TIMING = { electionTimeoutUs: 150_000, heartbeatUs: 15_000, proposalTimeoutUs: 30_000_000 };
const JOBS = Array.from({ length: 20 }, (_, index) => `job ${index}`);

let schedulers: Scheduler[] = [];

afterEach(async () => {
  await Promise.all(schedulers.map((scheduler) => scheduler.close({ graceful: false })));
  schedulers = [];
});

/** The external system that jobs write to. It records completed jobs and rejects stale fencing tokens. */
class Ledger {
  readonly completedJobs: string[] = [];
  readonly rejectedClaims: Claim[] = [];
  duplicates = 0;
  readonly #highestTokenByJob = new Map<string, number>();

  write(claim: Claim): void {
    const { job, token } = claim;
    if (token < (this.#highestTokenByJob.get(job) ?? 0)) return void this.rejectedClaims.push(claim);
    this.#highestTokenByJob.set(job, token);
    if (this.completedJobs.includes(job)) this.duplicates++;
    else this.completedJobs.push(job);
  }
}

class Deferred<Value> {
  readonly promise: Promise<Value>;
  #resolve: (value: Value) => void = () => {};

  constructor() {
    this.promise = new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  resolve(value: Value): void {
    this.#resolve(value);
  }
}

async function startSchedulers(network: LocalNetwork, perform: (claim: Claim, scheduler: Scheduler) => Promise<void>) {
  const members = ['a', 'b', 'c'].map((name, index) => ({ name, id: index + 1 }));
  const options = { members, network, timing: TIMING, stateMachine: () => new Jobs(), verifyDeterminism: true };
  schedulers = await Promise.all(members.map(({ name }) => startReplicated({ name, ...options })));
  const session = await schedulers[0]?.session();
  for (const job of JOBS) await session?.propose({ type: 'add', job });
  // The cluster tolerates a member failure only after every member has joined.
  for (const each of schedulers) await each.read((jobs) => jobs.length);
  for (const each of schedulers) runJobs(each, (claim) => perform(claim, each));
  return schedulers;
}

/** Resolves once this member's state says that every job is finished. */
async function waitUntilFinished(scheduler: Scheduler): Promise<void> {
  const isDone = (): boolean => {
    const jobs = scheduler.readLocal((all) => all);
    return jobs.length === JOBS.length && jobs.every((job) => job.finished);
  };
  while (!isDone()) await new Promise((resolve) => scheduler.events.once('applied', resolve));
}

describe('the job scheduler', () => {
  it('applies each job’s effect once if the leader dies after the effect but before recording it', async () => {
    const ledger = new Ledger();
    const network = new LocalNetwork();
    const killedLeader = new Deferred<Scheduler>();
    let isFirstAttempt = true;
    const cluster = await startSchedulers(network, async (claim, scheduler) => {
      ledger.write(claim);
      if (claim.job !== 'job 7' || !isFirstAttempt) return;
      isFirstAttempt = false;
      killedLeader.resolve(scheduler);
      await scheduler.close({ graceful: false });
    });
    const victim = await killedLeader.promise;
    const survivor = cluster.find((each) => each !== victim);
    if (survivor === undefined) throw new Error('expected a surviving member');
    await waitUntilFinished(survivor);
    expect(ledger.completedJobs.toSorted()).toEqual(JOBS.toSorted());
    expect(ledger.duplicates, 'job 7 was started again').toBeGreaterThan(0);
  });

  it('applies each job’s effect once if a partitioned leader writes late', async () => {
    const ledger = new Ledger();
    const network = new LocalNetwork();
    const newLeader = new Deferred<Scheduler>();
    let staleWrite: Promise<unknown> | null = null;
    const cluster = await startSchedulers(network, async (claim, scheduler) => {
      if (claim.job === 'job 7' && staleWrite === null) {
        network.cut(scheduler.name);
        staleWrite = newLeader.promise.then(() => ledger.write(claim));
        await staleWrite;
        return;
      }
      ledger.write(claim);
      if (claim.job === 'job 7') newLeader.resolve(scheduler);
    });
    const survivor = await newLeader.promise;
    await staleWrite;
    for (const { name } of cluster) network.heal(name);
    await waitUntilFinished(survivor);
    expect(ledger.completedJobs.toSorted()).toEqual(JOBS.toSorted());
    expect(ledger.rejectedClaims.map(({ job }) => job)).toContain('job 7');
  });
});
