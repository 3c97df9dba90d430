/**
 * View changes, which replace a primary that makes no progress (PBFT paper, §4.4, §4.5.2). A member "leaves" a view by
 * sending VIEW-CHANGE:
 *
 *   in view v ── a request waits too long, or f + 1 others have left ──► waiting for view v + 1
 *   waiting ── a quorum has left v: timer starts ── NEW-VIEW in time ──► in view v + 1 ── else ──► waiting for v + 2
 */
import { type FieldSerializer, map, SerializableState, varint, varintOr } from '../codecs.ts';
import { signedCodec } from './codec.ts';
import type { Context } from './context.ts';
import type { Certificate, Checkpoint, NewView, ViewChange, Vote } from './message.ts';
import type { PbftTiming } from './options.ts';

export interface ViewsHooks {
  /** Returns the contents of this member's VIEW-CHANGE message (§4.4: n, C and P). */
  readonly viewChangeContents: () => {
    readonly stable: number;
    readonly proof: readonly Checkpoint[];
    readonly prepared: readonly Certificate[];
  };
  readonly onViewLeft: () => void;
  readonly onViewEntered: (newView: NewView) => void;
}

export class Views extends SerializableState {
  readonly #context: Context;
  readonly #hooks: ViewsHooks;
  readonly #timing: PbftTiming;
  #view = 0;
  #isActive = true;
  /** The NEW-VIEW that started the current view. Null in the first view and during a view change. */
  #newView: NewView | null = null;
  /** The latest view change of each member. */
  #viewChanges = new Map<number, ViewChange>();
  /** The exponent of the view timeout's backoff. */
  #backoffExponent = 0;
  /** The deadline for the NEW-VIEW message. Infinity until a quorum has left the previous view. */
  #deadlineUs = Number.POSITIVE_INFINITY;

  constructor(context: Context, hooks: ViewsHooks, timing: PbftTiming) {
    super();
    this.#context = context;
    this.#hooks = hooks;
    this.#timing = timing;
  }

  get view(): number {
    return this.#view;
  }

  get isActive(): boolean {
    return this.#isActive;
  }

  get newView(): NewView | null {
    return this.#newView;
  }

  get deadlineUs(): number {
    return this.#deadlineUs;
  }

  /** Maximum time that a request may wait in this view. */
  get timeoutUs(): number {
    const { viewTimeoutUs, longestTimeoutUs } = this.#timing;
    return Math.min(longestTimeoutUs, this.#context.rules.timeoutUs(viewTimeoutUs, this.#backoffExponent));
  }

  /** This member's own view change while it waits for a new view, otherwise null. */
  get ownViewChange(): ViewChange | null {
    return this.#isActive ? null : (this.#viewChanges.get(this.#context.member) ?? null);
  }

  /**
   * Called after a request is executed. Halves the view timeout if `waitedUs <= timeoutUs / 4`, down to its base value.
   */
  onProgress(waitedUs: number): void {
    if (this.#isActive && this.#backoffExponent > 0 && waitedUs * 4 <= this.timeoutUs) this.#backoffExponent--;
  }

  onTick(): void {
    if (this.#context.nowUs() >= this.#deadlineUs) this.startViewChange(this.#view + 1);
  }

  startViewChange(view: number): void {
    const { member, proofs, persist, broadcast } = this.#context;
    if (this.timeoutUs < this.#timing.longestTimeoutUs) this.#backoffExponent++;
    this.#view = view;
    this.#isActive = false;
    this.#newView = null;
    this.#deadlineUs = Number.POSITIVE_INFINITY;
    persist({ type: 'left', view });
    this.#hooks.onViewLeft();
    const change = proofs.sign<ViewChange>({ type: 'viewChange', member, view, ...this.#hooks.viewChangeContents() });
    this.#viewChanges.set(member, change);
    broadcast(change);
    this.#maybeBeginView();
  }

  onViewChange(change: ViewChange): void {
    const { member, view } = change;
    if (view < this.#view || (view === this.#view && this.#isActive)) return;
    if ((this.#viewChanges.get(member)?.view ?? -1) >= view || !this.#context.proofs.isValidViewChange(change)) return;
    this.#viewChanges.set(member, change);
    this.#maybeJoinViewChange();
    this.#maybeBeginView();
  }

  onNewView(newView: NewView): void {
    const { view } = newView;
    if (view < this.#view || (view === this.#view && this.#isActive)) return;
    if (this.#context.proofs.isValidNewView(newView)) this.#enterView(newView);
  }

  /** Restores the last view in the log. `newView` is null if the member was waiting for that view. */
  recover(view: number, newView: NewView | null): void {
    this.#view = view;
    this.#newView = newView;
    this.#isActive = view === 0 || newView !== null;
  }

  /**
   * Re-signs this member's VIEW-CHANGE after a restart. In a single-member cluster, this completes the view change.
   */
  resume(): void {
    const { member, proofs } = this.#context;
    if (this.#isActive) return;
    const contents = this.#hooks.viewChangeContents();
    this.#viewChanges.set(
      member,
      proofs.sign<ViewChange>({ type: 'viewChange', member, view: this.#view, ...contents }),
    );
    this.#maybeBeginView();
  }

  /**
   * Joins a view change once f + 1 other members have moved to later views, since at least one of them is correct
   * (§4.5.2).
   */
  #maybeJoinViewChange(): void {
    const { rules, proofs, member } = this.#context;
    const laterViewChanges = [...this.#viewChanges.values()].filter(
      (change) => change.member !== member && change.view > this.#view,
    );
    if (rules.joins(laterViewChanges.length, proofs.maxFaults))
      this.startViewChange(Math.min(...laterViewChanges.map(({ view }) => view)));
  }

  /**
   * Starts the timeout of the next view once a quorum has left the previous one (§4.5.2). Members that moved to even
   * later views count too; otherwise members in different views could wait for each other forever. The primary builds the
   * NEW-VIEW only from VIEW-CHANGE messages for exactly that view.
   */
  #maybeBeginView(): void {
    if (this.#isActive) return;
    const { member, proofs, nowUs } = this.#context;
    const view = this.#view;
    const sameOrLaterViewChanges = [...this.#viewChanges.values()].filter((change) => change.view >= view);
    if (sameOrLaterViewChanges.length < proofs.quorum) return;
    if (this.#deadlineUs === Number.POSITIVE_INFINITY) this.#deadlineUs = nowUs() + this.timeoutUs;
    const changes = sameOrLaterViewChanges.filter((change) => change.view === view);
    if (changes.length < proofs.quorum || proofs.getPrimary(view) !== member) return;
    const { stableSequence, digests } = proofs.computeViewStart(changes);
    const prePrepares = digests.map((digest, i) => {
      return proofs.sign<Vote>({ type: 'prePrepare', member, view, sequence: stableSequence + 1 + i, digest });
    });
    const newView = proofs.sign<NewView>({ type: 'newView', member, view, viewChanges: changes, prePrepares });
    // `#enterView` persists the NEW-VIEW, so it must precede the broadcast. Otherwise, after a crash, this member could
    // start the same view with different proposals.
    this.#enterView(newView);
    this.#context.broadcast(newView);
  }

  #enterView(newView: NewView): void {
    this.#view = newView.view;
    this.#isActive = true;
    this.#newView = newView;
    this.#deadlineUs = Number.POSITIVE_INFINITY;
    for (const [member, { view }] of this.#viewChanges) if (view <= this.#view) this.#viewChanges.delete(member);
    this.#context.persist({ type: 'entered', newView });
    this.#hooks.onViewEntered(newView);
  }

  /**
   * Saves or restores this object's state. The view number is omitted, because the log's snapshot record contains it.
   */
  serializeFields(field: FieldSerializer): void {
    this.#backoffExponent = field(varint, this.#backoffExponent);
    this.#deadlineUs = field(varintOr(Number.POSITIVE_INFINITY), this.#deadlineUs);
    this.#viewChanges = field(map(varint, signedCodec('viewChange')), this.#viewChanges);
  }
}
