/**
 * A random visitor of the Cluster and Break it views. The caption and the labels of a cut's sides are checked after
 * each event and each change. The visitor also rewinds, and changes the past.
 */
import { Timeline } from '@polder/core/simulation';
import { loadEngine, prepareRun } from '../../../src/engine/prepare-run.ts';
import { RecordedRun, type RecorderSlot } from '../../../src/engine/recorded-run.ts';
import { toPlainText } from '../../../src/ring/names.tsx';
import { linksIsolating, partitionGroups } from '../../../src/ring/partition.ts';
import { describeSide } from '../../../src/ring/sides.ts';
import { formatAddress } from '../../../src/run/address.ts';
import type { Change } from '../../../src/run/changes.ts';
import { DARE_BUG } from '../../../src/run/dare.ts';
import { type Link, Recording } from '../../../src/run/recording.ts';
import { sceneAt } from '../../../src/run/scene.ts';
import type { Setup } from '../../../src/run/setup.ts';
import { findNextValue } from '../../../src/views/cluster/actions.ts';
import { buildCaption } from '../../../src/views/cluster/caption.ts';
import { buildPlainCaption } from '../../../src/views/cluster/plain-caption.ts';
import { captionAt, dareScene, formatResult } from '../../../src/views/dare/narration.ts';
import { countStoppedLeaders, scoreAt } from '../../../src/views/dare/score.ts';
import { CLIENT_CLAIMS, CLUSTER_CLAIMS, DARE_CLAIMS, SIDE_CLAIMS } from './cluster-claims.ts';
import { ClusterFacts, type Replica } from './cluster-facts.ts';
import { createRandom, type Oracle, type Random } from './oracle.ts';

const CLUSTERS = {
  'Raft with 3': { protocol: 'raft', members: 3 },
  'Raft with 5': { protocol: 'raft', members: 5 },
  'Raft with learners': { protocol: 'raft', members: 5, variant: 'joining' },
  'Raft with generated faults': { protocol: 'raft', members: 5, faultSource: 'hunt' },
  'Paxos with 5': { protocol: 'paxos', members: 5 },
  'PBFT with 4': { protocol: 'pbft', members: 4 },
  'PBFT with 7': { protocol: 'pbft', members: 7 },
  'registers with 3': { protocol: 'registers', members: 3 },
  'Break it': { protocol: 'raft', members: 5, variant: 'dare' },
  'Break it with the bug': { protocol: 'raft', members: 5, variant: 'dare', bug: DARE_BUG },
} as const satisfies Record<string, Partial<Setup>>;

/** Longer than the longest view change. */
const RECOVERY_US = 8_000_000;
const PROBE_INTERVAL_US = 500_000;

export const CLUSTER_NAMES = Object.keys(CLUSTERS) as (keyof typeof CLUSTERS)[];

export async function visitCluster(
  oracle: Oracle,
  name: keyof typeof CLUSTERS,
  seed: number,
  eventCount: number,
): Promise<void> {
  const setup: Setup = { faultSource: 'none', seed, ...CLUSTERS[name] };
  const slot: RecorderSlot = { recorder: null };
  const { createRun, adapter } = await prepareRun(setup, await loadEngine(setup, null), () => slot.recorder);
  const timeline = new Timeline(createRun);
  const run = new RecordedRun(timeline, slot, adapter);
  const recording = new Recording(run.memberCount);
  const cluster = new ClusterFacts(setup, () => timeline.run, adapter);
  const random = createRandom(seed);
  const describeRun = (): string => {
    const plan = { setup, changes: run.changes, original: null };
    const view = setup.variant === 'dare' ? 'dare' : 'cluster';
    return `Seed ${seed} of ${name}: ${formatAddress({ view, plan, atUs: cluster.nowUs, selection: '', runHash: '', viewState: '' })}`;
  };
  const applyChange = (atUs: number, change: Change): void => {
    recording.truncate(atUs);
    recording.add(run.applyChange(atUs, change));
  };
  /** The moments to which the visitor may rewind, oldest first. */
  const moments: { readonly atUs: number; readonly restore: () => void }[] = [];
  // Every other visitor acts before the first election.
  let eventsUntilChange = random.below(seed % 2 === 0 ? 300 : 10);
  for (let event = 0; event < eventCount; event++) {
    // A cluster without a running member has no next event.
    const isChangeDue = eventsUntilChange-- <= 0 || cluster.running.length === 0;
    const exposedLeader = findExposedLeader(cluster);
    let hasChanged = false;
    if (exposedLeader !== undefined && random.below(4) === 0) {
      applyChange(cluster.nowUs, { type: 'stop', member: exposedLeader });
      eventsUntilChange = 200;
    } else if (isChangeDue && setup.faultSource === 'none') {
      const [moment] = random.below(4) === 0 ? moments.splice(random.below(moments.length + 1)) : [];
      moment?.restore();
      applyChange(moment?.atUs ?? cluster.nowUs, chooseChange(random, cluster, findNextValue(run.changes)));
      hasChanged = true;
      eventsUntilChange = random.below(
        cluster.running.length > cluster.quorumSize ? random.pick([1, 10, 60, 300]) : random.pick([1, 10, 60, 100]),
      );
    } else {
      const moment = random.below(20) === 0 ? { atUs: cluster.nowUs, restore: cluster.checkpoint() } : null;
      recording.add(run.run(Number.POSITIVE_INFINITY, 1));
      // A rewind keeps all events of its microsecond.
      if (moment !== null && cluster.nowUs > moment.atUs) moments.push(moment);
    }
    // The views show a verdict instead of a caption.
    if (run.isOver) return;
    cluster.observe();
    checkCaption(oracle, cluster, recording, describeRun);
    if (setup.protocol !== 'registers') checkSides(oracle, cluster, recording, hasChanged ? run : null, describeRun);
    const values = run.changes.flatMap(({ change }) => (change.type === 'write' ? change.value : []));
    if (new Set(values).size < values.length) throw new Error(`A value is written twice. ${describeRun()}`);
  }
}

/** With `run`, the labels are also compared with what happens next. */
function checkSides(
  oracle: Oracle,
  cluster: ClusterFacts,
  recording: Recording,
  run: RecordedRun | null,
  describeRun: () => string,
): void {
  const scene = sceneAt(recording, cluster.nowUs, 0);
  const groups = partitionGroups(scene.members.length, scene.cuts);
  for (const ids of groups.length === 2 ? groups : []) {
    const side = cluster.running.filter(({ id }) => ids.includes(id));
    const savesWrite = run === null || cluster.setup.variant === 'dare' ? undefined : tryWriting(run, side);
    oracle.check(
      SIDE_CLAIMS,
      `${describeSide(scene, ids).parts.join(' ')}.`,
      { cluster, side, savesWrite },
      describeRun,
    );
  }
}

/** Writes to these replicas in turn, in a copy of the run. Returns whether one of those writes is saved in time. */
function tryWriting(run: RecordedRun, side: readonly Replica[]): boolean {
  const copy = run.fork();
  const firstValue = findNextValue(run.changes);
  for (let count = 0; count * PROBE_INTERVAL_US < RECOVERY_US && side.length > 0; count++) {
    const { id: member } = side[count % side.length] as Replica;
    copy.applyChange(copy.endUs, { type: 'write', member, value: firstValue + count });
    const { markers } = copy.run(copy.endUs + PROBE_INTERVAL_US, 100_000);
    if (markers.some(({ type, text }) => type === 'saved' && Number(text.slice('x='.length)) >= firstValue))
      return true;
  }
  return false;
}

/** Returns the leader, if the bug has just made it confirm a write. Break it delays a stop until such a moment. */
function findExposedLeader({ setup, history, nowUs, running }: ClusterFacts): number | undefined {
  const { type, f, time } = history.at(-1) ?? {};
  const isExposed = setup.bug !== undefined && type === 'ok' && f === 'cas' && time === nowUs;
  return isExposed ? running.find(({ role }) => role === 'leader')?.id : undefined;
}

function checkCaption(oracle: Oracle, cluster: ClusterFacts, recording: Recording, describeRun: () => string): void {
  const { setup, nowUs } = cluster;
  if (setup.protocol === 'registers') {
    const { headline, detail } = buildPlainCaption(recording.history, nowUs);
    return oracle.check(CLIENT_CLAIMS, `${headline} ${detail}`, { cluster }, describeRun);
  }
  const scene = sceneAt(recording, nowUs, 0);
  if (setup.variant !== 'dare') {
    const { headline, detail } = buildCaption(scene, recording);
    return oracle.check(CLUSTER_CLAIMS, toPlainText([...headline, ' ', ...detail]), { cluster }, describeRun);
  }
  const score = scoreAt(recording, nowUs);
  const hasBug = setup.bug !== undefined;
  const results = (['You', 'Somebody'] as const).map((who) =>
    formatResult(who, countStoppedLeaders(recording, nowUs), score, hasBug),
  );
  const bubbles = (dareScene(scene, score).clients ?? []).flatMap(({ name, bubbleText }) =>
    bubbleText === '' ? [] : `${name}: ${bubbleText}.`,
  );
  const sentence = toPlainText(captionAt(recording, scene, score, hasBug).sentence);
  oracle.check(DARE_CLAIMS, [sentence, ...results, ...bubbles].join(' '), { cluster }, describeRun);
}

function chooseChange(random: Random, { replicas, running, setup }: ClusterFacts, value: number): Change {
  const ids = replicas.map(({ id }) => id);
  const stopped = replicas.filter(({ isUp }) => !isUp);
  const start = (): Change => ({ type: 'start', member: random.pick(stopped).id });
  if (running.length === 0 || random.below(2 * ids.length) < stopped.length) return start();
  const member = random.pick(running).id;
  const leader = running.find(({ role }) => role === 'leader')?.id ?? member;
  const side = [...new Set([random.pick([leader, member]), random.pick(ids)])];
  const crossingLinks = linksIsolating(side, ids.length);
  const somePeers = ids.filter(() => random.below(2) === 0);
  const cut = (links: readonly Link[]): Change => ({ type: 'cut', links });
  const changes: Change[] = [
    { type: 'stop', member },
    { type: 'stop', member: leader },
    cut(crossingLinks),
    cut([...crossingLinks, ...linksIsolating([member], ids.length).filter(([, to]) => somePeers.includes(to))]),
    cut(crossingLinks.filter(() => random.below(2) === 0)),
    cut(crossingLinks.filter(([from]) => !side.includes(from))),
    cut(
      linksIsolating([leader], ids.length).filter((link) => link.some((id) => id !== leader && somePeers.includes(id))),
    ),
    cut([]),
    cut([]),
    cut([]),
  ];
  if (setup.variant !== 'dare' && setup.protocol !== 'registers')
    for (const target of [member, member, leader, leader]) changes.push({ type: 'write', member: target, value });
  if (setup.variant === 'joining')
    for (const action of ['add', 'add', 'promote', 'promote', 'remove'])
      changes.push({
        type: 'members',
        member: leader,
        add: [],
        promote: [],
        remove: [],
        [action]: [random.pick([4, 5])],
      });
  return random.pick(changes);
}
