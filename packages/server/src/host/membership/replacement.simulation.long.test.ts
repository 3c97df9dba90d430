/** Both sides of a replacement. Consensus is reduced to a list of committed configurations, which members learn late. */
import { findConfiguredMember, isCatchingUp, PolderError } from '@polder/core';
import { expect, vi } from 'vitest';
import { testScenario } from '../../testing/simulation.test-support.ts';
import { ReplacementService } from './replacement-service.ts';
import { optionsToRejoin, SelfReplacement } from './self-replacement.ts';

const ADDRESSES = { peerHost: 'host', peerPort: 1, clientHost: '', clientPort: 0 };

/** A machine with its disk, on which a supervisor restarts the member. */
class Machine {
  damage = null;
  process = null;

  constructor(name, id, cluster) {
    Object.assign(this, { name, cluster, identity: { directory: id, number: id } });
  }

  start() {
    const { identity, cluster } = this;
    if (identity.unusable !== undefined) this.wipe(identity.successor);
    const { number, directory } = this.identity;
    if (number !== undefined) cluster.claims.add(`${number}/${directory}`);
    cluster.simulation.record(this.name, 'starts as', number);
    this.process = new MemberProcess(this, cluster);
  }

  wipe(directory = this.cluster.nextDirectory++) {
    this.identity = { directory, replaces: true };
    this.damage = null;
  }

  get isVoter() {
    const entry = findConfiguredMember(this.cluster.configuration, this.identity.number);
    return entry?.votes === true && this.damage !== 'log' && !this.process.isStopped;
  }
}

class MemberProcess {
  isStopped = false;
  isClosed = false;
  catchUp = { isDone: true };
  #writes = Promise.resolve();

  constructor(machine, cluster) {
    const { simulation } = cluster;
    const { clock } = simulation;
    const self = { name: machine.name, id: machine.identity.number ?? 0 };
    Object.assign(this, { machine, cluster, simulation });
    // Rate-limited warnings depend on real time, so they stay out of the trace.
    const logger = { ...simulation.createLogger(self.name), warn() {}, fatal: () => void (this.hasLoggedFatal = true) };
    this.options = { self, members: cluster.machines, autoReplace: true, clock, logger };
    this.requests = { transferLeadership: async () => cluster.elect() };
    this.membershipService = { changeInSteps: (changes) => this.#change(changes) };
    this.admission = {
      setOwnReplacement: (own) => void (this.own = own),
      resendHandshakes() {},
      runsSameVersion: () => true,
      isActiveMember: (id) =>
        cluster.machines.some(
          ({ process }) => process.options.self.id === id && !process.isStopped && !process.own.newDirectoryId,
        ),
      sendReplacementNotice: (_, name, notice) => this.#probe(name, notice),
    };
    this.#learn();
    this.service = new ReplacementService(this, this.#openDisk(), { replacementIntervalMs: 5_000 });
    this.service.setRegistersFailureSource(() =>
      machine.damage === 'registers' ? new PolderError('CorruptLog', '') : null,
    );
    this.service.start();
    this.stopHeartbeats = clock.every(500, () => simulation.fails(0.3) || this.#onHeartbeat());
  }

  status() {
    const { configuration } = this;
    const { leader } = this.cluster;
    const role = leader === this ? 'leader' : 'follower';
    const position = { configuration, configurationIndex: 1, commitIndex: 1, cluster: 7, registered: true };
    return { ...position, role, leader: leader?.options.self.id ?? 0, phase: 'running' };
  }

  #learn() {
    this.configuration = this.options.self.id === 0 ? { members: [] } : this.cluster.configuration;
    this.clusterMembers = { members: this.configuration.members, nameOf: String, setJoinInstructions() {} };
  }

  #onHeartbeat() {
    const { id } = this.options.self;
    this.#learn();
    if (this.machine.damage === 'log') this.onStopped(new PolderError('CorruptLog', ''));
    else if (id !== 0 && !findConfiguredMember(this.configuration, id)) this.onStopped(new PolderError('Removed', ''));
  }

  #openDisk() {
    const update = (fields) => {
      const identity = { ...disk.identity, ...fields };
      disk.identity = identity;
      this.#writes = this.#writes.then(async () => {
        await this.simulation.delay();
        const isDurable = !this.isClosed && !this.simulation.fails(0.3);
        if (isDurable) this.machine.identity = identity;
        return isDurable;
      });
      return this.#writes;
    };
    const disk = {
      identity: this.machine.identity,
      onLost() {},
      recordMemberId: (number) => update({ number }),
      updateIdentity: update,
      updateIdentityDurably: update,
    };
    return disk;
  }

  async #probe(name, notice) {
    await this.simulation.delay();
    const { process, identity } = this.cluster.machines.find((machine) => machine.name === name);
    if (process.isClosed || this.simulation.fails(0.2)) return null;
    process.own.onNotice(notice);
    const { newDirectoryId } = process.own;
    if (![0, identity.directory, identity.successor].includes(newDirectoryId))
      this.cluster.violations.push('a member asks only for a directory that it has recorded');
    await this.simulation.delay();
    return this.simulation.fails(0.2) ? null : { about: { name, ...ADDRESSES }, newDirectoryId, isSameVersion: true };
  }

  async #change(changes) {
    const { cluster, configuration } = this;
    await this.simulation.delay();
    if (cluster.leader !== this || cluster.configuration !== configuration) throw new PolderError('NotLeader', '');
    cluster.commit(changes);
    this.#learn();
    if (this.simulation.fails(0.2)) throw new PolderError('Unknown', '');
  }

  onStopped(cause) {
    if (this.isStopped) return;
    this.isStopped = true;
    const error = this.service.onFailure(cause);
    void this.service
      .close()
      .then(() => this.#writes)
      .then(() => {
        if (this.hasLoggedFatal && optionsToRejoin({}, error))
          this.cluster.violations.push('a step of a replacement is not fatal');
        this.exit();
      });
  }

  exit() {
    if (this.isClosed) return;
    if (!this.isStopped) void this.service.close();
    this.isStopped = true;
    this.isClosed = true;
    this.stopHeartbeats();
    void this.simulation.delay().then(() => this.machine.start());
  }
}

class Cluster {
  leader = null;
  nextDirectory = 100;
  /** The pairs of member id and directory that have ever started. */
  claims = new Set();
  violations = [];

  constructor(simulation) {
    this.simulation = simulation;
    this.machines = ['a', 'b', 'c', 'd', 'e'].map((name, index) => new Machine(name, index + 1, this));
    const members = this.machines.map(({ name }, index) => ({
      ...ADDRESSES,
      name,
      id: index + 1,
      directory: 0,
      context: Uint8Array.of(),
      votes: true,
    }));
    this.configuration = { members, joint: false, nextMember: 6 };
    for (const machine of this.machines) machine.start();
    simulation.clock.every(1_000, () => (this.leader?.isStopped !== false || simulation.fails(0.2)) && this.elect());
  }

  elect() {
    const voters = this.machines.filter(({ isVoter }) => isVoter);
    this.leader = voters.length === 0 ? null : this.simulation.random.pick(voters).process;
  }

  commit([{ type, id, context }, learner]) {
    const { members, nextMember } = this.configuration;
    const isRunning = this.machines.some(({ process }) => process.options.self.id === id && !process.isStopped);
    if (type === 'promote' && !isRunning) throw new PolderError('LearnerBehind', '');
    const fields = { remove: { ...learner, votes: false }, promote: { votes: true }, readdress: { context } }[type];
    const changed = members.map((member) => (member.id === id ? { ...member, ...fields } : member));
    this.configuration = { members: changed, joint: false, nextMember: nextMember + Number(type === 'remove') };
    this.simulation.record(type, id);
    if (changed.filter(isCatchingUp).length > 1) this.violations.push('one replacement at a time');
  }
}

async function runScenario(simulation) {
  const { clock, random } = simulation;
  const cluster = new Cluster(simulation);
  for (let step = 0; step < 8; step++) {
    await clock.advance(random.intBelow(5_000));
    // The disks of a majority stay sound.
    const machine = cluster.machines[random.intBelow(2)];
    const fault = random.pick(['log', 'registers', 'wipe', 'crash']);
    if (fault === 'wipe' || fault === 'crash') machine.process.exit();
    else machine.damage = fault;
    if (fault === 'wipe') machine.wipe();
  }
  simulation.isFaulty = false;
  const isWhole = () => cluster.machines.every(({ isVoter, damage }) => isVoter && damage === null);
  for (let second = 0; second < 60 && !isWhole(); second++) await clock.advance(1_000);
  const ids = new Set([...cluster.claims].map((claim) => claim.split('/')[0]));
  expect(cluster.claims.size, 'an id belongs to one directory').toBe(ids.size);
  expect(cluster.violations).toEqual([]);
  expect(isWhole(), 'all members vote again').toBe(true);
}

function acceptAnyNotice() {
  const { onNotice } = SelfReplacement.prototype;
  return vi.spyOn(SelfReplacement.prototype, 'onNotice').mockImplementation(function (notice) {
    onNotice.call(this, this.isAwaitingId ? { ...notice, directory: this.newDirectoryId } : notice);
  });
}

const keepDamagedFiles = () => vi.spyOn(SelfReplacement.prototype, 'onFailure').mockImplementation((error) => error);

testScenario(
  'damaged members are replaced despite lost messages, leader changes and disk errors (RI38 RI40 RI42)',
  runScenario,
  [
    ['takes any notice for its admission', acceptAnyNotice, 'an id belongs to one directory'],
    ['keeps its damaged files', keepDamagedFiles, 'all members vote again'],
  ],
);
