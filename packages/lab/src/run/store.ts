/**
 * The state of the displayed run, shared by all views. Views read its signals and call its methods; only this store
 * talks to the simulation engine. `scene` is the state at the playhead, and `recording` is the whole run. A change is
 * an intervention in the run, such as stopping a member. After a fork, `plan.original` describes the run that was forked.
 */
import { batch, computed, type ReadonlySignal, signal } from '@preact/signals';
import { formatAddress } from './address.ts';
import type { Change, TimedChange } from './changes.ts';
import { changesSinceFork, type EngineMessage, type Plan, type ToEngine } from './messages.ts';
import { findCodePath } from './own-scenario.ts';
import { type Narration, playbackSpeedAt, ReadingTimer } from './playback-speed.ts';
import { createDefaultPlan, DEFAULT_PLAYBACK_START, findPlaybackStart } from './playback-start.ts';
import { type Link, Recording } from './recording.ts';
import { type Scene, sceneAt } from './scene.ts';
import { DEFAULT_SETUP, type Setup } from './setup.ts';

/** The engine runs this far ahead of the playhead, so that the arrival time of each message is known. */
const LOOKAHEAD_US = 400_000;
/** Lost messages remain visible for this many seconds. */
const LINGER_SECONDS = 0.9;
/**
 * Playback speed multiplier for the Dare (the lab's introductory challenge), where users follow the clients rather than
 * each message.
 */
const DARE_SPEED = 2.3;

const RUN_IS_OVER = 'This run is over. Go back in time to change it.';

/** Returns the caption that a view shows for a scene. */
type Narrator = (scene: Scene, recording: Recording) => Narration;

/** The engine's worker, or a test double. */
export interface Engine {
  readonly send: (message: ToEngine) => void;
  /** Registers the callback that receives the engine's messages, in order. */
  readonly listen: (onMessage: (message: EngineMessage) => void) => void;
}

/** A time to seek to as soon as the engine has simulated that far. */
interface SeekTarget {
  readonly atUs: number;
  /** The expected hash of the run at that time, or empty if it is not known. */
  readonly runHash: string;
  readonly shouldPlay: boolean;
}

/** Returns the scene at this time. Lost messages stay visible briefly. */
export function displaySceneAt(recording: Recording, atUs: number): Scene {
  return sceneAt(recording, atUs, LINGER_SECONDS * playbackSpeedAt(recording, atUs));
}

export class RunStore {
  readonly #engine: Engine;
  readonly #plan = signal<Plan>({ setup: DEFAULT_SETUP, changes: [], original: null });
  /**
   * Recordings grow in place, so that long runs need not be copied. The array is replaced whenever a recording has
   * grown, to notify subscribers.
   */
  readonly #recordings = signal<readonly Recording[]>([]);
  readonly #atUs = signal(0);
  readonly #isPlaying = signal(true);
  #pendingSeek: SeekTarget | null = null;
  /** True until the engine has simulated up to the time that should be shown. */
  readonly #isSeeking = signal(true);
  #isFindingPlaybackStart = false;
  #areChangesReplayed = false;
  /** How many runs were opened, and whether the engine has acknowledged the last one. */
  #openCount = 0;
  #isOpenAcknowledged = false;
  #requestedUntilUs = 0;
  #speedUsPerSecond = 0;
  /** Whether playback stopped because the run was over. */
  #stoppedAtEnd = false;
  /** The furthest playhead position that the user has seen in the current run. */
  #furthestSeenUs = 0;
  /** The time of the earliest change that the engine has not simulated up to the playhead, or infinity. */
  #outdatedFromUs = Number.POSITIVE_INFINITY;
  #unacknowledgedChangeCount = 0;
  #narrator: Narrator | null = null;
  readonly #readingTimer = new ReadingTimer();
  /** If the run was opened from a link, the virtual time in that link. Null if the user started or changed the run. */
  readonly openedFromLinkAtUs = signal<number | null>(null);

  /** The letter of the selected replica, or the `messageKey` of the selected message. Empty if nothing is selected. */
  readonly selection = signal('');
  /** The current view's own state, which is stored in the URL. */
  readonly viewState = signal('');
  /** Shown to the user. Empty if there is no error. */
  readonly errorMessage = signal('');
  /** The result of the last `explain` call: what the members did just before the playhead's time. */
  readonly explanation: ReadonlySignal<readonly string[]>;
  readonly #explanation = signal<readonly string[]>([]);
  readonly setup: ReadonlySignal<Setup> = computed(() => this.#plan.value.setup);
  readonly changes: ReadonlySignal<readonly TimedChange[]> = computed(() => this.#plan.value.changes);
  readonly isPlaying: ReadonlySignal<boolean> = this.#isPlaying;
  readonly atUs: ReadonlySignal<number> = this.#atUs;
  readonly scene: ReadonlySignal<Scene | null> = computed(() => {
    const { recording } = this;
    const atUs = this.#atUs.value;
    return recording === null || this.#isSeeking.value ? null : displaySceneAt(recording, atUs);
  });
  /** The time of the first change since the fork, if it made the two runs diverge; otherwise null. */
  readonly divergedAtUs: ReadonlySignal<number | null> = computed(() => {
    const [firstChange] = changesSinceFork(this.#plan.value);
    return this.original === null || this.recording?.agreesWith(this.original) !== false
      ? null
      : (firstChange?.atUs ?? null);
  });
  readonly forkUs: ReadonlySignal<number | null> = computed(() => this.#plan.value.original?.forkUs ?? null);

  constructor(engine: Engine) {
    this.#engine = engine;
    this.explanation = this.#explanation;
    engine.listen((message) => this.#onMessage(message));
  }

  /** The setup of the run, and all changes that the user made to it. */
  get plan(): Plan {
    return this.#plan.value;
  }

  /**
   * The whole run, or null until the engine has started. Components that read this getter are re-rendered when the
   * recording grows.
   */
  get recording(): Recording | null {
    return this.#recordings.value[0] ?? null;
  }

  /** The original run from which the current one was forked, or null. */
  get original(): Recording | null {
    return this.#recordings.value[1] ?? null;
  }

  // ── opening runs ────────────────────────────────────────────────────────────────────────────────────────────────

  /** Opens a new run, and starts playback at the first election that is easy to follow on screen. */
  openNewRun(setup: Setup): void {
    this.errorMessage.value = '';
    const isDefault = JSON.stringify(setup) === JSON.stringify(DEFAULT_SETUP);
    if (!isDefault) return this.open({ setup, changes: [], original: null }, null, '');
    this.open(createDefaultPlan(), DEFAULT_PLAYBACK_START.atUs, '');
    this.#pendingSeek = { atUs: DEFAULT_PLAYBACK_START.atUs, runHash: '', shouldPlay: true };
  }

  /**
   * Opens a run at `atUs`, or at an automatically chosen time if `atUs` is null. `runHash` is the expected hash of the
   * run at `atUs`, or empty if it is not known.
   */
  open(plan: Plan, atUs: number | null, runHash: string): void {
    batch(() => {
      this.#plan.value = plan;
      this.#recordings.value = [];
      this.#atUs.value = 0;
      this.#isPlaying.value = false;
      this.#isSeeking.value = true;
      this.selection.value = '';
      this.openedFromLinkAtUs.value = runHash === '' ? null : atUs;
    });
    this.#requestedUntilUs = 0;
    this.#furthestSeenUs = 0;
    this.#outdatedFromUs = Number.POSITIVE_INFINITY;
    this.#unacknowledgedChangeCount = 0;
    this.#areChangesReplayed = false;
    this.#isFindingPlaybackStart = atUs === null;
    this.#pendingSeek = atUs === null ? null : { atUs, runHash, shouldPlay: false };
    this.#isOpenAcknowledged = false;
    this.#engine.send({ type: 'open', plan, requestId: ++this.#openCount, code: findCodePath(plan.setup) });
    this.#runAheadTo(atUs ?? 0);
  }

  /** Discards scheduled future changes, such as the rest of a lesson. */
  discardFutureChanges(): void {
    const { changes, ...plan } = this.#plan.peek();
    const atUs = this.#pendingSeek?.atUs ?? this.#atUs.peek();
    const pastChanges = changes.filter((each) => each.atUs <= atUs);
    if (pastChanges.length === changes.length || plan.original !== null) return;
    this.open({ ...plan, changes: pastChanges }, atUs, '');
    this.play();
  }

  /** Returns the URL fragment that reproduces what is shown. */
  toUrlFragment(view: string): string {
    // Until the engine has simulated a change, only the hash from before that change is known.
    const runHash = this.#hashUntil(Math.min(this.#atUs.value, this.#outdatedFromUs - 1));
    return formatAddress({
      view,
      plan: this.#plan.value,
      atUs: this.#atUs.value,
      selection: this.selection.value,
      runHash,
      viewState: this.viewState.value,
    });
  }

  #hashUntil(atUs: number): string {
    const { recording } = this;
    return (recording?.hashes[recording.countEventsUntil(atUs) - 1] ?? 0).toString(36);
  }

  // ── time ────────────────────────────────────────────────────────────────────────────────────────────────────────

  play(): void {
    this.#stoppedAtEnd = false;
    this.#isPlaying.value = true;
  }

  pause(): void {
    this.#stoppedAtEnd = false;
    this.#isPlaying.value = false;
  }

  /** Moves the playhead to this time, clamped to the end of the recording. */
  seek(atUs: number): void {
    const endUs = this.#recordings.value[0]?.endUs ?? 0;
    this.#atUs.value = Math.round(Math.max(0, Math.min(atUs, endUs)));
    if (atUs < endUs && this.errorMessage.peek() === RUN_IS_OVER) this.errorMessage.value = '';
    this.#furthestSeenUs = Math.max(this.#furthestSeenUs, this.#atUs.value);
    this.#runAheadTo(this.#atUs.value);
  }

  /** Lets the engine run to the end, for views that explain a whole run. Only for runs that terminate. */
  simulateToEnd(): void {
    this.#runAheadTo(Number.MAX_SAFE_INTEGER / 2);
  }

  /** Advances playback by this much real time. */
  tick(seconds: number): void {
    const [recording] = this.#recordings.peek();
    if (recording === undefined || !this.#isPlaying.peek()) return;
    const targetSpeed =
      playbackSpeedAt(recording, this.#atUs.peek()) * (this.setup.peek().variant === 'dare' ? DARE_SPEED : 1);
    // Eases towards the target speed.
    this.#speedUsPerSecond += (targetSpeed - this.#speedUsPerSecond) * Math.min(1, seconds * 5);
    this.advance(this.#atUs.peek() + this.#speedUsPerSecond * seconds, seconds);
    if (recording.endReason === null || this.#atUs.peek() < recording.endUs) return;
    this.pause();
    this.#stoppedAtEnd = true;
  }

  /**
   * Advances to `toUs`, unless the user needs more time to read the caption. `seconds` is the real time since the last
   * call.
   */
  advance(toUs: number, seconds: number): void {
    const [recording] = this.#recordings.peek();
    // Just after a change, the engine has not caught up with the playhead yet. Playback never goes backwards.
    if (recording === undefined || recording.endUs < this.#atUs.peek()) return;
    const currentScene = this.scene.peek();
    const narrator = this.#narrator;
    if (narrator !== null && currentScene !== null) {
      const next = sceneAt(recording, Math.round(Math.min(toUs, recording.endUs)), 0);
      if (!this.#readingTimer.canAdvance(narrator(currentScene, recording), narrator(next, recording), seconds)) return;
    }
    this.seek(toUs);
  }

  /**
   * Makes playback wait long enough for the view's captions to be read. Returns a function that unregisters the
   * narrator.
   */
  setNarrator(narrator: Narrator): () => void {
    this.#narrator = narrator;
    return () => {
      if (this.#narrator === narrator) this.#narrator = null;
    };
  }

  // ── user actions ────────────────────────────────────────────────────────────────────────────────────────────────

  /** Changes the run now or at a later time. Discards any changes scheduled after that time. */
  applyChange(change: Change, atUs = this.#atUs.peek()): void {
    const recording = this.#recordings.peek()[0];
    if (recording === undefined) return;
    if (recording.endReason !== null && this.#atUs.peek() >= recording.endUs) {
      this.errorMessage.value = RUN_IS_OVER;
      return;
    }
    // Changing the past forks the run, so that what the user has seen is kept.
    if (atUs < this.#furthestSeenUs) this.fork();
    this.#furthestSeenUs = this.#atUs.peek();
    this.openedFromLinkAtUs.value = null;
    const { changes, ...plan } = this.#plan.peek();
    const earlierChanges = changes.filter((each) => each.atUs <= atUs);
    this.#outdatedFromUs = Math.min(this.#outdatedFromUs, atUs);
    this.#unacknowledgedChangeCount++;
    this.#plan.value = { ...plan, changes: [...earlierChanges, { atUs, change }] };
    this.#engine.send({ type: 'change', atUs, change });
  }

  /** Whether this change is later than everything that the user has played so far. */
  isUpcoming({ atUs }: TimedChange): boolean {
    return atUs > Math.max(this.#atUs.value, this.#furthestSeenUs);
  }

  stop(member: number): void {
    this.applyChange({ type: 'stop', member });
  }

  start(member: number): void {
    this.applyChange({ type: 'start', member });
  }

  /** Cuts these links and restores all others. */
  setCutLinks(links: readonly Link[]): void {
    this.applyChange({ type: 'cut', links });
  }

  /** Asks the engine what the members have just done. The result appears in `explanation`. */
  explain(): void {
    this.#engine.send({ type: 'explain', atUs: this.#atUs.peek() });
  }

  /** Forks the run, so that the original stays visible while the copy is changed. */
  fork(): void {
    const forkUs = this.#atUs.peek();
    const { setup, changes } = this.#plan.peek();
    this.#plan.value = { setup, changes, original: { forkUs, changes } };
    this.#engine.send({ type: 'fork', atUs: forkUs });
  }

  // ── the engine ──────────────────────────────────────────────────────────────────────────────────────────────────

  #runAheadTo(atUs: number): void {
    const untilUs = atUs + LOOKAHEAD_US;
    if (untilUs < this.#requestedUntilUs + LOOKAHEAD_US / 4 && this.#requestedUntilUs > 0) return;
    this.#requestedUntilUs = untilUs;
    this.#engine.send({ type: 'run', untilUs });
  }

  #onMessage(message: EngineMessage): void {
    if (message.type === 'opened') this.#isOpenAcknowledged = message.requestId === this.#openCount;
    // Ignores leftover messages of an earlier run.
    if (!this.#isOpenAcknowledged && message.type !== 'failed') return;
    switch (message.type) {
      case 'opened':
        this.#recordings.value = [new Recording(message.size)];
        return;
      case 'replayed':
        this.#areChangesReplayed = true;
        return this.#onRecordingGrown();
      case 'part':
        this.#recordings.value[message.runIndex]?.add(message.part);
        if (message.runIndex === 0 && this.#unacknowledgedChangeCount === 0 && message.part.endUs > this.#atUs.peek())
          this.#outdatedFromUs = Number.POSITIVE_INFINITY;
        return this.#onRecordingGrown();
      case 'changed':
        if (this.#unacknowledgedChangeCount > 0) this.#unacknowledgedChangeCount--;
        this.#recordings.value[0]?.truncate(message.atUs);
        // If playback had stopped at the end of the run, resume it: the changed run may continue further.
        if (this.#stoppedAtEnd) this.play();
        return;
      case 'forked': {
        const [recording] = this.#recordings.value;
        if (recording !== undefined) this.#recordings.value = [recording, recording.copy()];
        return;
      }
      case 'explained':
        if (message.atUs === this.#atUs.peek()) this.#explanation.value = message.sentences;
        return;
      case 'failed':
        if (message.requestId !== null && message.requestId !== this.#openCount) return;
        // Falls back to the default run.
        if (message.requestId !== null) this.openNewRun(DEFAULT_SETUP);
        this.errorMessage.value = message.errorMessage;
        return;
      default:
        return message satisfies never;
    }
  }

  #onRecordingGrown(): void {
    batch(() => {
      this.#recordings.value = [...this.#recordings.value];
      if (!this.#areChangesReplayed) return;
      if (this.#isFindingPlaybackStart) this.#searchForPlaybackStart();
      if (this.#pendingSeek !== null) this.#trySeek(this.#pendingSeek);
    });
  }

  /** Continues to look for the time at which playback of a new run should start. */
  #searchForPlaybackStart(): void {
    const [recording] = this.#recordings.value;
    if (recording === undefined) return;
    const playbackStart = findPlaybackStart(recording, this.#plan.value);
    if (playbackStart.type === 'wait') return this.#runAheadTo(recording.endUs);
    this.#isFindingPlaybackStart = playbackStart.type === 'change';
    this.#isSeeking.value = this.#isFindingPlaybackStart;
    this.#atUs.value = playbackStart.atUs;
    if (playbackStart.type === 'show') return this.play();
    for (const change of playbackStart.changes) this.applyChange(change);
  }

  #trySeek({ atUs, runHash, shouldPlay }: SeekTarget): void {
    const [recording] = this.#recordings.value;
    if (recording === undefined || (recording.endUs < atUs && recording.endReason === null))
      return this.#runAheadTo(atUs);
    this.#pendingSeek = null;
    this.#isSeeking.value = false;
    this.seek(atUs);
    if (shouldPlay) this.play();
    const hashTimesUs = [atUs, ...this.changes.peek().map((change) => change.atUs - 1)];
    if (runHash === '' || hashTimesUs.some((untilUs) => this.#hashUntil(untilUs) === runHash)) return;
    this.errorMessage.value = 'The engine has changed since this link was made, so the run may not be the same.';
  }
}
