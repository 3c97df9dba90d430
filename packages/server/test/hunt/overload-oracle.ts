/** Narrows the links, lets clients offer more than they carry, and judges the cluster meanwhile and afterwards. */
import { NORMAL_NETWORK } from '@polder/core/simulation/internal';
import { Oracle } from './oracle.ts';

const SECOND_US = 1_000_000;
const POLL_US = 100_000;
const RECOVERY_US = 10 * SECOND_US;
const LINKS = [
  { bytesPerSecond: 100_000, valueBytes: 8_000 },
  { bytesPerSecond: 1_250_000, valueBytes: 50_000 },
];

export class OverloadOracle extends Oracle {
  members = {};
  /** One of `start`, `overload`, `drain`, `rest`, `probe` and `done`, in this order. */
  phase = 'start';
  openCalls = 0;
  /** The members that have served promptly after the overload. */
  recovered = new Set();
  #startUs = 0;
  #startStatus = null;
  #writers = [];
  #narrowMember;
  #expiredAfterUs = null;
  #counts = { applied: 0, appliedInTime: 0, notApplied: 0, unknown: 0 };

  /** `overrides` replace parts of the configuration that the seed draws. */
  constructor(simulation, { faultPhaseUs, memberCount, overrides }) {
    super(simulation, { faultPhaseUs });
    this.ids = Array.from({ length: memberCount }, (_, index) => index + 1);
    this.config = {
      seconds: 60,
      consensus: this.pick(['raft', 'paxos']),
      ...this.pick(LINKS),
      factor: this.pick([2, 5, 10]),
      clients: this.pick(['all', 'all', 'all', 'leader', 'follower', 'followers', 'wide']),
      burstMs: this.pick([20, 20, 100, 500]),
      keys: 20,
      target: 'store',
      level: this.pick(['strong', 'causal', 'eventual', 'weak']),
      ...overrides,
    };
    // Simulated HTTP/2 is too slow for more. Both clients back off by the same rule.
    this.config.usesGrpc = this.config.factor * this.config.bytesPerSecond <= 200_000;
    this.note(JSON.stringify(this.config));
    this.onLog = (member, { code, msg }) => code === 'LinkBroken' && this.failAt(member, 'No needless tunnel', msg);
    this.#poll();
  }

  fail(rule, sentence) {
    super.fail(rule, `${sentence}, with ${JSON.stringify(this.config)}`);
  }

  /** If only one member has narrow links, nothing is promised to its clients. PBFT promises only to recover. */
  failAt(member, rule, sentence) {
    if (member !== this.#narrowMember && this.config.consensus !== 'pbft') this.fail(rule, `m${member}: ${sentence}`);
  }

  /** How many writes per second the links carry. */
  get #capacity() {
    return this.config.bytesPerSecond / this.config.valueBytes;
  }

  /** Below `strong`, the registers accept every write. Each key may then come from both peers, by a pull and an audit. */
  get #backlogUs() {
    if (this.config.target === 'store' || this.config.level === 'strong') return 0;
    return Math.ceil((4 * this.config.keys * this.#writers.length) / this.#capacity) * SECOND_US;
  }

  countDueWrites(member) {
    if (this.phase !== 'overload' || !this.#writers.includes(member)) return 0;
    return (((this.nowUs - this.#startUs) / SECOND_US) * this.config.factor * this.#capacity) / this.#writers.length;
  }

  onWriteApplied() {
    this.#counts.applied++;
    if (this.phase === 'overload') this.#counts.appliedInTime++;
  }

  onWriteFailed(error) {
    this.onError('put', error);
    this.#counts[error.outcome === 'notApplied' ? 'notApplied' : 'unknown']++;
  }

  onLeasesExpired() {
    this.#expiredAfterUs ??= this.nowUs - this.#startUs;
  }

  #poll() {
    if (this.phase === 'start' && this.ids.every((member) => member in this.members)) this.#begin();
    if (this.phase === 'drain' && this.openCalls === 0) return this.#rest();
    this.after(POLL_US, () => this.#poll());
  }

  #begin() {
    const { clients, bytesPerSecond, seconds } = this.config;
    const leader = this.ids.find((member) => this.members[member].status().role === 'leader');
    const followers = this.ids.filter((member) => member !== leader);
    const [first, second] = followers;
    this.#writers = { all: this.ids, leader: [leader], follower: [first], followers, wide: [leader, first] }[clients];
    if (clients === 'wide') this.#narrowMember = second;
    this.after(0, {
      type: 'weather',
      weather: { ...NORMAL_NETWORK, bytesPerSecond, narrowMember: this.#narrowMember },
    });
    this.phase = 'overload';
    this.#startUs = this.nowUs;
    this.#startStatus = this.members[leader].status();
    this.after(seconds * SECOND_US, () => (this.phase = 'drain'));
  }

  #rest() {
    this.phase = 'rest';
    this.note(JSON.stringify({ ...this.#counts, expiredAfterUs: this.#expiredAfterUs }));
    const { target, consensus } = this.config;
    if (consensus !== 'pbft') this.#judgeLeadership();
    if (consensus !== 'pbft' && target === 'store') this.#judgeWrites();
    // A member notices the probe at its next burst, and may then take a fifth of a second.
    const burstUs = this.config.burstMs * 1_000;
    const restUs = RECOVERY_US + this.#backlogUs;
    this.after(restUs - burstUs, () => (this.phase = 'probe'));
    this.after(restUs + 200_000, () => {
      const slow = this.ids.find((member) => !this.recovered.has(member) && member !== this.#narrowMember);
      if (slow !== undefined)
        this.fail('Recovery', `m${slow} is still slow ${restUs / SECOND_US} s after the last try`);
      this.phase = 'done';
    });
  }

  #judgeLeadership() {
    if (this.ids.some((member) => this.members[member].status().term !== this.#startStatus.term))
      this.fail('No election', 'there is a new term');
  }

  #judgeWrites() {
    const { applied, appliedInTime, notApplied, unknown } = this.#counts;
    const statuses = this.ids.map((member) => this.members[member].status());
    const entries = Math.max(...statuses.map(({ lastIndex }) => lastIndex)) - this.#startStatus.lastIndex;
    const possible = this.#capacity * this.config.seconds;
    if (appliedInTime < 0.8 * possible) this.fail('Goodput', `only ${appliedInTime} of ${possible} writes succeeded`);
    if (unknown > notApplied / 100) this.fail('Early rejection', `${unknown} tries had an unknown outcome`);
    if (entries > 1.1 * applied) this.fail('No copies', `the log has ${entries} entries for ${applied} writes`);
    if (this.#expiredAfterUs === null) this.fail('Leases expire', 'a dead holder kept its lease');
  }
}
