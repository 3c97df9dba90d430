/**
 * Colluding Byzantine members that support every side: they vote for whatever anybody has proposed, as primaries
 * propose two batches for one number, and begin one view from several quorums. It is what two quorums must not fall
 * for.
 */
import type { NewView, ViewChange, Vote } from '../../../consensus/pbft/index.ts';
import { CLIENT, type PbftCluster } from './manual-cluster.ts';

/** An integer in [0, bound). */
export type Below = (bound: number) => number;

/** Of the latest proposals; older ones have been decided. */
const REMEMBERED = 12;

export class Colluders {
  readonly #cluster: PbftCluster;
  readonly #byzantine: readonly number[];
  readonly #below: Below;
  /** By what they say: a digest for a number in a view. */
  #proposed = new Map<string, Vote>();
  /** By view and member. */
  readonly #changes = new Map<number, Map<number, ViewChange>>();
  #heard = 0;
  #requests = 0;

  constructor(cluster: PbftCluster, byzantine: readonly number[], below: Below) {
    this.#cluster = cluster;
    this.#byzantine = byzantine;
    this.#below = below;
  }

  act(): void {
    this.#listen();
    for (const faulty of this.#byzantine) {
      this.#voteForAll(faulty);
      for (const [view, changes] of [...this.#changes].slice(-3)) this.#beginTwice(faulty, view, changes);
      this.#proposeTwice(faulty);
    }
  }

  /** Some of the correct members. */
  some(): number[] {
    return this.#cluster.ids.filter((id) => !this.#byzantine.includes(id) && this.#below(3) > 0);
  }

  #listen(): void {
    for (const { message } of this.#cluster.heard.slice(this.#heard)) {
      if (message.type === 'prepare' || message.type === 'commit') this.#note(message);
      if (message.type === 'proposal') this.#note(message.prePrepare);
      if (message.type === 'newView') for (const vote of message.prePrepares) this.#note(vote);
      if (message.type !== 'viewChange') continue;
      const changes = this.#changes.get(message.view) ?? new Map<number, ViewChange>();
      this.#changes.set(message.view, changes.set(message.member, message));
    }
    this.#heard = this.#cluster.heard.length;
  }

  #note(vote: Vote): void {
    this.#proposed.set(`${vote.view}:${vote.sequence}:${vote.digest}`, vote);
    this.#proposed = new Map([...this.#proposed].slice(-REMEMBERED));
  }

  #voteForAll(member: number): void {
    const proofs = this.#cluster.proofs(member);
    for (const { view, sequence, digest } of this.#proposed.values()) {
      for (const type of ['prepare', 'commit'] as const)
        this.#cluster.tell(proofs.sign<Vote>({ type, member, view, sequence, digest }), this.some());
    }
  }

  /** From what different quorums have said: one may know of what another one does not. */
  #beginTwice(member: number, view: number, changes: ReadonlyMap<number, ViewChange>): void {
    const proofs = this.#cluster.proofs(member);
    if (proofs.primaryOf(view) !== member) return;
    const nothing = { type: 'viewChange', view, stable: 0, proof: [], prepared: [] } as const;
    const own = this.#byzantine.map((faulty) =>
      this.#cluster.proofs(faulty).sign<ViewChange>({ ...nothing, member: faulty }),
    );
    for (let times = 0; times < 2; times++) {
      const viewChanges = [...changes.values(), ...own];
      while (viewChanges.length > proofs.quorum) viewChanges.splice(this.#below(viewChanges.length), 1);
      const { stable, digests } = proofs.beginning(viewChanges);
      const prePrepares = digests.map((digest, i) =>
        proofs.sign<Vote>({ type: 'prePrepare', member, view, sequence: stable + 1 + i, digest }),
      );
      for (const vote of prePrepares) this.#note(vote);
      const newView = proofs.sign<NewView>({ type: 'newView', member, view, viewChanges, prePrepares });
      this.#cluster.tell(newView, this.some());
    }
  }

  #proposeTwice(member: number): void {
    const proofs = this.#cluster.proofs(member);
    const last = [...this.#proposed.values()].reduce((most, { view }) => Math.max(most, view), 0);
    const highest = [...this.#proposed.values()].reduce((most, { sequence }) => Math.max(most, sequence), 1);
    for (const view of [last, last + 1].filter((each) => proofs.primaryOf(each) === member)) {
      for (const sequence of [highest, highest + 1, highest, highest + 1]) {
        const batch = [this.#cluster.request(CLIENT + 1, ++this.#requests, 'x', this.#requests)];
        const digest = proofs.digestOf(batch);
        const prePrepare = proofs.sign<Vote>({ type: 'prePrepare', member, view, sequence, digest });
        this.#note(prePrepare);
        this.#cluster.tell({ type: 'proposal', prePrepare, batch }, this.some());
      }
    }
  }
}
