/**
 * The referee of one run. The simulated programs tell it what they see. It knows true time and survives their crashes.
 * It lives outside the simulator, and the programs reach it through `current-oracle.ts`.
 */
import { randomAt, scaleRandom } from '@polder/core/internal';
import { GuaranteeChecker } from '@polder/core/protocols/internal';
import { applyFault, describeFault, Violation } from '@polder/core/simulation/internal';
import { scenario, seconds } from '@polder/testing';

const PROGRAMMING_ERROR = /AssertionError|TypeError|RangeError|ReferenceError|internal error/;
/** `Unauthenticated` is not among them, because a token can expire before a lagging member knows it. */
const REFUSAL = /^(PermissionDenied|Misused|InvalidArgument)$/;
const RANDOM_STREAM = 77;

export class Oracle {
  /** Why the final audit has not passed yet, or null once it has. */
  auditProblem = 'the audit has not run';
  /** Called with each line of each member's log. */
  onLog = (_name, _entry) => {};
  /** Every renewal of a lease, with the member that made it. */
  renewals = [];
  /** What each machine's `SessionHolder` has saved. */
  sessionJournals = {};
  /** The kinds of the operations that the workload has begun, and of those that have succeeded. */
  operations = { begun: [], succeeded: [] };
  #rejectedWrites = new Set();
  #seenWrites = new Set();
  #guarantees = new Map();
  #problem = null;
  #drawCount = 0;
  /** Faults and functions that are due at a time of the fault phase. */
  #plan = [];

  constructor(simulation, { faultPhaseUs, bug }) {
    this.simulation = simulation;
    this.faultPhaseUs = faultPhaseUs;
    /** The name of the injected bug, if any. */
    this.bug = bug;
  }

  get nowUs() {
    return this.simulation.nowUs;
  }

  get isHealed() {
    return this.nowUs >= this.faultPhaseUs;
  }

  draw(bound) {
    return scaleRandom(randomAt(this.simulation.seed, RANDOM_STREAM, 0, this.#drawCount++), bound);
  }

  pick(items) {
    return items[this.draw(items.length)];
  }

  /** Returns a delay whose order of magnitude is random too. */
  drawDelayUs(maxUs, halvings) {
    return 1 + this.draw(maxUs >> this.draw(halvings));
  }

  fail(rule, sentence) {
    this.#problem ??= { rule, sentence };
  }

  /** Returns the checker that the members of a cluster share. */
  guaranteesOf(cluster) {
    if (!this.#guarantees.has(cluster))
      this.#guarantees.set(cluster, new GuaranteeChecker(this.config.consensus, this.fail.bind(this)));
    return this.#guarantees.get(cluster);
  }

  /** Called with each error that a client with valid requests gets. */
  onError(operation, error) {
    if (error.code === undefined || error.name === 'AssertionError')
      this.fail('Errors have codes', `${operation}: ${error.stack}`);
    if (REFUSAL.test(error.code)) this.fail('Valid requests are accepted', `${operation}: ${error.message}`);
  }

  /** Awaits the only call that writes this value to this key. If it is `notApplied`, nobody may ever see the value. */
  async trackWrite(key, value, call) {
    try {
      return await call;
    } catch (error) {
      if (error.outcome === 'notApplied') this.#addWrite(this.#rejectedWrites, `${key}=${value}`);
      throw error;
    }
  }

  /** Judges a hand-over at once, because few leases of a run last until their new deadline. Clocks may drift by a tenth. */
  onLeaseHandedOver({ id, ttlSeconds }, term, remainingUs) {
    const renewal = this.renewals.findLast(({ lease, status }) => lease === id && status.term <= term);
    const idleUs = ttlSeconds * 1_000_000 - remainingUs;
    if (remainingUs > 0 && 0.9 * idleUs > this.nowUs - renewal?.atUs + 1_000)
      this.fail('Lease hand-over', `lease ${id} has lost ${idleUs} µs, but was renewed at ${renewal.atUs}`);
  }

  /** Called with each value that a read, a watch or the audit finds. */
  onSeen(key, value) {
    this.#addWrite(this.#seenWrites, `${key}=${value}`);
  }

  #addWrite(writes, write) {
    writes.add(write);
    if (this.#rejectedWrites.has(write) && this.#seenWrites.has(write))
      this.fail('Outcomes are true', `${write} failed as not applied, but has appeared`);
  }

  /** Prints a line if `POLDER_PRINT` is set. */
  note(text) {
    if (process.env.POLDER_PRINT) console.log(`${(this.nowUs / 1_000).toFixed(1)} ms, ${text}`);
  }

  log(name, line) {
    const { time: _time, member: _member, msg, ...entry } = JSON.parse(line);
    this.note(`${name}: ${msg} ${JSON.stringify(entry)}`);
    if (PROGRAMMING_ERROR.test(line)) this.fail('No bug logged', `${name}: ${line}`);
    this.onLog(name, { ...entry, msg });
  }

  /** Plans a fault or a function. Faults of this plan depend on the run, so a trace does not list them. */
  after(delayUs, action) {
    this.#plan.push({ atUs: this.nowUs + delayUs, action });
  }

  /** Called after every event. Throws the first violation. */
  check() {
    if (this.#problem !== null) throw new Violation(this.#problem.rule, this.#problem.sentence, this.nowUs);
    if (this.isHealed || !this.#plan.some(({ atUs }) => atUs <= this.nowUs)) return;
    const due = this.#plan.filter(({ atUs }) => atUs <= this.nowUs).toSorted((a, b) => a.atUs - b.atUs);
    this.#plan = this.#plan.filter((step) => !due.includes(step));
    for (const { action } of due) {
      if (typeof action === 'function') action();
      else this.#inject(action);
    }
  }

  #inject(fault) {
    this.note(describeFault(fault));
    applyFault(this.simulation, fault);
  }
}

/** Each round of random faults may heal links and resume processes, so a lasting fault needs a run without any. */
export const WITHOUT_ROUNDS = { timeScaleUs: seconds(3_600) };

/** The oracle of the current run. Runs never overlap. */
let oracle = null;
let createOracle = null;

export function findOracle() {
  const simulation = globalThis[Symbol.for('polder.simulation')];
  if (simulation !== undefined && oracle?.simulation !== simulation) oracle = createOracle(simulation);
  return oracle;
}
globalThis.findSearchOracle = findOracle;

/** Returns a scenario whose runs each get an oracle from `create`. */
export function withOracle(replicas, create, options) {
  const prepareRun = () => {
    createOracle = create;
    return replicas;
  };
  return scenario({ replicas: prepareRun, timeoutUs: seconds(20), timeScaleUs: seconds(0.7), ...options }).always({
    name: 'Oracle',
    holds: () => findOracle().check() ?? true,
  });
}
