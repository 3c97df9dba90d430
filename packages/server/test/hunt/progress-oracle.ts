/** Judges the recipes of `recipes-program.ts` while a condition lasts: each must keep its promise in a stated time. */
import { SERVICE_COUNT } from './hosts.ts';
import { CONDITIONS } from './lasting-conditions.ts';
import { StoreOracle } from './store-oracle.ts';

const SECOND_US = 1_000_000;
const POLL_US = 100_000;
/** How many seconds each wait may last. The table in README.md says what is awaited. */
const LIMITS = { Connection: 10, Lock: 30, Election: 25, Discovery: 25, 'Rate limit': 30, Queue: 40, Schedule: 35 };
/** Longer than any limit that a service's death starts, so that its return hides no stall. */
const DOWNTIME_US = 41 * SECOND_US;

export class ProgressOracle extends StoreOracle {
  /** The long window outlasts the run. */
  rateLimits = { short: { limit: 3, per: 10_000 }, long: { limit: 5, per: 3_600_000 } };
  schedules = { interval: { every: '5s' }, cron: { cron: '*/5 * * * * *' } };

  /** The latest process of each service, with what it has seen. */
  #services = new Map();
  #leader = null;
  #permitTimesUs = { short: [], long: [] };
  #runCounts = { interval: 0, cron: 0 };
  /** The process that last began each job and each scheduled run. */
  #runners = new Map();
  #addedJobs = new Map();
  #waitingSinceUs = new Map();

  constructor(simulation, options) {
    super(simulation, options);
    this.condition = CONDITIONS[simulation.seed % CONDITIONS.length](this);
    this.note(this.condition);
    const member = 1 + this.draw(SERVICE_COUNT);
    const crashUs = 30 * SECOND_US + this.draw(10 * SECOND_US);
    this.after(crashUs, { type: 'crash', member, power: this.draw(2) === 0 });
    this.after(crashUs + DOWNTIME_US, { type: 'restart', member });
    this.#poll();
  }

  fail(rule, sentence) {
    super.fail(rule, `${sentence}, with ${this.condition}`);
  }

  /** Returns the record in which a new process notes what it sees. */
  onStarted(machine) {
    const isRunning = this.trackProcess(machine);
    const service = { machine, id: `${machine}@${this.nowUs}`, isRunning, lockCount: 0, addCount: 0, instances: [] };
    this.#services.set(machine, service);
    return service;
  }

  onElected(service) {
    if (this.#leader?.isRunning()) this.fail('Election', `${service.id} replaced the live leader ${this.#leader.id}`);
    this.#leader = service;
  }

  onInstances(service, ids) {
    for (const { id } of this.#listRunning())
      if (service.instances.includes(id) && !ids.includes(id))
        this.fail('Discovery', `${service.id} dropped the live instance ${id}`);
    service.instances = ids;
  }

  onPermit(name) {
    const { limit, per } = this.rateLimits[name];
    const timesUs = this.#permitTimesUs[name];
    if (timesUs.length >= limit && this.nowUs - timesUs.at(-limit) < 1_000 * per)
      this.fail('Rate limit', `${limit + 1} permits were used within ${per} ms`);
    timesUs.push(this.nowUs);
  }

  onJobAdded(service, job, isDelayed) {
    this.#addedJobs.set(job, { machine: service.machine, isDelayed });
    service.addCount++;
  }

  onJob(service, job) {
    this.#checkFirstRun('Queue', `job ${job}`, service);
  }

  onScheduledRun(service, name, dueMs) {
    this.#checkFirstRun('Schedule', `the ${name} run that was due at ${dueMs}`, service);
    this.#runCounts[name]++;
  }

  /** Only the death of its process is a reason to repeat work. */
  #checkFirstRun(rule, work, service) {
    if (this.#runners.get(work)?.isRunning()) this.fail(rule, `${work} ran twice`);
    this.#runners.set(work, service);
  }

  #listRunning() {
    return [...this.#services.values()].filter(({ isRunning }) => isRunning());
  }

  /** Yields the rule and the description of all that is awaited now. A wait lasts while its description stays the same. */
  *#listWaits() {
    const running = this.#listRunning();
    for (const { id, isConnected } of running) if (!isConnected) yield ['Connection', `${id} has not connected`];
    const connected = running.filter(({ isConnected }) => isConnected);
    if (connected.length === 0) return;
    const leader = this.#leader?.isRunning() ? this.#leader.id : null;
    if (leader === null) yield ['Election', 'nobody leads'];
    for (const { id, lockCount, addCount, seenLeader, instances } of connected) {
      yield ['Lock', `${id} has not finished turn ${lockCount + 1}`];
      yield ['Queue', `${id} has not added job ${addCount + 1}`];
      if (leader !== null && seenLeader !== leader) yield ['Election', `${id} does not see the leader ${leader}`];
      for (const other of connected)
        if (!instances.includes(other.id)) yield ['Discovery', `${id} does not list ${other.id}`];
      for (const listed of instances)
        if (!running.some((other) => other.id === listed)) yield ['Discovery', `${id} lists the dead ${listed}`];
    }
    for (const [name, { length }] of Object.entries(this.#permitTimesUs))
      if (name === 'short' || length === 0)
        yield ['Rate limit', `permit ${length + 1} of the ${name} window is missing`];
    for (const [name, count] of Object.entries(this.#runCounts))
      yield ['Schedule', `${name} run ${count + 1} has not begun`];
    for (const [job, { machine, isDelayed }] of this.#addedJobs) {
      // A due time follows the clock of the job's producer, which no other process need share.
      const isDue = !isDelayed || connected.some((service) => service.machine === machine);
      if (isDue && !this.#runners.has(`job ${job}`)) yield ['Queue', `job ${job} has not run`];
    }
  }

  #poll() {
    const waitingSinceUs = new Map();
    for (const [rule, wait] of this.#listWaits()) {
      const sinceUs = this.#waitingSinceUs.get(wait) ?? this.nowUs;
      if (this.nowUs - sinceUs > LIMITS[rule] * SECOND_US) this.fail(rule, `after ${LIMITS[rule]} s, ${wait}`);
      waitingSinceUs.set(wait, sinceUs);
    }
    this.#waitingSinceUs = waitingSinceUs;
    this.after(POLL_US, () => this.#poll());
  }
}
