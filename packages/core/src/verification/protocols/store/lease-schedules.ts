/**
 * Scripted event sequences (schedules) that test read leases in any leader-based protocol. In each schedule, a new
 * leader acknowledges a write while the old leader still believes that it leads. The schedule throws a `Violation` if
 * the old leader then serves a stale read.
 */

import { text, utf8 } from '../../../base/bytes.ts';
import { Violation } from '../../simulation/errors.ts';
import type { Recording } from '../zoo/recording.ts';
import { withRecording } from '../zoo/store-recording.ts';
import type { StoreCluster } from './cluster.ts';

/** The minimum election timeout; see FAST_TIMING. */
const ELECTION_TIMEOUT_US = 100_000;
const KEY = utf8('k');

export interface LeaseScheduleOptions<Message extends { readonly type: string }, InjectedBug> {
  /** Returns a three-member cluster with lease reads enabled. */
  readonly newCluster: (bug: InjectedBug, seed: number) => StoreCluster<Message>;
  /** The message type that requests a vote (Raft) or a promise (Paxos). */
  readonly voteRequestType: Message['type'];
  /** Whether this message is the first one of an election. Default: true for every vote request. */
  readonly startsCampaign?: (message: Message) => boolean;
  /** The message type with which a follower responds to its leader. */
  readonly responseType: Message['type'];
}

type Schedule<InjectedBug> = (bug: InjectedBug, seed: number, recording?: Recording) => void;

export function leaseSchedules<Message extends { readonly type: string }, InjectedBug>({
  newCluster,
  voteRequestType,
  startsCampaign = ({ type }) => type === voteRequestType,
  responseType,
}: LeaseScheduleOptions<Message, InjectedBug>) {
  /** Returns a cluster in which member 1 leads, holds a read lease and has written "old". */
  const startWithLease = (bug: InjectedBug, seed: number, recording?: Recording): StoreCluster<Message> => {
    const cluster = withRecording(newCluster(bug, seed), recording);
    cluster.runUntil(() => cluster.status().every((status) => status?.registered === true), 3_000_000);
    cluster.filter = (from, _, { type }) => (type === voteRequestType && from !== 1 ? 'drop' : 'deliver');
    cluster.runUntil(() => cluster.member(1).status()?.role === 'leader', 3_000_000);
    cluster.filter = null;
    cluster.propose(1, { type: 'put', key: KEY, value: utf8('old') });
    cluster.run(ELECTION_TIMEOUT_US);
    return cluster;
  };

  /**
   * Member 3 restarts just after a heartbeat from leader 1. Member 2 is cut off from the leader, and asks member 3 for
   * a vote.
   */
  const restart: Schedule<InjectedBug> = (bug, seed, recording) => {
    const cluster = startWithLease(bug, seed, recording);
    cluster.partition([1], [2]);
    let isVoteRequestHeld = false;
    cluster.filter = (from, to, message) => {
      if (!startsCampaign(message) || from !== 2 || to !== 3) return 'deliver';
      isVoteRequestHeld = true;
      return 'hold';
    };
    cluster.runUntil(() => isVoteRequestHeld, 4 * ELECTION_TIMEOUT_US);
    cluster.crash(3);
    cluster.restart(3);
    cluster.partition([1], [3]);
    cluster.runUntil(() => (cluster.member(3).status()?.term ?? 0) > 0, ELECTION_TIMEOUT_US / 4);
    cluster.filter = null;
    cluster.releaseHeld();
    checkNoStaleRead(cluster);
  };

  /** Leader 1 asks member 2 to take over, and is partitioned before it hears of the election. */
  const leadershipTransfer: Schedule<InjectedBug> = (bug, seed, recording) => {
    const cluster = startWithLease(bug, seed, recording);
    cluster.filter = (_, to, { type }) => (type === voteRequestType && to === 1 ? 'drop' : 'deliver');
    cluster.transferLeadership(1, 2);
    cluster.runUntil(() => cluster.member(2).status()?.role === 'candidate', ELECTION_TIMEOUT_US / 4);
    cluster.partition([1], [2, 3]);
    checkNoStaleRead(cluster);
  };

  /** Member 3's last response to leader 1 is delayed until member 3's election timer is about to expire. */
  const lateResponse: Schedule<InjectedBug> = (bug, seed, recording) => {
    const cluster = startWithLease(bug, seed, recording);
    cluster.partition([1], [2]);
    cluster.run(10_000);
    cluster.filter = (from, to, { type }) => (from === 3 && to === 1 && type === responseType ? 'hold' : 'deliver');
    cluster.run(15_000);
    cluster.blockOneWay(1, 3);
    cluster.run(ELECTION_TIMEOUT_US - 10_000);
    cluster.releaseHeld();
    cluster.filter = null;
    cluster.run(5_000);
    cluster.partition([1], [2, 3]);
    cluster.runUntil(() => cluster.member(2).status()?.role === 'leader', ELECTION_TIMEOUT_US / 2);
    checkNoStaleRead(cluster);
  };

  return { restart, handOver: leadershipTransfer, lateResponse };
}

/** Member 2 leads and acknowledges "new". After that, a read from member 1 must not return "old". */
function checkNoStaleRead<Message>(cluster: StoreCluster<Message>): void {
  if (!cluster.runUntil(() => cluster.member(2).status()?.role === 'leader', ELECTION_TIMEOUT_US / 4)) return;
  const write = cluster.propose(2, { type: 'put', key: KEY, value: utf8('new') });
  if (!cluster.runUntil(() => cluster.outcome(write).type === 'applied', ELECTION_TIMEOUT_US / 4)) return;
  const read = cluster.read(1, { type: 'range', key: KEY });
  cluster.run(5_000);
  const outcome = cluster.outcome(read);
  if (outcome.type !== 'answer' || outcome.answer.type !== 'ok' || outcome.answer.response.type !== 'range') return;
  const [entry] = outcome.answer.response.kvs;
  if (entry === undefined || text(entry.value) !== 'old') return;
  const description = 'a read at member 1 gave "old" after member 2 had acknowledged "new"';
  throw new Violation('Linearizability', description, cluster.nowUs);
}
