/**
 * Q14 to Q21 of `queue/SPEC.md` as a program. The oracle follows a workflow's observations, with its own inbox and its own
 * list of open calls. At each end of a call, it says whether that call may be next, and what the handler must get from it.
 *
 * It reads nothing that the queue has stored. It therefore knows a time only within bounds, which skew and slow requests
 * widen. If the bounds of two ends overlap, either may come first.
 */
import type { Invariant } from '../simulation.ts';
import { describe, type Harness, type Message, type ModelFlow, type Observation, type Outcome } from './model.ts';
import type { Action, StepAction, WaitAction } from './programs.ts';

type End = Required<Observation>;
type FanOutAction = Extract<WaitAction, { type: 'fanOut' }>;

interface Bounds {
  readonly earliestMs: number;
  readonly latestMs: number;
}

interface OpenCall {
  readonly calledMs: number;
  /** The waits whose entry may have been on its way to the store when the end of a step led to this call. */
  readonly concurrentWaits: Set<Action>;
}

const NEVER: Bounds = { earliestMs: Infinity, latestMs: Infinity };

export class Oracle {
  readonly #harness: Harness;
  readonly #flows: readonly ModelFlow[];
  readonly #flow: ModelFlow;
  /** The messages that the job may have stored at any time, and has not received so far. */
  readonly #unread: Set<Message>;
  readonly #open = new Map<Action, OpenCall>();
  /** The calls that were open when `Cancelled` was first thrown. */
  #cancelledCalls: Action[] | undefined;

  /** `flows` has all workflows of the run, by their serial numbers. */
  constructor(harness: Harness, flows: readonly ModelFlow[], flow: ModelFlow) {
    this.#harness = harness;
    this.#flows = flows;
    this.#flow = flow;
    // A job that ends without a result forgets its messages, so a repeated `send` is refused although the first was stored.
    this.#unread = new Set(flow.messages.filter(({ acceptedMs }) => acceptedMs < Infinity || !flow.hasResult));
  }

  check(): void {
    const { rounds, cancelledAt } = this.#flow;
    for (const [round, observations] of rounds.entries()) {
      if (round > (cancelledAt?.round ?? Infinity)) this.#flow.report('Q21', 'continues after its cancellation');
      this.#checkRound(observations, round === cancelledAt?.round ? cancelledAt.entryCount : Infinity);
    }
  }

  /** `cancelledAtEntry` is the number of the round's entries that may precede the cancellation. */
  #checkRound(observations: readonly Observation[], cancelledAtEntry: number): void {
    this.#open.clear();
    let entryCount = 0;
    let concurrentWaits: Action[] = [];
    for (const { action, outcome, atMs } of observations) {
      if (outcome === undefined) {
        this.#open.set(action, { calledMs: atMs, concurrentWaits: new Set(concurrentWaits) });
        continue;
      }
      const end = { action, outcome, atMs };
      if (outcome.code === 'Cancelled' || this.#cancelledCalls?.includes(action)) this.#checkCancelled(end);
      else if (isStep(action)) this.#checkStep(end, action);
      else if (isWait(action)) {
        if (entryCount >= cancelledAtEntry && this.#cancelledCalls === undefined)
          this.#report('Q21', end, 'its cancellation was stored before');
        this.#checkWait(end, action, observations);
        for (const call of this.#open.values()) call.concurrentWaits.clear();
      }
      entryCount++;
      this.#open.delete(action);
      concurrentWaits = isStep(action) ? [...this.#open.keys()] : [];
    }
  }

  /** Q14 and Q20: a step ends as one of its runs in this round has, and fails for good only when its attempts are used up. */
  #checkStep(end: End, step: StepAction): void {
    const runs = this.#flow.listRuns(step);
    const { code, value } = end.outcome;
    if (code === undefined) {
      if (value === undefined || !runs.some((run) => run.value === value))
        this.#report('Q14', end, 'no run of that step has returned this');
      if (step.isFatal) this.#harness.reach('a step succeeds when its dead letter is retried');
    } else {
      const mayFail = runs.some((run) => run.value === undefined && run.attempt >= (step.attempts ?? Infinity));
      if (code !== 'StepFailed' || !mayFail) this.#report('Q20', end, 'that step has not used up its attempts');
      this.#harness.reach('StepFailed is caught');
    }
  }

  #checkWait(end: End, wait: WaitAction, round: readonly Observation[]): void {
    const message = wait.type === 'receive' ? this.#checkReceive(end, wait, round) : undefined;
    const { earliestMs } = message === undefined ? this.#boundEnd(wait) : this.#boundMessage(message);
    if (wait.type === 'fanOut') {
      const results = this.#predictResults(end, wait);
      const outcome: Outcome = { value: results, ...(results.includes(undefined) && { code: 'ChildFailed' }) };
      const invariant = outcome.code === end.outcome.code ? 'Q18' : 'Q20';
      this.#flow.expectEqual(invariant, `the outcome of "${wait.name}"`, end.outcome, outcome);
      if (outcome.code !== undefined) this.#harness.reach('ChildFailed is caught');
    } else if (end.atMs + this.#harness.maxSkewMs < earliestMs) this.#report('Q16', end, 'its deadline has not come');
    this.#checkOrder(end, earliestMs, message);
  }

  /** Q17: a `receive` takes the oldest unread message of its name, if that is in time. Returns the message that it has taken. */
  #checkReceive(end: End, wait: WaitAction, round: readonly Observation[]): Message | undefined {
    const candidates = [...this.#unread].filter(({ name }) => name === wait.name);
    const deadline = this.#boundEnd(wait);
    if (end.outcome.value === undefined) {
      // A message without an id would have been refused after the deadline.
      const timely = candidates.find((each) => (each.hasId ? this.#isTimely(each, wait) : each.acceptedMs < Infinity));
      if (timely !== undefined) this.#report('Q17', end, `"${timely.value}" was accepted in time`);
      if (candidates.some(({ acceptedMs }) => acceptedMs < end.atMs))
        this.#harness.reach('a message stays unread after its deadline');
      return undefined;
    }
    const message = candidates.find(({ value }) => value === end.outcome.value);
    if (message === undefined) return void this.#report('Q17', end, 'it has no such unread message');
    if (this.#boundMessage(message).earliestMs > deadline.latestMs) this.#report('Q17', end, 'that was sent too late');
    this.#unread.delete(message);
    if (message.isInTransaction) this.#harness.reach('a message of a transaction is received');
    if (round !== this.#flow.rounds[0] && message.acceptedMs < (round[0]?.atMs ?? 0))
      this.#harness.reach('a message is received in a later round');
    if (round.find(({ action }) => action.name === wait.name)?.action !== wait)
      this.#harness.reach('a name is received again');
    return message;
  }

  /** Q16 and Q17: nothing that has certainly ended before `earliestMs`, or was stored before `taken`, is passed over. */
  #checkOrder(end: End, earliestMs: number, taken: Message | undefined): void {
    const calls = [...this.#open.keys()];
    const waits = calls.filter(isWait);
    const isStepRunning = calls.some(isStep);
    if (isStepRunning) this.#harness.reach('a wait ends while a step runs');
    for (const rival of waits) {
      if (rival === end.action || this.#open.get(rival)?.concurrentWaits.has(end.action)) continue;
      const { latestMs } = this.#boundEnd(rival);
      if (latestMs < earliestMs) this.#report('Q16', end, `"${rival.name}" has ended earlier`);
      else if (latestMs < end.atMs) this.#harness.reach('a wait wins against a later one that has ended too');
    }
    for (const message of this.#unread) {
      const wait = waits.find(({ name }) => name === message.name);
      const problem = `"${message.value}" has arrived earlier`;
      if (this.#boundMessage(message).latestMs < earliestMs && (isStepRunning || wait !== undefined))
        this.#report(wait === end.action ? 'Q17' : 'Q16', end, problem);
      // The order of two messages depends on no clock.
      const isAwaited = wait !== undefined && (wait === end.action || this.#isTimely(message, wait));
      if (taken !== undefined && message.acceptedMs < taken.firstSentMs && (isStepRunning || isAwaited))
        this.#report('Q17', end, problem);
    }
  }

  /** Q21: `Cancelled` is thrown once, at all open calls, after the children have ended, and at no step that has started. */
  #checkCancelled(end: End): void {
    const { action, outcome } = end;
    const { program } = this.#flow;
    this.#cancelledCalls ??= [...this.#open.keys()];
    if (!program.willBeCancelled) this.#report('Q21', end, 'nobody has cancelled it');
    if (outcome.code !== 'Cancelled') this.#report('Q21', end, 'that call was open when Cancelled was thrown');
    if (!this.#cancelledCalls.includes(action)) this.#report('Q21', end, 'Cancelled was thrown before');
    if (this.#flow.listRuns(action).length > 0) this.#report('Q21', end, 'that step has started');
    if (action.type === 'fanOut') {
      const results = this.#predictResults(end, action);
      // A `fanOut` that is called after the cancellation adds no children, so its results are empty.
      const hasChildren = JSON.stringify(outcome.value) !== '[]';
      if (hasChildren || this.#listChildren(action).some(({ id }) => id !== undefined))
        this.#flow.expectEqual('Q21', `the results of "${action.name}"`, outcome.value, results);
      if (hasChildren && this.#listChildren(action).some(({ id }) => id === undefined))
        this.#harness.reach('a cancelled child never starts');
    }
    if (this.#cancelledCalls.length > 1) this.#harness.reach('Cancelled is thrown at several calls');
    if (isStep(action)) this.#harness.reach('Cancelled is thrown at a step');
    if (this.#flow.id !== `${program.serial}`) this.#harness.reach('Cancelled is thrown in a child');
  }

  /** Q18 and Q21: all children have ended. Only a cancellation removes those that have not begun. */
  #predictResults(end: End, fanOut: FanOutAction): unknown[] {
    const isCancelled = end.outcome.code === 'Cancelled';
    return this.#listChildren(fanOut).map(({ program, ending, hasBegun }) => {
      if ((ending?.atMs ?? Infinity) > end.atMs && (hasBegun || !isCancelled))
        this.#report(isCancelled ? 'Q21' : 'Q18', end, `the workflow ${program.serial} has not ended`);
      return ending?.result;
    });
  }

  #isTimely(message: Message, wait: WaitAction): boolean {
    return this.#boundMessage(message).latestMs < this.#boundEnd(wait).earliestMs;
  }

  #boundMessage({ firstSentMs, acceptedMs }: Message): Bounds {
    return { earliestMs: firstSentMs - this.#harness.maxSkewMs, latestMs: acceptedMs + this.#harness.maxSkewMs };
  }

  /** Returns when an open wait ends if it gets no message. */
  #boundEnd(wait: WaitAction): Bounds {
    const { maxSkewMs } = this.#harness;
    const { calledMs } = this.#open.get(wait) as OpenCall;
    if (wait.type === 'fanOut') {
      const children = this.#listChildren(wait);
      const endedMs = Math.max(calledMs, ...children.map(({ ending }) => ending?.atMs ?? calledMs));
      const goneMs = children.length === 0 ? Infinity : Math.max(...children.map((child) => child.goneMs));
      return { earliestMs: endedMs - maxSkewMs, latestMs: goneMs + maxSkewMs };
    }
    const { deadline } = wait;
    if (deadline === undefined) return NEVER;
    if ('atMs' in deadline) return { earliestMs: deadline.atMs, latestMs: deadline.atMs };
    // The delay counts from the first call that is stored, which may be that of any later attempt.
    return { earliestMs: calledMs - maxSkewMs + deadline.afterMs, latestMs: Infinity };
  }

  #listChildren({ children }: FanOutAction): ModelFlow[] {
    return children.map(({ serial }) => this.#flows[serial] as ModelFlow);
  }

  #report(invariant: Invariant, end: End, reason: string): void {
    this.#flow.report(invariant, `${describe(end)}, but ${reason}`);
  }
}

function isStep(action: Action): action is StepAction {
  return action.type === 'step' || action.type === 'transact';
}

function isWait(action: Action): action is WaitAction {
  return !isStep(action) && action.type !== 'continue';
}
