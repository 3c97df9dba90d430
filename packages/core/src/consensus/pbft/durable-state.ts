import { unreachable } from '../../base/assert.ts';
import type { Checkpoints } from './checkpoints.ts';
import type { Execution } from './execution.ts';
import type { Ordering } from './ordering.ts';
import type { Image, PbftRecord } from './record.ts';
import type { Views } from './views.ts';

/**
 * Restores a member's components from its log records. It also builds the `image` record: a snapshot of the components
 * that supersedes all earlier records.
 */
export class DurableState {
  readonly #execution: Execution;
  readonly #checkpoints: Checkpoints;
  readonly #ordering: Ordering;
  readonly #views: Views;

  constructor(execution: Execution, checkpoints: Checkpoints, ordering: Ordering, views: Views) {
    this.#execution = execution;
    this.#checkpoints = checkpoints;
    this.#ordering = ordering;
    this.#views = views;
  }

  recover(record: PbftRecord): void {
    switch (record.type) {
      case 'left':
        this.#views.recover(record.view, null);
        return this.#ordering.recoverView(null, []);
      case 'entered':
        this.#views.recover(record.newView.view, record.newView);
        return this.#ordering.recoverView(record.newView.view, record.newView.prePrepares);
      case 'accepted':
        return this.#ordering.recoverAccepted(record.prePrepare, record.batch);
      case 'prepared':
        return this.#ordering.recoverPrepared(record.certificate);
      case 'stable':
        this.#checkpoints.recover(record.proof);
        return this.#ordering.raiseLowWatermark(this.#checkpoints.stableSequence, this.#execution.sequence);
      case 'image':
        return this.#recoverImage(record);
      case 'restored':
        return this.#execution.startFrom(this.#checkpoints.firstSequence, record.state);
      default:
        return unreachable(record);
    }
  }

  #recoverImage({ view, newView, proof, snapshots, slots }: Image): void {
    this.#execution.recover(snapshots);
    this.#checkpoints.recover(proof);
    this.#views.recover(view, newView);
    this.#ordering.raiseLowWatermark(this.#checkpoints.stableSequence, this.#execution.sequence);
    this.#ordering.recoverImage(this.#views.isActive ? view : null, newView?.prePrepares ?? [], slots);
  }

  buildImage(): Image {
    const { view, newView } = this.#views;
    const snapshots = this.#execution.snapshots.map(({ sequence, state }) => ({ sequence, state }));
    return {
      type: 'image',
      view,
      newView,
      proof: this.#checkpoints.proof,
      snapshots,
      slots: this.#ordering.storedSlots(),
    };
  }
}
