/** Makes members slow, and judges the clients' latency and the leadership while that lasts. */
import { LOCAL_LATENCY, NORMAL_NETWORK } from '@polder/core/simulation/internal';
import { Oracle } from './oracle.ts';

const SECOND_US = 1_000_000;
const IDS = [1, 2, 3];
/** The mean duration of a simulated sync. */
const SYNC_MS = 0.21;

const setNetwork = (oracle, conditions) =>
  oracle.after(0, { type: 'weather', weather: { ...NORMAL_NETWORK, ...conditions } });

const slowDisks = (ms) => (oracle) => {
  for (const member of oracle.findVictims())
    oracle.after(0, { type: 'diskSlow', member, times: Math.round(ms / SYNC_MS) });
};

const pauses = (pauseMs, periodMs) => (oracle) => {
  const repeat = (member) => {
    if (oracle.findVictims().includes(member)) oracle.pause(member, pauseMs * 1_000);
    oracle.after(periodMs * 1_000, () => repeat(member));
  };
  const spreadUs = oracle.pick([1, periodMs * 1_000]);
  for (const member of IDS) oracle.after(oracle.draw(spreadUs), () => repeat(member));
};

function distance(oracle) {
  const victims = oracle.findVictims();
  const far = { type: 'uniform', minUs: 145_000, maxUs: 155_000 };
  const machines = [...IDS, IDS.length + 1];
  const affected = oracle.pick([IDS, machines]);
  const isFar = (ends) => ends.some((id) => victims.includes(id)) && ends.every((id) => affected.includes(id));
  const between = machines.map((from) => machines.map((to) => (isFar([from, to]) ? far : LOCAL_LATENCY)));
  setNetwork(oracle, { latency: { type: 'links', placeOf: machines.map((id) => id - 1), between } });
}

function narrowLinks(oracle) {
  const [first, second] = oracle.findVictims();
  setNetwork(oracle, { bytesPerSecond: 100_000, narrowMember: second === undefined ? first : undefined });
}

/** Simulated code takes no time, so short pauses stand for a quota of 5 % of a core. */
const CAUSES = {
  sync300: slowDisks(300),
  sync900: slowDisks(900),
  distance,
  narrowLinks,
  pauses: pauses(300, 400),
  quota: pauses(95, 100),
};

const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1];

export class SlowMemberOracle extends Oracle {
  ids = IDS;
  members = {};
  /** Calls that begin in the phases `slow` and `stopped` are compared. The last phase is `done`. */
  phase = 'start';
  #victims = [];
  #readyCount = 0;
  #samples = [];
  #handoverTimesUs = [];
  #hasLeaseExpired = false;

  /** `victims` is `leader`, `follower`, `all`, `once` for a single pause, or `anyLeader` if the slowness follows. */
  constructor(simulation, { faultPhaseUs, victims, overrides }) {
    super(simulation, { faultPhaseUs });
    const cause = overrides.cause ?? this.pick(Object.keys(CAUSES));
    this.config = {
      consensus: this.pick(['raft', 'paxos']),
      victims: this.pick(victims),
      cause,
      calls: this.pick([['put'], ['put', 'get'], ['put', 'register'], ['put', 'watch']]),
      intervalMs: 400,
      valueBytes: cause === 'narrowLinks' ? 13_000 : 100,
      ...overrides,
    };
    this.note(JSON.stringify(this.config));
    this.onLog = (_, { code }) => code === 'SlowLeader' && this.#onHandover();
  }

  fail(rule, sentence) {
    super.fail(rule, `${sentence}, with ${JSON.stringify(this.config)}`);
  }

  findVictims() {
    return this.config.victims === 'anyLeader' ? [this.#findLeader()] : this.#victims;
  }

  pause(member, durationUs) {
    this.after(0, { type: 'pause', member });
    this.after(durationUs, { type: 'resume', member });
  }

  beginCall(name) {
    this.#samples.push({ name, phase: this.phase, startUs: this.nowUs, us: Infinity });
    return this.#samples.at(-1);
  }

  onClientReady() {
    if (++this.#readyCount === IDS.length) this.after(this.draw(6 * SECOND_US), () => this.#begin());
  }

  onClientMoved(id, reason) {
    this.note(`client ${id} moves: ${reason}`);
    // Narrow links are not equally full, so the leader really is quicker.
    if (this.config.victims === 'all' && this.config.cause !== 'narrowLinks')
      this.fail('Clients stay', `client ${id} moved: ${reason}`);
  }

  onLockLost({ message }) {
    if (this.config.victims !== 'all') this.fail('Locks survive', message);
  }

  onLeaseExpired() {
    if (!this.#hasLeaseExpired) this.note('the lease of a dead holder has expired');
    this.#hasLeaseExpired = true;
  }

  #findLeader() {
    return IDS.find((id) => this.members[id].status().role === 'leader');
  }

  #onHandover() {
    const allowed = { leader: 1, anyLeader: Infinity }[this.config.victims] ?? 0;
    if (this.#handoverTimesUs.push(this.nowUs) > allowed) this.fail('No needless transfer', 'a leader handed over');
  }

  #begin() {
    const { victims, cause } = this.config;
    const leader = this.#findLeader();
    const at = (seconds, action) => this.after(seconds * SECOND_US, action);
    this.#victims = { leader: [leader], follower: [1 + (leader % IDS.length)], all: IDS }[victims] ?? [];
    this.note(`slow: ${this.#victims}, leader: ${leader}`);
    if (victims === 'once') this.pause(this.pick([leader, ...IDS]), this.drawDelayUs(4 * SECOND_US, 4));
    else CAUSES[cause](this);
    if (victims === 'anyLeader') return at(100, () => this.#judgeBackoff());
    if (this.#victims.length !== 1) return at(22, () => (this.phase = 'done'));
    at(15, () => (this.phase = 'slow'));
    at(19, () => (this.phase = 'stopping'));
    at(20, () => this.after(0, { type: 'crash', member: this.#victims.pop(), power: false }));
    at(23, () => (this.phase = 'stopped'));
    at(26, () => this.#judgeLatency());
  }

  /** A client may have changed between the leader and a follower, so the slowest one with the same call is the baseline. */
  #judgeLatency() {
    this.phase = 'done';
    const names = [...new Set(this.#samples.map(({ name }) => name))];
    const getMedian = (name, phase) =>
      median(this.#samples.filter((each) => each.name === name && each.phase === phase).map(({ us }) => us));
    for (const name of names) {
      const alike = names.filter((other) => other.split(' ')[0] === name.split(' ')[0]);
      const baselineUs = Math.max(...alike.map((other) => getMedian(other, 'stopped')));
      const sentence = `${name} takes ${getMedian(name, 'slow')} µs, and ${baselineUs} with the member stopped`;
      this.note(sentence);
      if (!(getMedian(name, 'slow') <= 2 * baselineUs && baselineUs < Infinity)) this.fail('Latency', sentence);
    }
  }

  #judgeBackoff() {
    this.phase = 'done';
    const times = this.#handoverTimesUs;
    const waits = times.slice(1).map((atUs, index) => (atUs - times[index]) / SECOND_US);
    if (waits.length < 2 || waits.some((seconds, index) => seconds < 8 * 2 ** index))
      this.fail('Transfers back off', `the waits were ${waits.join(', ')} s`);
    if (!this.#hasLeaseExpired) this.fail('Leases expire', 'a dead holder kept its lease');
  }
}
