/** Stores and finishes the waits that one attempt calls, and suspends the job when it can do nothing else (Q16 in SPEC.md). */
import { del, get, type Operation, unchangedSince } from '../../store/operations.ts';
import { findObserver } from '../../store/simulator.ts';
import type { RangeResult } from '../../store/types.ts';
import { ClientError, misuseError } from '../../support/error.ts';
import { Alarm } from '../alarm.ts';
import { assertInvariant } from '../invariant.ts';
import type { Message, Wait, Workflow } from '../layout/payloads.ts';
import { parseDueMs } from '../layout/sort-keys.ts';
import { compare, readInBatches, when } from '../layout/transactions.ts';
import { type Change, findStep, isUnstorableError, type StepLog, withStep } from '../steps/step-log.ts';
import type { Attempt } from '../worker/attempt.ts';
import { putCheck } from './endings.ts';
import { countEndedChildren, joinPrefix, readJoin, tooLargeJoinError } from './joins.ts';
import { reportEarlySuspension } from './messages.ts';

/** How often an attempt that cannot be suspended looks for messages and children. */
const POLL_MS = 250;
const MIN_PATIENCE_MS = 100;

export interface NewWait extends Pick<Wait, 'dueMs' | 'children'> {
  /** Commit with the wait. */
  readonly operations?: readonly Operation[];
}

export interface Suspension {
  readonly dueMs: number;
  readonly waitTypes: readonly Wait['type'][];
  /** Commits with the ack, and asks for a check if anything has arrived since the attempt last looked. */
  readonly recheck: Operation;
}

export interface WaitOwner {
  readonly log: StepLog;
  /** Whether a step runs. */
  readonly isBusy: boolean;
  /** False once the attempt was aborted, or a step has failed. */
  readonly mayStore: boolean;
  onWaitFailed(error: unknown): void;
}

interface FinishedWait {
  readonly wait: Wait;
  readonly finishedMs: number;
  /** The children's results. */
  readonly results?: unknown[];
}

export class OpenWaits {
  readonly #attempt: Attempt;
  readonly #owner: WaitOwner;
  readonly #alarm: Alarm;
  /** Each wait has the function that tells its caller that it is finished. */
  readonly #open = new Map<Wait, () => void>();
  #isRunning = false;
  /** A wait that is being stored may have ended before the open ones, so none finishes meanwhile. */
  #storingCount = 0;
  /** Counts the starts and ends of steps. */
  #activityCount = 0;
  /** These two times are by the monotonic clock. */
  #activeMs = 0;
  #polledMs: number;
  /** The revision at which the children were last counted. */
  #joinsRevision: number | null = null;
  #hasReportedEarlySuspension = false;
  #lingeredMs = 0;
  #lingeringSinceMs: number | null = null;

  constructor(attempt: Attempt, owner: WaitOwner) {
    const { clock } = attempt.queue.context;
    this.#attempt = attempt;
    this.#owner = owner;
    this.#alarm = new Alarm(clock);
    this.#polledMs = clock.monotonicMs();
  }

  /** Resolves when the wait is stored. `finished` resolves when it is stored as a finished step, and never rejects. */
  async open(name: string, type: Wait['type'], describe: () => NewWait): Promise<{ finished: Promise<void> }> {
    let wait = this.#owner.log.workflow.waits.find((each) => each.name === name);
    this.#storingCount++;
    try {
      wait ??= await this.#store(name, type, describe());
    } finally {
      this.#storingCount--;
    }
    if (wait.type !== type) throw misuseError(`"${name}" began as ${wait.type}, and is now ${type}. Use a new name.`);
    const finished = new Promise<void>((resolve) => this.#open.set(wait, resolve));
    if (!this.#isRunning) void this.#run();
    return { finished };
  }

  /** How long the attempt has been kept open only because its handler might stir. */
  get lingeredMs(): number {
    const nowMs = this.#attempt.queue.context.clock.monotonicMs();
    return this.#lingeredMs + nowMs - (this.#lingeringSinceMs ?? nowMs);
  }

  onActivity(): void {
    this.#lingeredMs = this.lingeredMs;
    this.#lingeringSinceMs = null;
    this.#activityCount++;
    this.#activeMs = this.#attempt.queue.context.clock.monotonicMs();
    this.#alarm.wake();
  }

  /** A handler that stirs after its suspension was not blocked by a wait, and its job must not sleep on. */
  onHandlerActive(): void {
    const { queue, job, suspension } = this.#attempt;
    const quietMs = queue.context.clock.monotonicMs() - this.#activeMs;
    this.onActivity();
    if (suspension === null || this.#hasReportedEarlySuspension) return;
    this.#hasReportedEarlySuspension = true;
    const call = { ...queue, signal: queue.context.closeSignal, id: job.payload.id };
    const patienceMs = MIN_PATIENCE_MS + Math.ceil(2 * quietMs);
    reportEarlySuspension(call, this.#owner.log.workflow.origin, patienceMs).catch(() => undefined);
  }

  async #store(name: string, type: Wait['type'], { operations, ...fields }: NewWait): Promise<Wait> {
    const { log } = this.#owner;
    const wait = { name, type, startedMs: this.#attempt.queue.context.clock.wallMs(), ...fields };
    const change: Change = (workflow) =>
      workflow.waits.some((each) => each.name === name)
        ? null
        : { workflow: { ...workflow, isGuarded: true, waits: [...workflow.waits, wait] }, operations };
    if (operations !== undefined)
      await log.saveAlone(change).catch((error: unknown) => Promise.reject(explainIfTooLarge(error, wait)));
    else if (findMessage(log.workflow, wait) === undefined) await log.save(change);
    findObserver()?.report(
      `starts ${type} "${name}" of job ${this.#attempt.job.payload.id}${wait.dueMs === undefined ? '' : ` for ${type === 'sleep' ? '' : 'at most '}${Math.max(0, wait.dueMs - wait.startedMs) / 1_000} s`}`,
      { startsStep: true },
    );
    return wait;
  }

  async #run(): Promise<void> {
    const attempt = this.#attempt;
    const { clock } = attempt.queue.context;
    const owner = this.#owner;
    for (this.#isRunning = true; this.#open.size > 0 && !attempt.hasEnded;) {
      const activityCount = this.#activityCount;
      // The handler goes as far as it can.
      await clock.sleep(0);
      const hasWritten = await this.#advance().catch((error: unknown) => owner.onWaitFailed(error));
      if (hasWritten || activityCount !== this.#activityCount || attempt.hasEnded) continue;
      const patienceMs = this.#activeMs + (owner.log.workflow.patienceMs ?? 0) - clock.monotonicMs();
      if (!owner.isBusy && !owner.mayStore) attempt.endEarly(null);
      else if (!owner.isBusy && patienceMs <= 0) attempt.endEarly(this.#suspend());
      else {
        if (!owner.isBusy) this.#lingeringSinceMs ??= this.#activeMs;
        const untilDueMs = owner.mayStore && this.#storingCount === 0 ? this.#dueMs() - this.#nowMs() : POLL_MS;
        this.#alarm.scheduleIn(Math.min(POLL_MS, untilDueMs, owner.isBusy ? POLL_MS : patienceMs));
        await this.#alarm.wait();
      }
    }
    this.#isRunning = false;
    this.#alarm.cancel();
  }

  /** Finishes the waits that have ended, in the order of their times. Resolves with whether it has written anything. */
  async #advance(): Promise<boolean> {
    const owner = this.#owner;
    const mayStore = (): boolean => owner.mayStore && !this.#attempt.hasEnded;
    const joined = mayStore() ? await this.#look() : [];
    if (!mayStore() || this.#storingCount > 0) return false;
    const ended = [...joined, ...[...this.#open.keys()].flatMap((wait) => this.#findEnd(wait) ?? [])];
    await Promise.all(ended.sort((a, b) => a.finishedMs - b.finishedMs).map((each) => this.#finish(each)));
    if (ended.length > 0 || owner.isBusy) return ended.length > 0;
    const change = markDormantWaits(new Set([...this.#open.keys()].map(({ name }) => name)));
    if (change(owner.log.workflow) === null) return false;
    await owner.log.save(change);
    return true;
  }

  /**
   * Resolves with the waits whose children have all ended. Without children, it reads only if the attempt lingers,
   * because the next write or the suspension notices a new message.
   */
  async #look(): Promise<FinishedWait[]> {
    const { queue, job } = this.#attempt;
    const { context, keys } = queue;
    const { log } = this.#owner;
    const { origin } = log.workflow;
    const fanOuts = [...this.#open.keys()].filter(({ type }) => type === 'fanOut');
    if (fanOuts.length === 0 && context.clock.monotonicMs() < this.#polledMs + POLL_MS) return [];
    this.#polledMs = context.clock.monotonicMs();
    const signal = job.claimList.registration.heldKey.leaseLostSignal;
    const reads = [get(job.storedPayload.key), ...fanOuts.map((wait) => countEndedChildren(keys, origin, wait))];
    const [payload, ...counts] = (await readInBatches(context, signal, reads)) as [RangeResult, ...RangeResult[]];
    for (const stored of payload.entries) log.observe(stored);
    if (fanOuts.length > 0) this.#joinsRevision = payload.revision;
    const complete = fanOuts.filter(({ children }, index) => counts[index]?.count === children?.count);
    return Promise.all(
      complete.map(async (wait) => {
        const join = await readJoin({ context, keys, signal }, origin, wait);
        if (join instanceof ClientError) throw this.#attempt.failFinally(join);
        return { wait, ...join };
      }),
    );
  }

  #findEnd(wait: Wait): FinishedWait | undefined {
    const message = findMessage(this.#owner.log.workflow, wait);
    const finishedMs = Math.min(message?.sentMs ?? Infinity, wait.dueMs ?? Infinity);
    return message !== undefined || finishedMs <= this.#nowMs() ? { wait, finishedMs } : undefined;
  }

  async #finish({ wait, finishedMs, results }: FinishedWait): Promise<void> {
    const { name, startedMs } = wait;
    const { queue, job } = this.#attempt;
    const change: Change = (before) => {
      if (findStep(before, name) !== undefined) return null;
      // The message is taken from the very version that is overwritten, so an accepted one never loses to the timeout.
      const message = findMessage(before, wait);
      const value = message === undefined ? results : message.value;
      const times = { startedMs, finishedMs: Math.max(startedMs, finishedMs) };
      const workflow = {
        ...withStep(before, value === undefined ? { name, ...times } : { name, value, ...times }),
        isGuarded: true,
        waits: before.waits.filter((each) => each.name !== name),
        inbox: before.inbox.filter((each) => each !== message),
      };
      return { workflow, operations: results && [del({ prefix: joinPrefix(queue.keys, before.origin, wait) })] };
    };
    this.#attempt.passCrashPoint(`${wait.type} "${name}"`, 'woken from', 'stored its end');
    await this.#owner.log.save(change).catch((error: unknown) => {
      const isJoinTooLarge = isUnstorableError(error) && results !== undefined;
      throw isJoinTooLarge ? this.#attempt.failFinally(tooLargeJoinError(wait)) : error;
    });
    findObserver()?.report(
      `ends ${wait.type} "${name}" of job ${job.payload.id}${describeEnd(wait, findStep(this.#owner.log.workflow, name)?.value)}`,
    );
    this.#open.get(wait)?.();
    this.#open.delete(wait);
  }

  #suspend(): Suspension {
    const { queue, job } = this.#attempt;
    const { workflow, version } = this.#owner.log;
    const { origin } = workflow;
    const waits = [...this.#open.keys()];
    assertInvariant(waits.length > 0 && !this.#owner.isBusy, 'Q16: a job is suspended for a wait, and beside no step');
    const check = putCheck(queue.keys, queue.sortKeys, { id: job.payload.id, origin });
    const conditions = [compare(job.storedPayload.key, 'version', 'equal', version)];
    if (this.#joinsRevision !== null)
      conditions.push(unchangedSince({ prefix: `${queue.keys.joins}${origin}/` }, this.#joinsRevision));
    // A message may have come into sight, with another write, since the waits were examined.
    const hasMessage = waits.some((wait) => findMessage(workflow, wait) !== undefined);
    return {
      dueMs: this.#dueMs(),
      waitTypes: [...new Set(waits.map(({ type }) => type))],
      recheck: hasMessage ? check : when(conditions, [], [check]),
    };
  }

  #dueMs(): number {
    return Math.min(...[...this.#open.keys()].map(({ dueMs = Infinity }) => dueMs));
  }

  /** The worker that found the job due may have a clock that is further ahead (Q7 in SPEC.md). */
  #nowMs(): number {
    const { queue, job } = this.#attempt;
    return Math.max(queue.context.clock.wallMs(), parseDueMs(job.entry.sortKey));
  }
}

function describeEnd({ type }: Wait, value: unknown): string {
  if (value !== undefined) return ` with ${JSON.stringify(value)}`;
  return type === 'receive' ? ' by its timeout' : '';
}

function explainIfTooLarge(error: unknown, { name, children }: Wait): unknown {
  if (!(error instanceof ClientError) || error.code !== 'TooLarge') return error;
  const problem = `The ${children?.count} children of "${name}" do not fit one request, so none was added`;
  const message = `${problem}. Pass fewer or smaller ones, or use several calls of fanOut. ${error.message}`;
  return new ClientError('TooLarge', error.outcome, message, { cause: error });
}

export function findMessage({ inbox }: Workflow, { name, type }: Wait): Message | undefined {
  return type === 'receive' ? inbox.find((message) => message.name === name) : undefined;
}

/** A wait that the handler has not called stays stored, because later code may still reach it. */
function markDormantWaits(calledNames: ReadonlySet<string>): Change {
  return (workflow) => {
    if (workflow.waits.every(({ name, isDormant = false }) => isDormant !== calledNames.has(name))) return null;
    const waits = workflow.waits.map(
      (wait): Wait => ({ ...wait, isDormant: !calledNames.has(wait.name) || undefined }),
    );
    return { workflow: { ...workflow, waits } };
  };
}
