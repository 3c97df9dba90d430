/**
 * Colluding Byzantine members that vote for every proposal. As primary, a colluder proposes two batches for one
 * sequence number. It also sends conflicting new-view messages, built from different quorums. Quorum intersection must
 * keep the correct members in agreement.
 */
import type { NewView, ViewChange, Vote } from '../../../../src/consensus/pbft/index.ts';
import { FIRST_CLIENT_ID, type PbftCluster } from '../../../../src/verification/protocols/pbft/manual-cluster.ts';

/** Returns a random integer in [0, bound). */
export type RandomBelow = (bound: number) => number;

/** How many recent proposals the colluders keep voting for. Older ones are assumed to be decided. */
const MAX_RECENT_PROPOSALS = 12;

export class Colluders {
  readonly #cluster: PbftCluster;
  readonly #byzantineMembers: readonly number[];
  readonly #randomBelow: RandomBelow;
  /** Recent proposals, by view, sequence number and digest. */
  #recentProposals = new Map<string, Vote>();
  /** View changes, by view and member. */
  readonly #viewChanges = new Map<number, Map<number, ViewChange>>();
  #inboxOffset = 0;
  #requestCount = 0;

  constructor(cluster: PbftCluster, byzantine: readonly number[], randomBelow: RandomBelow) {
    this.#cluster = cluster;
    this.#byzantineMembers = byzantine;
    this.#randomBelow = randomBelow;
  }

  act(): void {
    this.#readNewMessages();
    for (const byzantineMember of this.#byzantineMembers) {
      this.#voteForAll(byzantineMember);
      for (const [view, changes] of [...this.#viewChanges].slice(-3))
        this.#sendTwoNewViews(byzantineMember, view, changes);
      this.#proposeTwice(byzantineMember);
    }
  }

  /** Returns a random subset of the correct members. */
  pickCorrectMembers(): number[] {
    return this.#cluster.ids.filter((id) => !this.#byzantineMembers.includes(id) && this.#randomBelow(3) > 0);
  }

  #readNewMessages(): void {
    for (const { message } of this.#cluster.byzantineInbox.slice(this.#inboxOffset)) {
      if (message.type === 'prepare' || message.type === 'commit') this.#remember(message);
      if (message.type === 'proposal') this.#remember(message.prePrepare);
      if (message.type === 'newView') for (const vote of message.prePrepares) this.#remember(vote);
      if (message.type !== 'viewChange') continue;
      const changes = this.#viewChanges.get(message.view) ?? new Map<number, ViewChange>();
      this.#viewChanges.set(message.view, changes.set(message.member, message));
    }
    this.#inboxOffset = this.#cluster.byzantineInbox.length;
  }

  #remember(vote: Vote): void {
    this.#recentProposals.set(`${vote.view}:${vote.sequence}:${vote.digest}`, vote);
    this.#recentProposals = new Map([...this.#recentProposals].slice(-MAX_RECENT_PROPOSALS));
  }

  #voteForAll(member: number): void {
    const proofs = this.#cluster.proofs(member);
    for (const { view, sequence, digest } of this.#recentProposals.values()) {
      for (const type of ['prepare', 'commit'] as const)
        this.#cluster.broadcast(proofs.sign<Vote>({ type, member, view, sequence, digest }), this.pickCorrectMembers());
    }
  }

  /**
   * Sends two new-view messages for the same view. They are built from different quorums, so they may contain different
   * prepared batches.
   */
  #sendTwoNewViews(member: number, view: number, changes: ReadonlyMap<number, ViewChange>): void {
    const proofs = this.#cluster.proofs(member);
    if (proofs.getPrimary(view) !== member) return;
    const emptyViewChange = { type: 'viewChange', view, stable: 0, proof: [], prepared: [] } as const;
    const byzantineViewChanges = this.#byzantineMembers.map((byzantineMember) =>
      this.#cluster.proofs(byzantineMember).sign<ViewChange>({ ...emptyViewChange, member: byzantineMember }),
    );
    for (let attempt = 0; attempt < 2; attempt++) {
      const viewChanges = [...changes.values(), ...byzantineViewChanges];
      while (viewChanges.length > proofs.quorum) viewChanges.splice(this.#randomBelow(viewChanges.length), 1);
      const { stableSequence, digests } = proofs.computeViewStart(viewChanges);
      const prePrepares = digests.map((digest, i) =>
        proofs.sign<Vote>({ type: 'prePrepare', member, view, sequence: stableSequence + 1 + i, digest }),
      );
      for (const vote of prePrepares) this.#remember(vote);
      const newView = proofs.sign<NewView>({ type: 'newView', member, view, viewChanges, prePrepares });
      this.#cluster.broadcast(newView, this.pickCorrectMembers());
    }
  }

  #proposeTwice(member: number): void {
    const proofs = this.#cluster.proofs(member);
    const highestView = [...this.#recentProposals.values()].reduce((max, { view }) => Math.max(max, view), 0);
    const highestSequence = [...this.#recentProposals.values()].reduce(
      (max, { sequence }) => Math.max(max, sequence),
      1,
    );
    for (const view of [highestView, highestView + 1].filter((each) => proofs.getPrimary(each) === member)) {
      for (const sequence of [highestSequence, highestSequence + 1, highestSequence, highestSequence + 1]) {
        const batch = [this.#cluster.request(FIRST_CLIENT_ID + 1, ++this.#requestCount, 'x', this.#requestCount)];
        const digest = proofs.digestBatch(batch);
        const prePrepare = proofs.sign<Vote>({ type: 'prePrepare', member, view, sequence, digest });
        this.#remember(prePrepare);
        this.#cluster.broadcast({ type: 'proposal', prePrepare, batch }, this.pickCorrectMembers());
      }
    }
  }
}
