import { AssertionError } from '../../base/assert.ts';
import type { ClusterIdentity } from '../cluster-identity.ts';
import type { ReplicaContext } from '../replica-context.ts';
import type { SuspectLog } from '../suspect-log.ts';
import type { Election } from './election.ts';
import type { Membership } from './membership.ts';
import type { MessageOf, RaftMessage } from './message.ts';
import type { RaftLog } from './raft-log.ts';
import type { RaftRules } from './rules.ts';

/** The round number of a message that needs no reply: it only announces a new commit index. */
export const NO_REPLY = 0;

export interface AppendEntriesOptions {
  readonly context: ReplicaContext<RaftMessage>;
  readonly clusterIdentity: ClusterIdentity;
  readonly election: Election;
  readonly log: RaftLog;
  readonly membership: Membership;
  readonly suspectLog: SuspectLog;
  /** The protocol's decisions, which tests replace to inject bugs. */
  readonly rules: RaftRules;
  /** Whether a snapshot is replacing the log. */
  readonly isInstalling: () => boolean;
  /** Commits, and applies, everything up to `index`. */
  readonly commit: (index: number) => void;
}

/**
 * The receiver implementation of "AppendEntries RPC" in Figure 2 of the Raft paper. The steps are numbered as in the
 * paper.
 */
export class AppendEntries {
  readonly #options: AppendEntriesOptions;

  constructor(options: AppendEntriesOptions) {
    this.#options = options;
  }

  onAppend(from: number, message: MessageOf<'append'>, leaderClusterId: number | undefined): void {
    const { context, clusterIdentity, election, log, membership, rules, isInstalling, commit } = this.#options;
    const { previousIndex, previousTerm, entries, round } = message;

    // 1. Reply false if term < currentTerm (§5.1).
    if (this.rejectIfStaleTerm(from, message.term)) return;
    election.followLeader(from);
    if (!this.#options.suspectLog.mayAcknowledge(message.term)) return;
    // While a snapshot is being installed, the consistency check is impossible, so ignore the message. The exception is
    // a heartbeat without entries or a previous index: it needs no check, and the reply shows that this member is up.
    if (isInstalling() && (previousIndex > 0 || entries.length > 0)) return;

    // 2. Reply false if log doesn't contain an entry at prevLogIndex whose term matches prevLogTerm (§5.3).
    const conflict = this.#findConflict(previousIndex, previousTerm);
    if (conflict !== null) {
      const reply = { type: 'conflict', term: election.term, round, previousIndex, ...conflict } as const;
      return context.sendOnceDurable(from, reply);
    }

    if (previousIndex > 0 || entries.length > 0) clusterIdentity.adoptLeaderId(leaderClusterId);
    for (const entry of entries) {
      if (entry.index === log.firstIndex - 1 && entry.term !== log.termAt(entry.index)) throw dataDiffersError();
      if (entry.index < log.firstIndex) continue; // The entry is compacted, so it was committed.
      // 3. If an existing entry conflicts with a new one (same index but different terms), delete the existing entry
      //    and all that follow it (§5.3).
      const existingTerm = log.termAt(entry.index);
      if (existingTerm !== undefined && rules.mayTruncate(existingTerm, entry.term)) this.#truncateFrom(entry.index);
      // 4. Append any new entries not already in the log.
      if (entry.index <= log.lastIndex) continue;
      log.append(entry);
      membership.append(entry);
    }

    // 5. If leaderCommit > commitIndex, set commitIndex = min(leaderCommit, index of last new entry).
    const matchIndex = rules.matchIndex(previousIndex, entries.length, log.lastIndex);
    const commitIndex = rules.followerCommit(message.commitIndex, matchIndex);
    if (commitIndex > context.commitIndex) commit(commitIndex);

    if (round === NO_REPLY && entries.length === 0) return;
    context.sendOnceDurable(from, { type: 'appended', term: election.term, round, matchIndex });
  }

  /**
   * Step 1 of both AppendEntries and InstallSnapshot (Figure 13). Rejects a message from an older term, and returns
   * true in that case. The reply makes the stale leader step down. Without a reply, pre-vote and check-quorum could
   * keep that leader from ever learning of the newer term (zoo rule R11).
   */
  rejectIfStaleTerm(from: number, term: number): boolean {
    const { context, election } = this.#options;
    if (term >= election.term) return false;
    const noHint = { round: 0, previousIndex: 0, hintTerm: 0, hintIndex: 0 };
    context.sendOnceDurable(from, { type: 'conflict', term: election.term, ...noHint });
    return true;
  }

  /**
   * Step 2. Returns null if the logs agree at `index`. Otherwise returns a hint that lets the leader back up a whole
   * term at a time (end of §5.3).
   */
  #findConflict(index: number, term: number): { readonly hintTerm: number; readonly hintIndex: number } | null {
    const { log, rules } = this.#options;
    const compactedIndex = log.firstIndex - 1;
    if (index < compactedIndex) return null; // A compacted entry was committed, so the leader has it too.
    const existingTerm = log.termAt(index);
    if (existingTerm === undefined) return { hintTerm: 0, hintIndex: log.lastIndex + 1 };
    if (!rules.conflicts(existingTerm, term)) return null;
    if (index === compactedIndex) throw dataDiffersError();
    return { hintTerm: existingTerm, hintIndex: log.firstIndexOfTerm(index) };
  }

  /** Step 3. A committed entry can conflict only if a member has lost or replaced its data. */
  #truncateFrom(index: number): void {
    const { context, log, membership } = this.#options;
    if (index <= context.commitIndex) throw dataDiffersError();
    log.truncateFrom(index);
    membership.truncateFrom(index);
  }
}

/**
 * Reports that members hold different committed data. A correct implementation never causes this, so the simulator's
 * checkers treat it as a bug.
 */
function dataDiffersError(): AssertionError {
  const message =
    'The leader has a different entry where this member has a committed one, so their data differ. Either the members were restored ' +
    'from different backups, or only some were restored: in that case, restore all of them from one file, with the same options. Or the disks of other members have lost ' +
    'acknowledged writes, which this member may still have: in that case, copy every data directory before you replace a member.';
  return Object.assign(new AssertionError(message), { code: 'DataDiffers' });
}
