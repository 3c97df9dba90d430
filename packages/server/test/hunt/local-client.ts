/**
 * A client in each member's own process. Unlike a service it never moves to another member, so it asks deposed leaders,
 * lagging followers and members that start or stop. Its calls also cost far less to simulate.
 */
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { oracle } from './current-oracle.ts';
import { probed } from './guarantee-probes.ts';
import { REGULAR_CALLS } from './outages.ts';
import { SessionHolder } from './session-holder.ts';

const LEASE_TTL_SECONDS = 3;
const LEASE_USE_US = 5_000_000;
const MAX_GAP_MS = 600;
const POLL_MS = 100;
const UNKNOWN_LEASE = 1n;
/** This lease outlasts every pause. */
const LONG_LEASE = 2n;
const WEIGHTS = { put: 3, read: 5, readLocally: 3, keepAlive: 5, holdLease: 1, renewLongLease: 1, putInSession: 3 };
const CALLS = Object.entries(WEIGHTS).flatMap(([call, weight]) => Array(weight).fill(call));

export class LocalClient {
  #name;
  #member;
  #host = probed.host;
  #isRunning;
  #roundCount = 0;
  /** The revision for which the watch's consumer is waiting, or null. */
  #awaitedRevision = null;
  /** What was committed before this member started. */
  #startRevision;

  constructor(name, member, { startRevision, isRunning }) {
    this.#name = name;
    this.#member = member;
    this.#startRevision = startRevision;
    this.#isRunning = isRunning;
  }

  get #isCurrent() {
    return oracle.members[this.#name] === this.#member;
  }

  async run() {
    void this.#keepWatching();
    void this.#askWhileDeposed();
    void this.#keepSession();
    void this.#writeUntilRemoved();
    void this.#checkWatchKeepsUp();
    // A renewal that arrives between the expiry and the revocation must not succeed.
    probed.onExpiry = (lease) => this.#renew(lease, {}).catch((error) => oracle.onError('a late renewal', error));
    for (; this.#isCurrent && !oracle.isHealed; await sleep(oracle.draw(MAX_GAP_MS))) {
      void this.#call(REGULAR_CALLS[this.#roundCount++ % REGULAR_CALLS.length], {});
      for (let count = oracle.draw(3); count > 0; count--)
        void this.#call(oracle.pick(CALLS), oracle.draw(3) > 0 ? {} : drawTightLimit());
    }
  }

  /** Closes the member while calls are at various stages. */
  async closeMember(options) {
    for (const kind of ['put', 'keepAlive', 'put', 'read', 'put']) {
      void this.#call(kind, {});
      await (oracle.draw(3) === 0 ? sleep(1) : nextTurn());
    }
    await this.#member.close(options);
  }

  /** The next write would hide a lost wake-up, so a waiting watch must not stay behind its member. */
  async #checkWatchKeepsUp() {
    for (let overdue = null; this.#isCurrent; await sleep(POLL_MS)) {
      const isReadable = !this.#host.status().isRepairing && !this.#host.requests.isRejecting;
      const missing =
        isReadable && this.#awaitedRevision <= this.#host.machine.revision() ? this.#awaitedRevision : null;
      if (missing !== null && missing === overdue)
        oracle.fail('Watches keep up', `${this.#name} has revision ${missing}, but its watch does not deliver it`);
      overdue = missing;
    }
  }

  /** A leader that does not know of its successor yet is rare, and most likely to give a stale answer. */
  async #askWhileDeposed() {
    await this.#member.propose({ type: 'leaseGrant', id: LONG_LEASE, ttlSeconds: 600 }, {}).then(
      () => (oracle.isLongLeaseGranted = true),
      () => {},
    );
    for (; this.#isCurrent; await sleep(POLL_MS)) {
      const { role, term } = this.#host.status();
      if (role !== 'leader' || term >= probed.guarantees.position.leaderTerm) continue;
      polder.reached('a deposed leader is asked');
      for (const kind of ['read', 'renewLongLease']) void this.#call(kind, {});
    }
  }

  async #call(kind, limit) {
    const call = { host: this.#name, kind, startedUs: oracle.nowUs, isRunning: this.#isRunning };
    oracle.pendingCalls.add(call);
    try {
      await this[kind](limit);
      oracle.servedCalls.push(call);
      polder.reached('local calls');
    } catch (error) {
      oracle.onError(`${kind} at ${this.#name}`, error);
    }
    oracle.pendingCalls.delete(call);
  }

  async put(limit) {
    const key = oracle.newKey('unique');
    const floor = oracle.revision + 1;
    const { quotaBytes } = oracle.config.memberOptions;
    const isOverQuota = this.#host.catchUp.isDone && this.#host.machine.sizeBytes() >= quotaBytes;
    const value = Buffer.from(key);
    const result = this.#member.put(key, value, limit);
    // The caller may reuse its buffer at once.
    value.fill('x');
    const { revision } = await oracle.trackWrite(key, key, result);
    oracle.acknowledged.keys.add(key);
    if (isOverQuota) oracle.fail('Quota', `${this.#name} accepted a put beyond its quota`);
    oracle.onRevision(floor, revision, `a put at ${this.#name}`);
    oracle.onChange(revision, key, key);
  }

  async read(limit) {
    const floor = oracle.revision;
    const range = { type: 'range', key: 'k', rangeEnd: 'l' };
    const result = await (oracle.draw(8) === 0
      ? this.#member.txn({ success: [range] }, limit)
      : this.#member.range({ prefix: 'k' }, limit));
    oracle.onRevision(floor, result.revision, `a read at ${this.#name}`);
    reportPairs(result.kvs ?? result.responses[0].kvs);
  }

  async readLocally(limit) {
    const { revision, kvs } = await this.#member.range({ prefix: 'k' }, { local: true, ...limit });
    reportPairs(kvs);
    // Only a member that has waited in vain for a leader may serve the state with which it started.
    if (!this.#host.catchUp.isLeaderOverdue)
      oracle.onRevision(this.#startRevision, revision, `a local read at ${this.#name}`);
  }

  /** All members renew one lease for a while, and then leave it to expire. */
  async keepAlive(limit) {
    if (!(oracle.nowUs < oracle.sharedLease?.untilUs)) await this.#grantSharedLease(limit);
    const { id } = oracle.sharedLease;
    const leases = oracle.draw(8) === 0 ? [id, UNKNOWN_LEASE] : [id];
    await Promise.all(leases.map((lease) => this.#renew(lease, limit)));
  }

  async #renew(lease, limit) {
    const startedUs = oracle.nowUs;
    const key = oracle.leasedKeys.get(lease);
    const seconds = await this.#member.keepAlive(lease, limit);
    if (lease === UNKNOWN_LEASE && seconds > 0) oracle.fail('Lease', 'a lease that nobody has granted was renewed');
    if (key === undefined || oracle.isRestoring) return;
    if (seconds > 0) oracle.onLeasePromised(key, startedUs + seconds * 1_000_000);
    else oracle.onLeaseEnded(key);
  }

  async renewLongLease(limit) {
    const mustExist = oracle.isLongLeaseGranted && !oracle.isRestoring;
    if ((await this.#member.keepAlive(LONG_LEASE, limit)) === 0 && mustExist)
      oracle.fail('Lease', 'the long lease has ended');
  }

  async #grantSharedLease(limit) {
    const key = oracle.newKey('leased');
    const id = BigInt(3 + oracle.draw(2 ** 30));
    oracle.onLeasePromised(key, oracle.nowUs + LEASE_TTL_SECONDS * 1_000_000);
    await this.#member.propose({ type: 'leaseGrant', id, ttlSeconds: LEASE_TTL_SECONDS }, limit);
    oracle.leasedKeys.set(id, key);
    await oracle.trackWrite(key, '', this.#member.put(key, '', { lease: id, ...limit }));
    oracle.sharedLease = { id, key, untilUs: oracle.nowUs + LEASE_USE_US };
  }

  async holdLease(limit) {
    const key = oracle.newKey('leased');
    const lease = await this.#member.grantLease({ ttlSeconds: 2 }, limit);
    oracle.heldLeases.set(key, { lease, isRunning: this.#isRunning });
    try {
      await oracle.trackWrite(key, '', this.#member.put(key, '', { lease, ...limit }));
      await sleep(oracle.draw(4_000));
    } finally {
      oracle.heldLeases.delete(key);
      await lease.close();
    }
  }

  /** One session wanders between the members. Each of its operations is repeated, as if the response had been lost. */
  async putInSession(tightLimit) {
    const limit = { timeoutMs: 500, ...tightLimit };
    const step = oracle.sessionStep;
    const session = await this.#member.session(step?.token, limit);
    if (step !== null) {
      const { key, version } = step;
      const put = [{ type: 'put', key, value: key }];
      const compare = [{ key, target: 'version', result: 'equal', version }];
      const { revision, succeeded } = await session.txn({ compare, success: put, failure: put }, limit);
      if (succeeded !== (version === 0)) oracle.fail('At most once', `a session reported the wrong branch for ${key}`);
      oracle.acknowledged.keys.add(key);
      oracle.onChange(revision, key, key);
    }
    if (oracle.sessionStep === step && (step === null || oracle.draw(2) === 0))
      oracle.sessionStep = { token: session.token, key: oracle.newKey('unique'), version: oracle.draw(2) };
  }

  async #keepSession() {
    const holder = new SessionHolder(this.#name, this.#member);
    const send = async (session, key, options) => {
      const { revision } = await oracle.trackWrite(key, key, session.put(key, key, options));
      oracle.acknowledged.keys.add(key);
      oracle.onChange(revision, key, key);
    };
    for (; this.#isCurrent && !oracle.isHealed; await sleep(oracle.draw(2 * MAX_GAP_MS)))
      await holder
        .step(oracle.newKey('unique'), { timeoutMs: 500, ...(oracle.draw(3) === 0 && drawTightLimit()) }, send)
        .catch((error) => oracle.onError(`a session at ${this.#name}`, error));
  }

  /** Writes faster than the narrow links carry, so that only this member holds the newest writes. */
  async #writeUntilRemoved() {
    if (!oracle.config.incident?.includes('drain')) return;
    for (; this.#isCurrent && !oracle.isHealed; await sleep(POLL_MS)) {
      if (oracle.drainedHost !== this.#name) continue;
      const key = oracle.newKey('drained');
      await this.#member.registers.write(key, ' '.repeat(30_000), { level: 'eventual' }).then(
        () => oracle.acknowledged.registers.add(key),
        (error) => oracle.onError('a write before a removal', error),
      );
    }
  }

  async #keepWatching() {
    for (let from = 0; this.#isCurrent; await sleep(100))
      await this.#watch(from).catch((error) => {
        oracle.onError(`a watch at ${this.#name}`, error);
        this.#awaitedRevision = null;
        from = error.fromRevision ?? 0;
      });
  }

  /** With a `from` of 0, the watch begins at the next revision. */
  async #watch(from) {
    let expected = from === 0 ? null : from;
    for await (const { revision, isLast, type, key, kv } of this.#member.watch(
      { prefix: '' },
      { fromRevision: from },
    )) {
      expected ??= revision;
      if (revision !== expected)
        oracle.fail('Gapless watch', `at ${this.#name}, revision ${revision} came instead of ${expected}`);
      if (isLast) expected++;
      oracle.watchPositions[this.#name] = expected;
      oracle.onChange(revision, Buffer.from(key).toString(), type === 'put' ? kv.value : null);
      this.#awaitedRevision = null;
      if (!oracle.isHealed && oracle.draw(8) === 0) await sleep(oracle.draw(300));
      this.#awaitedRevision = expected;
    }
  }
}

function reportPairs(kvs) {
  for (const { modRevision, key, value } of kvs) oracle.onChange(modRevision, Buffer.from(key).toString(), value);
}

/** Returns a limit that often ends a call while it is under way. */
function drawTightLimit() {
  const timeoutMs = 1 + (oracle.draw(1_000) >> oracle.draw(12));
  return oracle.draw(2) === 0 ? { timeoutMs } : { signal: AbortSignal.timeout(timeoutMs) };
}
