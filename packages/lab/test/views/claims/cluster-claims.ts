/** The claims of the Cluster and Break it views. A claim that states a rule checks that the rule applies to the run. */
import type { HistoryEvent } from '@polder/core/checkers';
import { CLIENT_COUNT } from '../../../src/engine/engine.ts';
import type { ClusterFacts, Replica } from './cluster-facts.ts';
import { type Claim, claim, namesExactly, parseNames, parseNumber } from './oracle.ts';

interface Facts {
  readonly cluster: ClusterFacts;
}

/** The longest time after an election in which a caption may tell it as news. */
const NEWS_US = 60_000;

/** How many peers must record a new replica's data directory, by the size of the cluster. */
const REQUIRED_PEERS: Readonly<Record<number, number>> = { 3: 2, 5: 3, 7: 5 };

const idsOf = (replicas: readonly Replica[]): number[] => replicas.map(({ id }) => id);
const getNamed = (cluster: ClusterFacts, text: string): Replica[] =>
  parseNames(text).map((id) => cluster.replicas[id - 1] as Replica);
/** The replica that "it" and "the leader" refer to. */
const getSubject = (cluster: ClusterFacts, caption: string): Replica => getNamed(cluster, caption)[0] as Replica;
/** The write that "it" refers to. */
const getWrite = (caption: string): string =>
  /^(?:[A-K] copies )?(.+?) (?:to the others|is saved|waits at)/.exec(caption)?.[1] ?? '';
const isPbft = ({ setup }: ClusterFacts): boolean => setup.protocol === 'pbft';
const isQuorum = (cluster: ClusterFacts, count: string): boolean =>
  parseNumber(count) === cluster.quorumSize &&
  cluster.running.every(({ voters }) => voters.every(({ length }) => length === cluster.replicas.length));
const isVoteNoun = ({ setup }: ClusterFacts, noun: string): boolean =>
  setup.protocol === (noun === 'vote' ? 'raft' : 'paxos');
const hasNoQuorumSide = (cluster: ClusterFacts): boolean =>
  cluster.replicas.every((replica) => cluster.listSide(replica).length < cluster.quorumSize);
const hasNoQuorumLeader = (cluster: ClusterFacts): boolean =>
  !cluster.running.some((each) => cluster.leadsQuorum(each));
const isStaleLeader = (cluster: ClusterFacts, replica: Replica): boolean =>
  replica.role === 'leader' && !cluster.leadsQuorum(replica);
const listWithRole = (cluster: ClusterFacts, wanted: string): number[] =>
  idsOf(cluster.running.filter(({ role }) => role === wanted));
const isPrimary = (cluster: ClusterFacts, name: string, view: string): boolean =>
  cluster.get(name).id === (Number(view) % cluster.replicas.length) + 1 &&
  Math.max(...cluster.running.map(({ term }) => term)) === Number(view);

function hasJustWon(cluster: ClusterFacts, leader: Replica): boolean {
  const voters = cluster.replicas.filter(({ term }) => term >= leader.term);
  return (
    cluster.leadsQuorum(leader) && cluster.nowUs < leader.electedAtUs + NEWS_US && voters.length >= cluster.quorumSize
  );
}

function isUnconfirmedAt({ role, log, commitIndex }: Replica, write: string): boolean {
  return role === 'leader' && log.some(({ index, text }) => text === write.replace(' = ', '=') && index > commitIndex);
}

const AUDIENCE = '(nobody|only .*) can (hear|answer) it';

function isAudience(cluster: ClusterFacts, speaker: Replica, names: string, verb: string): boolean {
  const audience = cluster.running.filter(
    (other) =>
      other !== speaker &&
      (verb === 'hear' ? !cluster.isBlocked(speaker, other) : cluster.hasTwoWayLink(speaker, other)),
  );
  return namesExactly(names, idsOf(audience)) && audience.length + 1 < cluster.quorumSize;
}

export const CLUSTER_CLAIMS: readonly Claim<Facts>[] = [
  // Who runs.
  claim('All replicas have stopped', ({ cluster }) => cluster.running.length === 0),
  claim('Only <names> runs?', ({ cluster }, names) => namesExactly(names, idsOf(cluster.running))),
  claim('<names> ha(?:s|ve) stopped', ({ cluster }, names) =>
    namesExactly(names, idsOf(cluster.replicas.filter(({ isUp }) => !isUp))),
  ),
  claim(
    '<number> of <number> (?:is|are) too few',
    ({ cluster: { running, replicas, quorumSize } }, count, total) =>
      parseNumber(count) === running.length && parseNumber(total) === replicas.length && running.length < quorumSize,
  ),
  claim(
    'Nothing new can be saved until <number> run',
    ({ cluster }, count) => isQuorum(cluster, count) && cluster.running.length < cluster.quorumSize,
  ),
  claim(
    'Some may lie, so it takes <number> to save anything',
    ({ cluster }, count) => isPbft(cluster) && isQuorum(cluster, count),
  ),

  // Who reaches whom.
  claim('The network is cut', ({ cluster }) =>
    cluster.replicas.some((a) => cluster.replicas.some((b) => cluster.isBlocked(a, b))),
  ),
  claim('No side has a majority', ({ cluster }) => hasNoQuorumSide(cluster)),
  claim(
    'The network is cut, and no side has <number> running replicas',
    ({ cluster }, count) =>
      isQuorum(cluster, count) && hasNoQuorumSide(cluster) && cluster.running.length >= cluster.quorumSize,
  ),
  claim('All running replicas can hear it', ({ cluster, caption }) =>
    cluster.running.every((other) => !cluster.isBlocked(getSubject(cluster, caption), other)),
  ),
  claim('<names> (?:is|are) cut off from the leader', ({ cluster, caption }, names) => {
    const leader = getSubject(cluster, caption);
    const cutOff = cluster.running.filter(
      (other) => cluster.isBlocked(leader, other) && cluster.isBlocked(other, leader),
    );
    return namesExactly(names, idsOf(cutOff));
  }),
  claim('It lacks a two-way link with <names>', ({ cluster, caption }, names) =>
    namesExactly(
      names,
      idsOf(cluster.running.filter((other) => !cluster.hasTwoWayLink(getSubject(cluster, caption), other))),
    ),
  ),

  // Who leads.
  claim('<name> leads', ({ cluster }, name) => cluster.leadsQuorum(cluster.get(name))),
  claim(
    '<name> leads, and reaches a (majority|quorum)',
    ({ cluster }, name, noun) => cluster.leadsQuorum(cluster.get(name)) && isPbft(cluster) === (noun === 'quorum'),
  ),
  claim('Its messages keep the others patient', ({ cluster, caption }) => {
    const leader = getSubject(cluster, caption);
    return cluster.running.every(
      (other) =>
        other === leader ||
        (other.role === 'follower' && other.leader === leader.id && !cluster.isBlocked(leader, other)),
    );
  }),
  claim(
    'Each election begins a new (term|ballot), and this is \\1 <number>',
    ({ cluster, caption }, noun, term) =>
      getSubject(cluster, caption).term === parseNumber(term) &&
      isVoteNoun(cluster, noun === 'term' ? 'vote' : 'promise'),
  ),
  claim(
    'Stop the leader, or draw a line through the ring to cut the network',
    ({ cluster }) => !hasNoQuorumLeader(cluster),
  ),
  claim('It counts the votes of <names>', ({ cluster, caption }, names) =>
    namesExactly(
      names,
      [...new Set(getSubject(cluster, caption).voters.flat())].toSorted((a, b) => a - b),
    ),
  ),
  claim('Only voters count towards one', ({ cluster }) => !isPbft(cluster)),
  claim('No leader has a (?:majority|quorum)', ({ cluster }) => hasNoQuorumLeader(cluster)),
  claim(
    `<name> still thinks it leads, but ${AUDIENCE}`,
    ({ cluster }, name, names, verb) =>
      isStaleLeader(cluster, cluster.get(name)) && isAudience(cluster, cluster.get(name), names, verb),
  ),
  claim(
    '<name> still thinks it leads, but a newer (?:term|ballot) has begun',
    ({ cluster }, name) =>
      isStaleLeader(cluster, cluster.get(name)) && cluster.running.some(({ term }) => term > cluster.get(name).term),
  ),
  claim(
    '<name> still thinks it leads, but it is paused',
    ({ cluster }, name) => cluster.get(name).role === 'leader' && cluster.get(name).isPaused,
  ),

  // A new cluster.
  claim('<names> (?:is|are) new, and may not vote yet', ({ cluster }, names) => {
    const side = cluster.listSide(getSubject(cluster, names));
    return namesExactly(
      names,
      idsOf(side.filter(({ isRegistered }) => !isRegistered)).toSorted((a, b) => a - b),
    );
  }),
  claim(
    'A new replica must first meet <number> others, so a cluster cannot start with only <number>',
    ({ cluster, caption }, peers, count) =>
      parseNumber(peers) === REQUIRED_PEERS[cluster.replicas.length] &&
      parseNumber(count) === cluster.listSide(getSubject(cluster, caption)).length &&
      parseNumber(count) <= parseNumber(peers),
  ),

  // Elections.
  claim('Nobody leads', ({ cluster }) => listWithRole(cluster, 'leader').length === 0),
  claim('(?:All|The others) wait to hear from a leader', ({ cluster }) =>
    cluster.running.every(({ role }) => role === 'follower'),
  ),
  claim('A replica that loses patience asks for (vote|promise)s', ({ cluster }, noun) => isVoteNoun(cluster, noun)),
  claim('<names> ha(?:s|ve) lost patience, and asks? who would vote for (?:it|them)', ({ cluster }, names) =>
    namesExactly(names, listWithRole(cluster, 'precandidate')),
  ),
  claim(
    '<names> (?:asks the others for their|both ask for|all ask for) (vote|promise)s?',
    ({ cluster }, names, noun) => namesExactly(names, listWithRole(cluster, 'candidate')) && isVoteNoun(cluster, noun),
  ),
  claim(
    `<name> asks for (?:vote|promise)s, but ${AUDIENCE}`,
    ({ cluster }, name, names, verb) =>
      cluster.get(name).role.endsWith('candidate') && isAudience(cluster, cluster.get(name), names, verb),
  ),
  claim('Each replica has one vote per term', ({ cluster }) => isVoteNoun(cluster, 'vote')),
  claim('A higher ballot beats a lower one', ({ cluster }) => isVoteNoun(cluster, 'promise')),
  claim(
    'A leader needs at least <number> (vote|promise)s, its own included',
    ({ cluster }, count, noun) => isQuorum(cluster, count) && isVoteNoun(cluster, noun),
  ),
  claim(
    '<name> has the (vote|promise)s of a majority',
    ({ cluster }, name, noun) => hasJustWon(cluster, cluster.get(name)) && isVoteNoun(cluster, noun),
  ),
  claim('Now it leads', ({ cluster, caption }) => hasJustWon(cluster, getSubject(cluster, caption))),
  claim('Not all of the others know that yet', ({ cluster, caption }) => {
    const winner = getSubject(cluster, caption);
    return cluster.running.some(
      (other) => other !== winner && (other.leader !== winner.id || other.term !== winner.term),
    );
  }),

  // PBFT's views.
  claim(
    '<name> leads view <number>',
    ({ cluster }, name, view) => cluster.leadsQuorum(cluster.get(name)) && cluster.get(name).term === Number(view),
  ),
  claim(
    `<name> leads view <number> without a quorum: ${AUDIENCE}`,
    ({ cluster }, name, view, names, verb) =>
      cluster.get(name).role === 'leader' &&
      isPrimary(cluster, name, view) &&
      isAudience(cluster, cluster.get(name), names, verb),
  ),
  claim(
    'The leader of view <number>, <name>, has stopped',
    ({ cluster }, view, name) => isPrimary(cluster, name, view) && !cluster.get(name).isUp,
  ),
  claim('In view <number>, it is the turn of <name>', ({ cluster }, view, name) => isPrimary(cluster, name, view)),
  claim('There are no elections', ({ cluster }) => isPbft(cluster)),
  claim('If a write waits too long, the replicas ask for the next leader in turn', ({ cluster }) => isPbft(cluster)),
  claim('The others replace a leader only when a write waits too long', ({ cluster }) => isPbft(cluster)),
  claim('Write something', ({ cluster }) => {
    const hasWrittenSinceFault = cluster.history.some(
      ({ type, time }) => type === 'invoke' && time >= cluster.lastFaultAtUs,
    );
    return cluster.running.length > 0 && cluster.pendingRequests.length === 0 && !hasWrittenSinceFault;
  }),
  claim(
    'A new view begins only when <number> replicas have asked for it',
    ({ cluster }, count) => isPbft(cluster) && isQuorum(cluster, count),
  ),

  // Who holds which write.
  claim('<write> is saved', ({ cluster }, write) =>
    [...cluster.committed.values()].some(({ text }) => text === write.replace(' = ', '=')),
  ),
  claim(
    '<name> (?:copies|proposes) <write>(?: to the others)?',
    ({ cluster }, name, write) => cluster.leadsQuorum(cluster.get(name)) && isUnconfirmedAt(cluster.get(name), write),
  ),
  claim('<name> lacks the acknowledgements to confirm <write>', ({ cluster }, name, write) =>
    isUnconfirmedAt(cluster.get(name), write),
  ),
  claim(
    '<number> of <number> ha(?:s|ve) it, and saving needs <number>',
    ({ cluster, caption }, count, total, needed) =>
      parseNumber(count) === cluster.listHolders(getWrite(caption), getSubject(cluster, caption)).length &&
      parseNumber(total) === cluster.replicas.length &&
      isQuorum(cluster, needed),
  ),
  claim(
    'It is saved once <number> replicas have agreed twice: first on its place, and then to commit it',
    ({ cluster }, count) => isPbft(cluster) && isQuorum(cluster, count),
  ),
  claim('<write> has reached <names>', ({ cluster }, write, names) =>
    getNamed(cluster, names).every((replica) => cluster.listHolders(write).includes(replica)),
  ),
  claim('<write> waits at <name>', ({ cluster }, write, name) => {
    const { id, isUp, startedAtUs } = cluster.get(name);
    const isThatRequest = ({ key, value, index, time }: HistoryEvent): boolean =>
      `${key} = ${JSON.stringify(value)}` === write && cluster.targets.get(index) === id && time >= startedAtUs;
    return isUp && cluster.pendingRequests.some(isThatRequest);
  }),
  claim('The client has given up on <write>, which is not saved', ({ cluster }, write) => {
    const request = cluster.history.findLast(({ type, f }) => type === 'invoke' && f === 'write');
    const response = cluster.history.find(
      ({ process, index }) => process === request?.process && index > request.index,
    );
    return (
      `${request?.key} = ${JSON.stringify(request?.value)}` === write &&
      (response?.type === 'fail' || response?.type === 'info') &&
      ![...cluster.committed.values()].some(({ text }) => text === write.replace(' = ', '='))
    );
  }),
  claim(
    '<name> leads, and has no copy of it yet',
    ({ cluster, caption }, name) =>
      cluster.leadsQuorum(cluster.get(name)) && !cluster.listHolders(getWrite(caption)).includes(cluster.get(name)),
  ),
];

interface SideFacts extends Facts {
  /** The running replicas on this side of the cut. */
  readonly side: readonly Replica[];
  /** Whether a write there would be saved if the visitor changed nothing else. Undefined if that was not tried. */
  readonly savesWrite: boolean | undefined;
}

const isCount = ({ cluster, side }: SideFacts, count: string, total: string): boolean =>
  Number(count) === side.length && Number(total) === cluster.replicas.length;
const isPartlyCut = ({ cluster, side }: SideFacts): boolean =>
  side.some((a) => side.some((b) => cluster.isBlocked(a, b)));

/** The labels beside a cut, which do predict. */
export const SIDE_CLAIMS: readonly Claim<SideFacts>[] = [
  claim(
    '<number> of <number> goes on',
    (facts, count, total) => isCount(facts, count, total) && !isPartlyCut(facts) && facts.savesWrite !== false,
  ),
  claim('<number> of <number> partly cut', (facts, count, total) => isCount(facts, count, total) && isPartlyCut(facts)),
  claim('<number> of <number> writes wait', (facts, count, total) => {
    const { cluster, side, savesWrite } = facts;
    // Unless every replica votes, the label speaks only of the time until the next election.
    const isForGood = cluster.setup.variant !== 'joining' && cluster.setup.faultSource === 'none';
    return (
      isCount(facts, count, total) && !side.some((each) => cluster.leadsQuorum(each)) && !(isForGood && savesWrite)
    );
  }),
  claim(
    '<number> of <number> not started',
    (facts, count, total) =>
      isCount(facts, count, total) &&
      facts.side.filter(({ isRegistered }) => isRegistered).length < facts.cluster.quorumSize,
  ),
];

/** Whether the last event of the history has this type, client and operation. `request` is such as `strong read k1`. */
function isLastEvent({ history }: ClusterFacts, type: HistoryEvent['type'], client: string, request: string): boolean {
  const last = history.at(-1);
  return last?.type === type && String(last.process) === client && `${request} `.includes(`${last.f} ${last.key} `);
}

/** The claims for the protocols that are shown as text. */
export const CLIENT_CLAIMS: readonly Claim<Facts>[] = [
  claim('No client has asked for anything yet', ({ cluster }) => cluster.history.length === 0),
  claim(
    'Click a replica to stop it, or draw a line through the ring to cut the network',
    ({ cluster }) => cluster.replicas.length > 0,
  ),
  claim('Client (\\d+) asks: (.*)', ({ cluster }, client, request) => isLastEvent(cluster, 'invoke', client, request)),
  claim('Client (\\d+) has its answer to (.*?): (.*)', ({ cluster }, client, request, answer) => {
    const { f, value } = cluster.history.at(-1) as HistoryEvent;
    const { v: readValue } = value as { readonly v?: unknown };
    const isShown =
      readValue === undefined ||
      JSON.stringify(readValue ?? 'nothing')
        .replace(/^"|"$/g, '')
        .startsWith(answer.replace('…', ''));
    return isLastEvent(cluster, 'ok', client, request) && f !== 'write' && isShown;
  }),
  claim('Client (\\d+) hears that (.*) has succeeded', ({ cluster }, client, request) =>
    isLastEvent(cluster, 'ok', client, request),
  ),
  claim('Client (\\d+) hears that (.*) has failed', ({ cluster }, client, request) =>
    isLastEvent(cluster, 'fail', client, request),
  ),
  claim('Client (\\d+) gives up', ({ cluster: { history } }, client) => String(history.at(-1)?.process) === client),
  claim('It does not know whether (.*) happened', ({ cluster }, request) =>
    isLastEvent(cluster, 'info', String(cluster.history.at(-1)?.process), request),
  ),
  claim('Requests so far: (.*)', ({ cluster }, counts) => {
    const count = (word: string): number => Number(new RegExp(`(\\d+) ${word}`).exec(counts)?.[1] ?? 0);
    const countEvents = (wanted: string): number => cluster.history.filter(({ type }) => type === wanted).length;
    return (
      count('answered') === countEvents('ok') &&
      count('failed') === countEvents('fail') &&
      count('unknown') === countEvents('info') &&
      count('waiting') === cluster.pendingRequests.length
    );
  }),
];

function findInvocation({ history }: ClusterFacts, response: HistoryEvent): HistoryEvent {
  return history.findLast(
    ({ index, process }) => index < response.index && process === response.process,
  ) as HistoryEvent;
}

/** Lists the events of Ann or Ben; by default, of both. */
const listEventsOf = ({ history }: ClusterFacts, name?: string): HistoryEvent[] =>
  history.filter(({ process }) => name === undefined || name === ['Ann', 'Ben'][process % CLIENT_COUNT]);
const listConfirmations = (cluster: ClusterFacts, name?: string): HistoryEvent[] =>
  listEventsOf(cluster, name).filter(({ type, f }) => type === 'ok' && f === 'cas');
const getWrittenValue = ({ value }: HistoryEvent): number => (value as number[])[1] as number;

/** Lists the reads that began after a write was confirmed, and returned a smaller number. */
function listStaleReads(cluster: ClusterFacts, write: HistoryEvent): HistoryEvent[] {
  return cluster.history.filter(
    (read) =>
      read.type === 'ok' &&
      read.f === 'read' &&
      read.index > write.index &&
      Number(read.value) < getWrittenValue(write) &&
      findInvocation(cluster, read).time > write.time,
  );
}

const isLost = (cluster: ClusterFacts, write: HistoryEvent): boolean => listStaleReads(cluster, write).length > 0;
const hasBug = ({ setup }: ClusterFacts): boolean => setup.bug !== undefined;

export const DARE_CLAIMS: readonly Claim<Facts>[] = [
  claim('The number went back to <number>', ({ cluster }, number) =>
    listConfirmations(cluster).some((write) =>
      listStaleReads(cluster, write).some(({ value }) => Number(value) === Number(number)),
    ),
  ),
  claim('<name> said “<number> is saved” before a majority had a copy', ({ cluster }, name, number) =>
    listConfirmations(cluster).some(
      (write) =>
        getWrittenValue(write) === Number(number) &&
        cluster.targets.get(findInvocation(cluster, write).index) === cluster.get(name).id &&
        (cluster.copiesAtConfirmation.get(Number(number)) ?? 0) < cluster.quorumSize,
    ),
  ),
  claim('<name> finds its data damaged, and stops itself', ({ cluster }, name) => cluster.get(name).hasStoppedItself),
  claim(
    '<number> of 5 (?:is|are) running, which is not a majority',
    ({ cluster: { running, quorumSize } }, count) => Number(count) === running.length && running.length < quorumSize,
  ),
  claim('No side of the cut has a majority', ({ cluster }) => hasNoQuorumSide(cluster)),
  claim('Nobody leads', ({ cluster }) => listWithRole(cluster, 'leader').length === 0),
  claim(
    'The computers must elect a leader to save the next number',
    ({ cluster }) => listWithRole(cluster, 'leader').length === 0,
  ),
  claim('<name> still thinks it leads, but has no majority', ({ cluster }, name) =>
    isStaleLeader(cluster, cluster.get(name)),
  ),
  claim('<name> wins the votes of a majority', ({ cluster }, name) => hasJustWon(cluster, cluster.get(name))),
  claim('Does it have the last number', ({ cluster }) => hasBug(cluster)),
  claim('Any majority includes somebody who has the last saved number', ({ cluster }) => {
    const lastValue = Math.max(...listConfirmations(cluster).map(getWrittenValue));
    return cluster.listHolders(`x = ${lastValue}`).length >= cluster.quorumSize;
  }),
  claim(
    'With the bug, <name> says “saved” at once and sends the copies later',
    ({ cluster }, name) => hasBug(cluster) && cluster.leadsQuorum(cluster.get(name)),
  ),
  claim('Stop it between those two steps', ({ cluster }) => hasBug(cluster)),
  claim('Ann and Ben write the next number in turn', ({ cluster }) => !hasNoQuorumLeader(cluster)),
  claim(
    '<name> says “saved” only when a majority, <number> of 5, has a copy',
    ({ cluster }, name, count) =>
      cluster.leadsQuorum(cluster.get(name)) &&
      isQuorum(cluster, count) &&
      [...cluster.copiesAtConfirmation.values()].every((copies) => copies >= cluster.quorumSize),
  ),
  claim(
    'Only the side with a majority can save the next number',
    ({ cluster }) => !hasBug(cluster) && !hasNoQuorumSide(cluster),
  ),
  claim('(Ann|Ben):? waits(?: … .*)?', ({ cluster }, name) => {
    const last = listEventsOf(cluster, name).at(-1);
    return last !== undefined && !listConfirmations(cluster).includes(last);
  }),
  claim('(Ann|Ben): writes <number> … .*', ({ cluster }, name, number) => {
    const last = listEventsOf(cluster, name).at(-1);
    return last?.type === 'invoke' && getWrittenValue(last) === Number(number);
  }),
  claim('(Ann|Ben): <number> is saved', ({ cluster }, name, number) =>
    listConfirmations(cluster, name).some(
      (write) => getWrittenValue(write) === Number(number) && !isLost(cluster, write),
    ),
  ),
  claim('(Ann|Ben): You said <number> was saved!', ({ cluster }, name, number) =>
    listConfirmations(cluster, name).some(
      (write) => getWrittenValue(write) === Number(number) && isLost(cluster, write),
    ),
  ),
  claim(
    '(?:You|I|Somebody) (injected a bug(?: and|,) )?stopped <number> leaders?(?: and (lost .*))?',
    ({ cluster }, bug, count, losses) =>
      (bug !== undefined) === hasBug(cluster) &&
      Number(count) === cluster.stoppedLeaderCount &&
      (losses === undefined || isLossCount(cluster, losses)),
  ),
  claim('They (lost .*)', ({ cluster }, losses) => isLossCount(cluster, losses)),
  claim('Can you', () => true),
];

function isLossCount(cluster: ClusterFacts, text: string): boolean {
  const writes = listConfirmations(cluster);
  const lostWrites = writes.filter((write) => isLost(cluster, write));
  return text.startsWith(`lost ${lostWrites.length} of ${writes.length} write`);
}
