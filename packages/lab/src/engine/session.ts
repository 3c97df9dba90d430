/**
 * Holds the simulation runs of one browser page. A `RecordedRun` pairs a run with its recording.
 * The session handles the messages that worker.ts relays from the page.
 */
import { Timeline } from '@polder/core/simulation';
import type { TimedChange } from '../run/changes.ts';
import { changesSinceFork, type EngineMessage, type Plan, type RunIndex, type ToEngine } from '../run/messages.ts';
import { loadEngine, prepareRun } from './prepare-run.ts';
import { RecordedRun, type RecorderSlot } from './recorded-run.ts';

/** Number of events to simulate before checking for new messages from the page. */
const SLICE_EVENTS = 400;

export class Session {
  readonly #post: (message: EngineMessage) => void;
  #runs: RecordedRun[] = [];
  #untilUs = 0;

  constructor(post: (message: EngineMessage) => void) {
    this.#post = post;
  }

  /** Handles one message; calls must not overlap. Errors are posted to the page as `failed` messages. */
  async handle(message: ToEngine): Promise<void> {
    try {
      await this.#handle(message);
    } catch (error) {
      const errorMessage = error instanceof Error ? error.message : String(error);
      this.#post({ type: 'failed', errorMessage, requestId: message.type === 'open' ? message.requestId : null });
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
        return this.#applyChange(message);
      case 'fork':
        this.#fork();
        return;
      case 'explain':
        return this.#explain(message.atUs);
      default:
        return message satisfies never;
    }
  }

  /** Runs one slice of events. Returns whether work remains. */
  runSlice(): boolean {
    try {
      return this.#runAhead();
    } catch (error) {
      this.#runs = [];
      const errorMessage = `The engine has stopped: ${error instanceof Error ? error.message : String(error)}`;
      this.#post({ type: 'failed', errorMessage, requestId: null });
      return false;
    }
  }

  #runAhead(): boolean {
    let isBusy = false;
    for (const [index, recordedRun] of this.#runs.entries()) {
      if (recordedRun.isOver || recordedRun.endUs >= this.#untilUs) continue;
      this.#post({ type: 'part', runIndex: index as RunIndex, part: recordedRun.run(this.#untilUs, SLICE_EVENTS) });
      isBusy = true;
    }
    return isBusy;
  }

  async #open({ plan, requestId, code }: ToEngine & { readonly type: 'open' }): Promise<void> {
    this.#runs = [];
    const { setup, original } = plan;
    const recorderSlot: RecorderSlot = { recorder: null };
    const engine = await loadEngine(setup, code);
    const { createRun, adapter } = await prepareRun(setup, engine, () => recorderSlot.recorder);
    const recordedRun = new RecordedRun(new Timeline(createRun), recorderSlot, adapter);
    this.#runs = [recordedRun];
    this.#untilUs = 0;
    this.#post({ type: 'opened', size: recordedRun.memberCount, requestId });
    if (original !== null) {
      this.#replay(original.changes);
      this.#runUntil(original.forkUs);
      this.#fork();
    }
    this.#replay(changesSinceFork(plan));
    this.#post({ type: 'replayed' });
  }

  #replay(changes: Plan['changes']): void {
    for (const change of changes) this.#applyChange(change);
  }

  #applyChange({ atUs, change }: TimedChange): void {
    // First simulate up to the time of the change, even if the page's playback has not reached that time.
    this.#runUntil(atUs);
    const [recordedRun] = this.#runs;
    if (recordedRun === undefined) return;
    const part = recordedRun.applyChange(atUs, change);
    this.#post({ type: 'changed', atUs });
    this.#post({ type: 'part', runIndex: 0, part });
  }

  #runUntil(atUs: number): void {
    const [recordedRun] = this.#runs;
    while (recordedRun !== undefined && !recordedRun.isOver && recordedRun.endUs <= atUs) {
      this.#post({ type: 'part', runIndex: 0, part: recordedRun.run(atUs + 1, SLICE_EVENTS) });
    }
  }

  async #explain(atUs: number): Promise<void> {
    const { explain } = await import('./explain.ts');
    const [recordedRun] = this.#runs;
    if (recordedRun === undefined) return;
    const { timeline, changeEvents, event } = recordedRun.prepareExplain(atUs);
    this.#post({ type: 'explained', atUs, sentences: explain(timeline, changeEvents, event) });
  }

  #fork(): void {
    const [recordedRun] = this.#runs;
    if (recordedRun === undefined) return;
    this.#runs = [recordedRun, recordedRun.fork()];
    this.#post({ type: 'forked' });
  }
}
