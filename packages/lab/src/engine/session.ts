/** The runs of one page. It handles the page's messages; worker.ts connects the two. */
import { Timeline } from '@polder/core/simulation';
import type { TimedChange } from '../run/changes.ts';
import { type Lane as LaneNumber, ownChanges, type Plan, type ToEngine, type ToPage } from '../run/messages.ts';
import { Lane, type RecorderSlot } from './lane.ts';
import { engineOf, prepareRun } from './prepare-run.ts';

/** Number of events that run between two checks for messages from the page. */
const SLICE_EVENTS = 400;

export class Session {
  readonly #post: (message: ToPage) => void;
  #lanes: Lane[] = [];
  #untilUs = 0;

  constructor(post: (message: ToPage) => void) {
    this.#post = post;
  }

  /** Handles one message after the other. Errors become messages, too. */
  async handle(message: ToEngine): Promise<void> {
    try {
      await this.#handle(message);
    } catch (error) {
      const sentence = error instanceof Error ? error.message : String(error);
      this.#post({ type: 'failed', sentence, opening: message.type === 'open' ? message.opening : null });
    }
  }

  async #handle(message: ToEngine): Promise<void> {
    switch (message.type) {
      case 'open':
        return this.#open(message);
      case 'run':
        this.#untilUs = message.untilUs;
        return;
      case 'change':
        return this.#change(message);
      case 'fork':
        this.#fork();
        return;
      case 'explain':
        return this.#explain(message.atUs);
      default:
        return message satisfies never;
    }
  }

  /** Runs ahead a little. Returns whether more is to be done. */
  work(): boolean {
    try {
      return this.#runAhead();
    } catch (error) {
      this.#lanes = [];
      const sentence = `The engine has stopped: ${error instanceof Error ? error.message : String(error)}`;
      this.#post({ type: 'failed', sentence, opening: null });
      return false;
    }
  }

  #runAhead(): boolean {
    let isBusy = false;
    for (const [number, lane] of this.#lanes.entries()) {
      if (lane.isOver || lane.endUs >= this.#untilUs) continue;
      this.#post({ type: 'part', lane: number as LaneNumber, part: lane.run(this.#untilUs, SLICE_EVENTS) });
      isBusy = true;
    }
    return isBusy;
  }

  async #open({ plan, opening, code }: ToEngine & { readonly type: 'open' }): Promise<void> {
    this.#lanes = [];
    const { setup, first } = plan;
    const listening: RecorderSlot = { recorder: null };
    const engine = await engineOf(setup, code);
    const { begin, adapter } = await prepareRun(setup, engine, () => listening.recorder);
    const lane = new Lane(new Timeline(begin), listening, adapter);
    this.#lanes = [lane];
    this.#untilUs = 0;
    this.#post({ type: 'opened', size: lane.size, opening });
    if (first !== null) {
      this.#replay(first.changes);
      this.#reach(first.forkUs);
      this.#fork();
    }
    this.#replay(ownChanges(plan));
    this.#post({ type: 'replayed' });
  }

  #replay(changes: Plan['changes']): void {
    for (const change of changes) this.#change(change);
  }

  #change({ atUs, change }: TimedChange): void {
    // Everything that happens until then comes first, whether it was shown already or not.
    this.#reach(atUs);
    const [lane] = this.#lanes;
    if (lane === undefined) return;
    const part = lane.change(atUs, change);
    this.#post({ type: 'changed', atUs });
    this.#post({ type: 'part', lane: 0, part });
  }

  #reach(atUs: number): void {
    const [lane] = this.#lanes;
    while (lane !== undefined && !lane.isOver && lane.endUs <= atUs) {
      this.#post({ type: 'part', lane: 0, part: lane.run(atUs + 1, SLICE_EVENTS) });
    }
  }

  async #explain(atUs: number): Promise<void> {
    const { explain } = await import('./explain.ts');
    const [lane] = this.#lanes;
    if (lane === undefined) return;
    const { timeline, changed, event } = lane.before(atUs);
    this.#post({ type: 'explained', atUs, sentences: explain(timeline, changed, event) });
  }

  #fork(): void {
    const [lane] = this.#lanes;
    if (lane === undefined) return;
    this.#lanes = [lane, lane.fork()];
    this.#post({ type: 'forked' });
  }
}
