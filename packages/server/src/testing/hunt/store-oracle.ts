/** What the services of the store's scenarios were told, and the rules that their observations must obey. */
import { HOSTS, SERVICE_COUNT } from './hosts.ts';
import { Oracle } from './oracle.ts';

/** The operations that no history checker judges. Each seed uses a random half of them. */
export const RECIPES = [
  ...['unique', 'once', 'lock', 'expiringLease', 'heldLease', 'job'],
  ...['copies', 'eventual', 'weak', 'causal', 'sibling'],
  ...['transfer', 'compact', 'changeMembers'],
];
/** Clocks may drift by 500 ppm. */
const LEASE_TOLERANCE_US = 5_000;

export class StoreOracle extends Oracle {
  /** What the operator has told each host to run, or null. */
  placements = { m1: { directory: 'first' }, m2: { directory: 'first' }, m3: { directory: 'first' }, m4: null };
  /** The latest member of each host. It may have crashed. */
  members = {};
  /** Damage that a host does to its own files: before its next start, or while it runs. */
  damageAtStart = {};
  deleteWhileRunning = {};
  /** The hosts that have lost their log. */
  lostHosts = new Set();
  isChangeWanted = false;
  /** The member that executes one put wrongly, if any. */
  divergedHost = null;
  isFormed = false;

  /** The highest revision that any response has carried. */
  revision = 0;
  acknowledged = { keys: new Set(), listItems: [], jobs: new Set(), registers: new Set(), siblings: new Set() };
  notApplied = { keys: new Set(), listItems: [] };
  /** The first revision that each service's watch has not delivered. */
  watchPositions = {};
  /** For each key on a lease without keep-alives: the time before which it must not expire. */
  earliestExpiryUs = new Map();
  /** For each key on a lease with keep-alives: its lease and the process that holds it. */
  heldLeases = new Map();

  #idByDirectory = new Map();
  #changes = new Map();
  #revisionByWrite = new Map();
  #fencedWrites = [];
  #lockHolders = new Map();
  #lastToken = 0;

  constructor(simulation, options) {
    super(simulation, options);
    const hasSmallLog = this.draw(4) > 0;
    this.config = {
      hasStoreOnDisk: this.draw(2) === 0,
      consensus: this.draw(5) === 0 ? 'paxos' : 'raft',
      leaseReads: this.draw(4) === 0,
      largeValueBytes: this.pick([0, 2_000, 70_000]),
      sizes: hasSmallLog
        ? { snapshotEntries: 10 + this.draw(40), trailingEntries: this.draw(10), segmentBytes: 8_192 << this.draw(3) }
        : {},
      recipes: RECIPES.filter(() => this.draw(2) === 0),
    };
    this.note(JSON.stringify(this.config));
  }

  get placedHosts() {
    return HOSTS.filter((name) => this.placements[name] !== null);
  }

  /** Returns a host's number in the simulation. */
  numberOf(name) {
    return SERVICE_COUNT + 1 + HOSTS.indexOf(name);
  }

  /** Returns a function that tells whether this process of a machine still runs. */
  trackProcess(machine) {
    const member = this.simulation.member(machine);
    const { epoch } = member.world;
    return () => member.alive && member.world.epoch === epoch;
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

  /** Called with each change that a response or a watch reports. `value` is null for a deletion. */
  onChange(revision, key, value) {
    const place = `${key} at revision ${revision}`;
    if (this.#changes.has(place) && this.#changes.get(place) !== value)
      this.fail('One history', `${place} was both ${this.#changes.get(place)} and ${value}`);
    this.#changes.set(place, value);
    if (value === null) this.#onDeleted(key);
    else if (key === 'fenced') this.#onFencedWrite(revision, Number(value));
    else if (/^(k\d|unique\/)/.test(key)) this.#onUniqueWrite(revision, `${key}=${value}`);
  }

  #onUniqueWrite(revision, write) {
    for (const [other, otherRevision] of this.#revisionByWrite) {
      if (other === write && otherRevision !== revision)
        this.fail('At most once', `${write} has the revisions ${otherRevision} and ${revision}`);
      if (other !== write && otherRevision === revision)
        this.fail('One history', `revision ${revision} wrote both ${other} and ${write}`);
    }
    this.#revisionByWrite.set(write, revision);
  }

  #onFencedWrite(revision, token) {
    if (this.#fencedWrites.some((write) => write.revision < revision && write.token > token))
      this.fail('Lock', `token ${token} wrote after a later one`);
    this.#fencedWrites.push({ revision, token });
  }

  #onDeleted(key) {
    const earlyUs = (this.earliestExpiryUs.get(key) ?? 0) - this.nowUs;
    if (earlyUs > LEASE_TOLERANCE_US) this.fail('Lease', `${key} expired ${earlyUs} µs early`);
    const holder = this.heldLeases.get(key);
    if (holder?.isRunning() && !holder.lease.lost.aborted)
      this.fail('Lease', `${key} expired while its holder relied on it`);
  }
}
