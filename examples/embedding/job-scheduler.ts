/**
 * Runs jobs on the leader, and applies each job's effect exactly once, even if the leader dies.
 *
 * A job may *start* more than once. If the leader dies between the effect and `finish`, the next leader cannot tell
 * that the effect happened, and restarts the job. A partitioned leader may also keep writing after it has been
 * replaced. Replication prevents neither problem, so each claim carries an increasing fencing token. The system that
 * `perform` writes to must reject stale tokens and deduplicate completed jobs. Without those checks, effects happen at
 * least once. (A scheduler that never restarted jobs would give at-most-once instead.)
 */
import { OperationError, type Replicated, type ReplicatedSession, type ReplicatedStateMachine } from '@polder/server';

export interface Claim {
  readonly job: string;
  /** The fencing token: the log index of the claim, so later claims have higher tokens. */
  readonly token: number;
}

export type JobCommand =
  | { readonly type: 'add'; readonly job: string }
  /** `term` is the claiming leader's term. The claim is void if it is logged in any other term. */
  | { readonly type: 'claim'; readonly term: number }
  | { readonly type: 'finish'; readonly job: string; readonly token: number };

interface JobState {
  readonly job: string;
  readonly token: number;
  readonly term: number;
  readonly finished: boolean;
}

/** A claim from an earlier term is void, because the member that made it may no longer be the leader. */
function isClaimable(job: JobState, term: number): boolean {
  return !job.finished && job.term < term;
}

export class Jobs
  implements ReplicatedStateMachine<JobCommand, Claim | null, readonly JobState[], readonly JobState[]>
{
  #jobs = new Map<string, JobState>();

  apply(command: JobCommand, { index, term }: { readonly index: number; readonly term: number }): Claim | null {
    switch (command.type) {
      case 'add':
        if (!this.#jobs.has(command.job)) this.#put({ job: command.job, token: 0, term: 0, finished: false });
        return null;
      case 'claim': {
        if (command.term !== term) return null;
        const next = [...this.#jobs.values()].find((job) => isClaimable(job, term));
        if (next === undefined) return null;
        this.#put({ ...next, token: index, term });
        return { job: next.job, token: index };
      }
      case 'finish': {
        const job = this.#jobs.get(command.job);
        if (job?.token === command.token) this.#put({ ...job, finished: true });
        return null;
      }
    }
  }

  #put(job: JobState): void {
    this.#jobs.set(job.job, job);
  }

  snapshot(): readonly JobState[] {
    return [...this.#jobs.values()];
  }

  restore(jobs: readonly JobState[]): void {
    this.#jobs = new Map(jobs.map((job) => [job.job, job]));
  }

  view(): readonly JobState[] {
    return [...this.#jobs.values()];
  }
}

export type Scheduler = Replicated<JobCommand, Claim | null, readonly JobState[]>;

type JobSession = ReplicatedSession<JobCommand, Claim | null>;

/** Runs jobs sequentially whenever this member is the leader. */
export function runJobs(scheduler: Scheduler, perform: (claim: Claim) => Promise<void>): void {
  let isBusy = false;
  let session: JobSession | null = null;
  const work = async (): Promise<void> => {
    if (isBusy) return;
    isBusy = true;
    try {
      for (let term = findTermWithWork(scheduler); term !== null; term = findTermWithWork(scheduler)) {
        // The session retries a claim whose response is lost. Without that retry, the job would be stuck until the next
        // term.
        session ??= await scheduler.session();
        const claim = await session.propose({ type: 'claim', term });
        if (claim === null) continue;
        await perform(claim);
        await session.propose({ type: 'finish', ...claim });
      }
    } catch (error) {
      // This member has lost leadership or has stopped. The next leader claims the job again.
      if (!(error instanceof OperationError)) throw error;
    } finally {
      isBusy = false;
    }
  };
  scheduler.events.on('role', () => void work());
  scheduler.events.on('applied', () => void work());
  void work();
}

/**
 * Returns the current term if this member leads and has claimable jobs, or else null. It reads only local state, so an
 * idle leader writes nothing.
 */
function findTermWithWork(scheduler: Scheduler): number | null {
  const { role, term } = scheduler.status();
  const hasWork = scheduler.readLocal((jobs) => jobs.some((job) => isClaimable(job, term)));
  return role === 'leader' && hasWork ? term : null;
}
