/**
 * Colluding Byzantine members that vote for every proposal. As primaries, they propose two batches for one sequence
 * number, and start the same view from different quorums. Quorum intersection must keep the correct members in
 * agreement.
 */
import type { NewView, ViewChange, Vote } from '../../../consensus/pbft/index.ts';
import { CLIENT, type PbftCluster } from './manual-cluster.ts';

/** Returns a random integer in [0, bound). */
export type RandomBelow = (bound: number) => number;

/** How many recent proposals are kept. Older ones have been decided. */
const MAX_REMEMBERED = 12;

export class Colluders {
  readonly #cluster: PbftCluster;
  readonly #byzantine: readonly number[];
  readonly #randomBelow: RandomBelow;
  /** Recent proposals, by view, sequence number and digest. */
  #proposed = new Map<string, Vote>();
  /** View changes, by view and member. */
  readonly #viewChanges = new Map<number, Map<number, ViewChange>>();
  #seenCount = 0;
  #requests = 0;

  constructor(cluster: PbftCluster, byzantine: readonly number[], randomBelow: RandomBelow) {
    this.#cluster = cluster;
    this.#byzantine = byzantine;
    this.#randomBelow = randomBelow;
  }

  act(): void {
    this.#listen();
    for (const faulty of this.#byzantine) {
      this.#voteForAll(faulty);
      for (const [view, changes] of [...this.#viewChanges].slice(-3)) this.#sendTwoNewViews(faulty, view, changes);
      this.#proposeTwice(faulty);
    }
  }

  /** Returns a random subset of the correct members. */
  some(): number[] {
    return this.#cluster.ids.filter((id) => !this.#byzantine.includes(id) && this.#randomBelow(3) > 0);
  }

  #listen(): void {
    for (const { message } of this.#cluster.heard.slice(this.#seenCount)) {
      if (message.type === 'prepare' || message.type === 'commit') this.#remember(message);
      if (message.type === 'proposal') this.#remember(message.prePrepare);
      if (message.type === 'newView') for (const vote of message.prePrepares) this.#remember(vote);
      if (message.type !== 'viewChange') continue;
      const changes = this.#viewChanges.get(message.view) ?? new Map<number, ViewChange>();
      this.#viewChanges.set(message.view, changes.set(message.member, message));
    }
    this.#seenCount = this.#cluster.heard.length;
  }

  #remember(vote: Vote): void {
    this.#proposed.set(`${vote.view}:${vote.sequence}:${vote.digest}`, vote);
    this.#proposed = new Map([...this.#proposed].slice(-MAX_REMEMBERED));
  }

  #voteForAll(member: number): void {
    const proofs = this.#cluster.proofs(member);
    for (const { view, sequence, digest } of this.#proposed.values()) {
      for (const type of ['prepare', 'commit'] as const)
        this.#cluster.tell(proofs.sign<Vote>({ type, member, view, sequence, digest }), this.some());
    }
  }

  /** Sends two new views built from different quorums, which may contain different prepared batches. */
  #sendTwoNewViews(member: number, view: number, changes: ReadonlyMap<number, ViewChange>): void {
    const proofs = this.#cluster.proofs(member);
    if (proofs.primaryOf(view) !== member) return;
    const emptyViewChange = { type: 'viewChange', view, stable: 0, proof: [], prepared: [] } as const;
    const own = this.#byzantine.map((faulty) =>
      this.#cluster.proofs(faulty).sign<ViewChange>({ ...emptyViewChange, member: faulty }),
    );
    for (let times = 0; times < 2; times++) {
      const viewChanges = [...changes.values(), ...own];
      while (viewChanges.length > proofs.quorum) viewChanges.splice(this.#randomBelow(viewChanges.length), 1);
      const { stable, digests } = proofs.beginning(viewChanges);
      const prePrepares = digests.map((digest, i) =>
        proofs.sign<Vote>({ type: 'prePrepare', member, view, sequence: stable + 1 + i, digest }),
      );
      for (const vote of prePrepares) this.#remember(vote);
      const newView = proofs.sign<NewView>({ type: 'newView', member, view, viewChanges, prePrepares });
      this.#cluster.tell(newView, this.some());
    }
  }

  #proposeTwice(member: number): void {
    const proofs = this.#cluster.proofs(member);
    const last = [...this.#proposed.values()].reduce((max, { view }) => Math.max(max, view), 0);
    const highest = [...this.#proposed.values()].reduce((max, { sequence }) => Math.max(max, sequence), 1);
    for (const view of [last, last + 1].filter((each) => proofs.primaryOf(each) === member)) {
      for (const sequence of [highest, highest + 1, highest, highest + 1]) {
        const batch = [this.#cluster.request(CLIENT + 1, ++this.#requests, 'x', this.#requests)];
        const digest = proofs.digestOf(batch);
        const prePrepare = proofs.sign<Vote>({ type: 'prePrepare', member, view, sequence, digest });
        this.#remember(prePrepare);
        this.#cluster.tell({ type: 'proposal', prePrepare, batch }, this.some());
      }
    }
  }
}
