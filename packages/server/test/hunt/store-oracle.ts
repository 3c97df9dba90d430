/** What the services of the store's scenarios were told, and the rules that their observations must obey. */
import { HOSTS, SERVICE_COUNT } from './hosts.ts';
import { Oracle } from './oracle.ts';
import { drawBasicConfig } from './store-config.ts';

/** Clocks may drift by 500 ppm. */
const LEASE_TOLERANCE_US = 5_000;

export class StoreOracle extends Oracle {
  /** What the operator has told each host to run, or null. */
  placements = {};
  /** The latest member of each host, and its `Host`. It may have crashed. */
  members = {};
  hosts = {};
  /** Damage that a host does to its own files: before its next start, or while it runs. */
  damageAtStart = {};
  deleteWhileRunning = {};
  damagedStores = new Set();
  /** The hosts that have lost their log. */
  lostHosts = new Set();
  isChangeWanted = false;
  /** The healthy member that writes eventual registers while the operator removes it, if any. */
  drainedHost = null;
  /** The member that executes one put wrongly, if any. */
  divergedHost = null;
  isFormed = false;
  formedAtUs = null;
  isRestoring = false;
  /** Whether no member of the old cluster runs any more. */
  isRestored = false;

  /** The highest revision that any response or event has carried. */
  revision = 0;
  acknowledged = {
    keys: new Set(),
    listItems: [],
    jobs: new Set(),
    keyedJobs: new Map(),
    registers: new Set(),
    siblings: new Set(),
  };
  /** The newest change of each key that anybody has seen. */
  newest = new Map();
  /** The key on each lease that the local clients share. */
  leasedKeys = new Map();
  isLongLeaseGranted = false;
  /** The first revision that the watch of each service and host has not delivered. */
  watchPositions = {};
  /** For each key on a lease with keep-alives: its lease and the process that holds it. */
  heldLeases = new Map();
  /** The calls of the members' local clients. */
  pendingCalls = new Set();
  servedCalls = [];
  /** The lease that the local clients renew, and the next operation of their session. */
  sharedLease = null;
  sessionStep = null;
  /** The users of web sessions that have no request under way. */
  idleUsers = [];

  #keyCount = 0;
  #processes = {};
  #promisedUntilUs = new Map();
  #endedAtUs = new Map();
  #writeByRevision = new Map();
  #idByDirectory = new Map();
  #changes = new Map();
  #revisionByWrite = new Map();
  #fencedWrites = [];
  #lockHolders = new Map();
  #lastToken = 0;

  constructor(simulation, options) {
    super(simulation, options);
    this.config = drawBasicConfig(this);
    options.configure?.(this);
    for (const [index, name] of HOSTS.entries())
      this.placements[name] = index < this.config.founderCount ? { directory: 'first', role: 'voter' } : null;
    this.note(JSON.stringify(this.config));
  }

  get placedHosts() {
    return HOSTS.filter((name) => this.placements[name] !== null);
  }

  /** Returns a host's number in the simulation. */
  numberOf(name) {
    return SERVICE_COUNT + 1 + HOSTS.indexOf(name);
  }

  /** Called once by each process. Returns a function that tells whether it still runs. */
  trackProcess(machine) {
    const member = this.simulation.member(machine);
    const { epoch } = member.world;
    // A restart after SIGTERM keeps the epoch.
    const isRunning = () => member.alive && member.world.epoch === epoch && this.#processes[machine] === isRunning;
    this.#processes[machine] = isRunning;
    return isRunning;
  }

  newKey(prefix) {
    return `${prefix}/n${++this.#keyCount}`;
  }

  onMemberId(id, directory) {
    const first = this.#idByDirectory.get(id) ?? directory;
    this.#idByDirectory.set(id, first);
    if (first !== directory)
      this.fail('One directory per id', `member ${id} has the directories ${first} and ${directory}`);
  }

  /** `floor` is the lowest revision that a linearizable response may carry. */
  onRevision(floor, revision, operation) {
    if (revision < floor)
      this.fail('Revisions grow', `${operation} returned revision ${revision} instead of at least ${floor}`);
    this.revision = Math.max(this.revision, revision);
  }

  onLocked(lock, isRunning) {
    if (lock.signal.aborted) return;
    for (const [other, isOtherRunning] of this.#lockHolders)
      if (isOtherRunning() && !other.signal.aborted)
        this.fail('Lock', `tokens ${other.token} and ${lock.token} hold it together`);
    if (lock.token <= this.#lastToken) this.fail('Lock', `token ${lock.token} follows ${this.#lastToken}`);
    this.#lastToken = lock.token;
    this.#lockHolders.set(lock, isRunning);
  }

  onUnlocked(lock) {
    this.#lockHolders.delete(lock);
  }

  /** Called with each change that a response or a watch reports. `content` is null for a deletion. */
  onChange(revision, key, content) {
    const value = content === null ? null : Buffer.from(content).toString().trim();
    const place = `${key} at revision ${revision}`;
    if (this.#changes.has(place) && this.#changes.get(place) !== value)
      this.fail('One history', `${place} was both ${this.#changes.get(place)} and ${value}`);
    this.#changes.set(place, value);
    this.revision = Math.max(this.revision, revision);
    if (!(this.newest.get(key)?.revision > revision)) this.newest.set(key, { revision, value });
    this.onSeen(key, value);
    if (value === null) this.onLeaseEnded(key);
    else if (key === 'fenced') this.#onFencedWrite(revision, Number(value));
    else if (/^(k\d|unique\/|leased\/)/.test(key)) this.#onUniqueWrite(revision, `${key}=${value}`);
  }

  #onUniqueWrite(revision, write) {
    const otherRevision = this.#revisionByWrite.get(write) ?? revision;
    if (otherRevision !== revision)
      this.fail('At most once', `${write} has the revisions ${otherRevision} and ${revision}`);
    const other = this.#writeByRevision.get(revision) ?? write;
    if (other !== write) this.fail('One history', `revision ${revision} wrote both ${other} and ${write}`);
    this.#writeByRevision.set(revision, write);
    this.#revisionByWrite.set(write, revision);
  }

  #onFencedWrite(revision, token) {
    if (this.#fencedWrites.some((write) => write.revision < revision && write.token > token))
      this.fail('Lock', `token ${token} wrote after a later one`);
    this.#onUniqueWrite(revision, `fenced=${token}`);
    this.#fencedWrites.push({ revision, token });
  }

  /** Called when a grant or a renewal promises that a key's lease lasts until this time. */
  onLeasePromised(key, untilUs) {
    this.#promisedUntilUs.set(key, Math.max(untilUs, this.#promisedUntilUs.get(key) ?? 0));
    this.#checkExpiry(key);
  }

  #checkExpiry(key) {
    const earlyUs = this.#promisedUntilUs.get(key) - this.#endedAtUs.get(key);
    if (earlyUs > LEASE_TOLERANCE_US) this.fail('Lease', `${key} expired ${earlyUs} µs early`);
  }

  onLeaseEnded(key) {
    if (!this.#endedAtUs.has(key)) this.#endedAtUs.set(key, this.nowUs);
    this.#checkExpiry(key);
    const holder = this.heldLeases.get(key);
    if (holder?.isRunning() && !holder.lease.lost.aborted)
      this.fail('Lease', `${key} expired while its holder relied on it`);
  }
}
