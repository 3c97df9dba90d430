/** The server's own search: unmodified members in the simulator. README.md says what each scenario checks. */
import {
  aimAt,
  blackout,
  clock,
  crash,
  directWorkload,
  disk,
  freeze,
  hasOccurred,
  leaderChurn,
  leaderReturns,
  linearizable,
  network,
  partition,
  pause,
  program,
  rollingRestart,
  seconds,
  swarm,
} from '@polder/testing';
import { HOSTS, SERVICE_COUNT } from './hosts.ts';
import { beginIncident, chooseIncident, strikeSnapshot } from './incidents.ts';
import { beginPattern, beginRandomCuts, LINKED_MEMBERS, LinkOracle, SWEEP } from './link-oracle.ts';
import { findOracle, Oracle, WITHOUT_ROUNDS, withOracle } from './oracle.ts';
import { OverloadOracle } from './overload-oracle.ts';
import { ProgressOracle } from './progress-oracle.ts';
import { SlowMemberOracle } from './slow-member-oracle.ts';
import { drawFeatures, RECIPES } from './store-config.ts';
import { StoreOracle } from './store-oracle.ts';

const LIST_CHORES = ['snapshot', 'backup', 'transfer'];
const PROCESS_FAULTS = [
  crash(),
  blackout(),
  rollingRestart({ graceMs: 10_000 }),
  pause(),
  freeze(),
  leaderChurn(),
  leaderReturns(),
];

/** Like `withOracle`, and the members must settle after the faults. */
function withAudit(replicas, create, options) {
  return withOracle(replicas, create, options).eventually('every member votes, serves and holds the same data', {
    withinUs: seconds(60),
  });
}

const locate = (file) => new URL(file, import.meta.url);

async function callService(operation, { fetch, fail }) {
  const response = await fetch('http://localhost/', { method: 'POST', body: JSON.stringify(operation) });
  const { completion, value } = await response.json();
  if (completion === 'fail') fail(value);
  if (completion === 'info') throw new Error(value);
  return value;
}

// ── the store and the registers ─────────────────────────────────────────────────────────────────────────────────────

const memberHost = (name) => ({
  file: locate('member-program.ts'),
  args: [name],
  group: 'cluster',
  needsMajority: true,
  quiet: true,
});
const memberHosts = Object.fromEntries(HOSTS.map((name) => [name, memberHost(name)]));
const cluster = await program(locate('service-program.ts'), {
  members: SERVICE_COUNT,
  hosts: {
    ...memberHosts,
    operator: { file: locate('operator-program.ts'), reliable: true, quiet: true },
  },
  operation: callService,
  settled: () => findOracle().auditProblem,
});

function chooseStoreOperation(context) {
  const { config, faultPhaseUs, nowUs, isFormed, formedAtUs, operations } = findOracle();
  // This operation also waits until the cluster has formed.
  const idle = (ms) => ({
    f: 'idle',
    key: '',
    value: Math.max(0, Math.min(ms, Math.ceil((faultPhaseUs - nowUs) / 1_000))),
  });
  if (!isFormed) return idle(0);
  if (nowUs >= formedAtUs + config.busyForUs && context.draw(4) === 0) return idle(context.draw(4_000));
  const operation = chooseWork(context);
  operations.begun.push(operation.f);
  return operation;
}

function chooseWork({ draw, fresh }) {
  const { config, newest, operations } = findOracle();
  if (config.recipes.length > 0 && draw(4) > 0) {
    // Each round has every recipe once, in a random order, so that none is rare.
    const counts = config.recipes.map((recipe) => operations.begun.filter((kind) => kind === recipe).length);
    const due = config.recipes.filter((_, index) => counts[index] === Math.min(...counts));
    return { f: due[draw(due.length)], key: '', value: fresh() };
  }
  const key = ['k0', 'k1', 's0', 's1'][draw(4)];
  const kind = draw(5);
  if (kind < 2) return { f: 'read', key, value: null };
  if (kind < 4 && newest.has(key)) return { f: 'cas', key, value: [Number(newest.get(key).value), fresh()] };
  return { f: 'write', key, value: fresh() };
}

function storeScenario(name, { bug, configure = () => {}, onFormed = () => {}, ...options }) {
  const faultPhaseUs = seconds(12);
  const create = (simulation) => {
    const created = new StoreOracle(simulation, {
      faultPhaseUs,
      bug,
      configure: (configured) => {
        Object.assign(configured.config, drawFeatures(configured));
        configure(configured);
      },
    });
    const poll = () => (created.isFormed ? onFormed(created) : created.after(100_000, poll));
    poll();
    return created;
  };
  return withAudit(cluster, create, { name, clients: 8, thinkUs: seconds(0.04), faultPhaseUs, ...options })
    .workload({
      ...directWorkload(name, 'cas-register', chooseStoreOperation),
      unrecorded: new Set([...RECIPES, 'idle']),
    })
    .check(linearizable());
}

const atCluster = (source, weight = source.weight) => ({ ...aimAt('cluster', source), weight });
const toleratesDamage = ({ config }) => config.minVoters >= 3;
/** Without a service, the workload would test nothing. */
const areServicesUp = ({ simulation }) =>
  simulation.ids.slice(0, SERVICE_COUNT).every((id) => simulation.member(id).alive);
const onlyIf = (isAllowed, source) => ({
  ...source,
  plan: (context, draw) => (isAllowed(findOracle()) ? source.plan(context, draw) : []),
});

export function createRandomFaults(bug) {
  const atMembers = [...PROCESS_FAULTS, partition(), clock.drift(500), clock.jump(3_000), disk.slow(), disk.stall()];
  const damage = [
    onlyIf(toleratesDamage, atCluster(disk.lost(), 4)),
    atCluster(disk.full(), 2),
    atCluster(disk.error(), 2),
    onlyIf(toleratesDamage, atCluster(disk.rot())),
  ];
  return storeScenario('random-faults', { bug })
    .faults(
      swarm(
        ...atMembers.map((source) => atCluster(source)),
        ...damage,
        onlyIf(areServicesUp, aimAt('members', crash({ targeted: false }))),
        partition(),
        network.any(),
      ),
    )
    .sometimes('a member replaces itself', hasOccurred('Admitted'))
    .sometimes('a member is added', hasOccurred('a member is added'));
}

/** `overrides` fixes a part of each seed's configuration, such as its `incident`. */
export function createAimedFaults(bug, overrides = {}) {
  const configure = (oracle) => {
    Object.assign(oracle.config, overrides);
    chooseIncident(oracle);
  };
  return storeScenario('aimed-faults', { bug, configure, onFormed: beginIncident, ...WITHOUT_ROUNDS })
    .sometimes('a member sets its files aside', hasOccurred('SetAside'))
    .sometimes('a member is removed', hasOccurred('a member is removed'));
}

/** One member has executed a put wrongly. The alarm then stops all writes, so this scenario has no workload. */
export function createDivergedMember(bug) {
  const faultPhaseUs = seconds(8);
  const create = (simulation) => {
    const created = new StoreOracle(simulation, { faultPhaseUs, bug });
    created.config.hasStoreOnDisk = false;
    created.divergedHost = created.pick(created.placedHosts);
    // The first comparison is due three seconds after the start. In half of the seeds, the diverged member misses it.
    const killDiverged = () =>
      created.after(0, { type: 'crash', member: created.numberOf(created.divergedHost), power: false });
    if (created.draw(2) === 0) created.after(seconds(2.9), () => created.isFormed && killDiverged());
    return created;
  };
  // The first comparison must not precede the wrong put.
  const afterPut = (source) => onlyIf(({ isFormed }) => isFormed, source);
  return withAudit(cluster, create, { name: 'diverged-member', faultPhaseUs, timeScaleUs: seconds(2) })
    .faults(...[crash(), pause(), partition()].map((source) => afterPut(atCluster(source))))
    .sometimes('the alarm is raised', hasOccurred('CorruptCluster'));
}

export const randomFaults = createRandomFaults();
export const aimedFaults = createAimedFaults();
export const divergedMember = createDivergedMember();

// ── progress while a condition lasts ────────────────────────────────────────────────────────────────────────────────

const CONDITION_US = seconds(120);
const recipeServices = await program(locate('recipes-program.ts'), {
  members: SERVICE_COUNT,
  hosts: memberHosts,
  operation: callService,
});

export const lastingConditions = withOracle(
  recipeServices,
  (simulation) => new ProgressOracle(simulation, { faultPhaseUs: CONDITION_US }),
  { name: 'lasting-conditions', faultPhaseUs: CONDITION_US, ...WITHOUT_ROUNDS },
);

// ── broken links ────────────────────────────────────────────────────────────────────────────────────────────────────

const linkedMembers = await program(locate('link-program.ts'), {
  members: LINKED_MEMBERS.length,
  operation: callService,
});

/** `plan` returns the members' options and the function that begins the faults of a seed. */
function linkScenario(name, faultPhaseUs, plan, options = {}) {
  const create = (simulation) => new LinkOracle(simulation, { faultPhaseUs, ...plan(simulation.seed) });
  return withOracle(linkedMembers, create, { name, faultPhaseUs, ...WITHOUT_ROUNDS, ...options });
}

export function createLinkSweep(options = {}) {
  return linkScenario('link-sweep', seconds(9), (seed) => {
    const { consensus, ...pattern } = SWEEP[(seed - 1) % SWEEP.length];
    return { config: { consensus, ...options }, begin: (created) => beginPattern(created, pattern) };
  }).eventually('the pattern was judged', { withinUs: seconds(1), holds: () => findOracle().isJudged });
}

const drawProtocol = (seed) => ({ consensus: seed % 3 === 0 ? 'paxos' : 'raft', leaseReads: seed % 4 === 0 });

function chooseLinkOperation({ draw, fresh }) {
  const key = ['k0', 's0'][draw(2)];
  return draw(2) === 0 ? { f: 'read', key, value: null } : { f: 'write', key, value: fresh() };
}

export const linkSweep = createLinkSweep();
export const brokenLinks = linkScenario(
  'broken-links',
  seconds(45),
  (seed) => ({ config: drawProtocol(seed), begin: beginRandomCuts }),
  { clients: 4, thinkUs: seconds(0.8) },
)
  .workload(directWorkload('broken-links', 'cas-register', chooseLinkOperation))
  .check(linearizable());
export const soundLinks = linkScenario(
  'sound-links',
  seconds(30),
  (seed) => ({ config: drawProtocol(seed), begin: () => true }),
  { timeScaleUs: seconds(2) },
).faults(swarm(pause(), freeze(), crash(), blackout(), disk.stall()));

// ── overload ────────────────────────────────────────────────────────────────────────────────────────────────────────

const loadOverloadedMembers = (members) => program(locate('overload-program.ts'), { members, operation: () => null });
const overloadedMembers = { 3: await loadOverloadedMembers(3), 4: await loadOverloadedMembers(4) };

export function createOverload(overrides = {}) {
  // The start, three tries of five seconds, and the recovery.
  const faultPhaseUs = seconds((overrides.seconds ?? 60) + 32);
  const memberCount = overrides.consensus === 'pbft' ? 4 : 3;
  const create = (simulation) => new OverloadOracle(simulation, { faultPhaseUs, memberCount, overrides });
  const options = { name: 'overload', faultPhaseUs, ...WITHOUT_ROUNDS };
  return withOracle(overloadedMembers[memberCount], create, options).eventually('the recovery was judged', {
    withinUs: seconds(1),
    holds: () => findOracle().phase === 'done',
  });
}

export const overload = createOverload();
export const registersOverload = createOverload({ target: 'registers' });
export const pbftOverload = createOverload({ consensus: 'pbft' });

// ── slow members ────────────────────────────────────────────────────────────────────────────────────────────────────

const slowMembers = await program(locate('slow-member-program.ts'), { members: 4, operation: () => null });

/** Each seed draws one of `victims`. */
export function createSlowMember(victims, overrides = {}) {
  const faultPhaseUs = seconds(victims.includes('anyLeader') ? 112 : 38);
  const create = (simulation) => new SlowMemberOracle(simulation, { faultPhaseUs, victims, overrides });
  const options = { name: 'slow-member', faultPhaseUs, ...WITHOUT_ROUNDS };
  return withOracle(slowMembers, create, options).eventually('the slowness was judged', {
    withinUs: seconds(1),
    holds: () => findOracle().phase === 'done',
  });
}

export const slowMember = createSlowMember(['leader', 'leader', 'follower']);
export const equallySlow = createSlowMember(['all', 'all', 'once']);
export const slowLeadership = createSlowMember(['anyLeader'], {
  cause: 'pauses',
  calls: ['put', 'get'],
  intervalMs: 1_000,
});

// ── embedded state machines ─────────────────────────────────────────────────────────────────────────────────────────

const EMBEDDED_FAULT_PHASE_US = seconds(9);
const MAX_SNAPSHOT_STRIKES = 6;

function createEmbeddedOracle(simulation) {
  const created = new Oracle(simulation, { faultPhaseUs: EMBEDDED_FAULT_PHASE_US });
  created.readStates = {};
  const positions = new Map();
  created.onItem = (item, position) => {
    created.onSeen('list', item);
    if ((positions.get(item) ?? position) !== position)
      created.fail('At most once', `item ${item} has the positions ${positions.get(item)} and ${position}`);
    positions.set(item, position);
  };
  created.config = {
    kind: created.pick(['memory', 'disk', 'asyncDisk']),
    consensus: created.draw(5) === 0 ? 'paxos' : 'raft',
    leaseReads: created.draw(4) === 0,
    snapshots: { everyEntries: 3 + created.draw(10), keepEntries: created.draw(3) },
  };
  created.config.survivor = created.config.consensus === 'raft' && created.draw(4) === 0 ? 1 + created.draw(3) : null;
  created.note(JSON.stringify(created.config));
  let strikeCount = 0;
  created.onLog = (member, { msg }) => {
    if (/snapshot/.test(msg) && created.draw(2) === 0 && strikeCount++ < MAX_SNAPSHOT_STRIKES)
      strikeSnapshot(created, member);
  };
  return created;
}

function findDisagreement() {
  const current = findOracle();
  const states = Object.values(current.readStates).map((read) => read());
  if (!states.every((state) => state && state === states[0])) return `the states are ${states.join(' and ')}`;
  current.isRecovering = current.config.survivor !== null && !current.hasRecovered;
  return current.isRecovering ? 'the survivor has not recovered' : null;
}

function chooseListOperation({ draw, fresh }) {
  if (draw(8) === 0) return { f: LIST_CHORES[draw(LIST_CHORES.length)], key: '', value: null };
  return draw(4) === 0 ? { f: 'read', key: 'x', value: null } : { f: 'append', key: 'x', value: fresh() };
}

const services = await program(locate('embedded-program.ts'), {
  members: 3,
  operation: callService,
  settled: findDisagreement,
});

export const embeddedState = withAudit(services, createEmbeddedOracle, {
  name: 'embedded-state',
  clients: 3,
  thinkUs: seconds(0.4),
  faultPhaseUs: EMBEDDED_FAULT_PHASE_US,
})
  .workload({ ...directWorkload('list', 'append-log', chooseListOperation), unrecorded: new Set(LIST_CHORES) })
  .faults(
    swarm(
      ...PROCESS_FAULTS,
      partition(),
      network.any(),
      clock.drift(500),
      disk.slow(),
      disk.stall(),
      disk.full(),
      disk.error(),
    ),
  )
  .check(linearizable());
