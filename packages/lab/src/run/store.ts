/**
 * The run that the page shows, for all views. A view reads the signals and calls the methods; nothing else talks to the
 * engine. `scene` is the present moment, `recording` the whole run.
 */
import { batch, computed, type ReadonlySignal, signal } from '@preact/signals';
import { formatAddress } from './address.ts';
import type { Change, TimedChange } from './changes.ts';
import { ownChanges, type Plan, type ToEngine, type ToPage } from './messages.ts';
import { codeOf } from './own-scenario.ts';
import { type Narration, paceAt, Reader } from './pace.ts';
import { FIRST_OPENING, firstPlan, opening } from './prologue.ts';
import { type Link, Recording } from './recording.ts';
import { type Scene, sceneAt } from './scene.ts';
import { FIRST_SETUP, type Setup } from './setup.ts';

/** The engine is this far ahead of what is shown, so that it is known when each message arrives. */
const AHEAD_US = 400_000;
/** Lost messages remain visible for this share of a second. */
const LINGER_S = 0.9;
/** In the dare, people follow the clients rather than each message, so it plays this many times faster. */
const DARE_SPEED = 2.3;

type Narrator = (scene: Scene, recording: Recording) => Narration;

/** The engine's worker, or in tests what takes its place. */
export interface Engine {
  readonly send: (message: ToEngine) => void;
  /** Calls this with each message of the engine, in order. */
  readonly listen: (onMessage: (message: ToPage) => void) => void;
}

/** A moment that shall be shown as soon as the run is known so far. */
interface Wanted {
  readonly atUs: number;
  /** The hash that the run had there, or empty if it is not known. */
  readonly engine: string;
  readonly plays: boolean;
}

/** Returns a moment as the page shows it: lost messages remain for a while. */
export function shownScene(recording: Recording, atUs: number): Scene {
  return sceneAt(recording, atUs, LINGER_S * paceAt(recording, atUs));
}

export class RunStore {
  readonly #engine: Engine;
  readonly #plan = signal<Plan>({ setup: FIRST_SETUP, changes: [], first: null });
  /** Recordings grow in place, so that long runs need not be copied. The list is a new one whenever one of them has grown. */
  readonly #recordings = signal<readonly Recording[]>([]);
  readonly #atUs = signal(0);
  readonly #isPlaying = signal(true);
  #wanted: Wanted | null = null;
  /** Whether the moment that shall be shown is not known yet. */
  readonly #isSearching = signal(true);
  #isOpening = false;
  #isReplayed = false;
  /** How many runs were opened, and whether the engine has come to the last one. */
  #opening = 0;
  #isOpened = false;
  #askedUs = 0;
  #paceUs = 0;
  /** Whether playing stopped because the run was over. */
  #stoppedAtEnd = false;
  /** How far people have come in the present run. */
  #seenUs = 0;
  #narrator: Narrator | null = null;
  readonly #reader = new Reader();
  /** The moment at which a link has opened this run. null: the run is the visitor's own, or the visitor has changed it. */
  readonly linkedUs = signal<number | null>(null);

  /** The selected replica or message: its letter, or the number of its flight. Empty: none. */
  readonly pick = signal('');
  /** What only the present view knows, and what belongs into its address. */
  readonly viewState = signal('');
  /** A sentence about something that went wrong. Empty: nothing did. */
  readonly notice = signal('');
  /** What the members did just before the moment for which `explain` was called last. */
  readonly explained: ReadonlySignal<readonly string[]>;
  readonly #explained = signal<readonly string[]>([]);
  readonly setup: ReadonlySignal<Setup> = computed(() => this.#plan.value.setup);
  readonly changes: ReadonlySignal<readonly TimedChange[]> = computed(() => this.#plan.value.changes);
  readonly isPlaying: ReadonlySignal<boolean> = this.#isPlaying;
  readonly atUs: ReadonlySignal<number> = this.#atUs;
  readonly scene: ReadonlySignal<Scene | null> = computed(() => {
    const { recording } = this;
    const atUs = this.#atUs.value;
    return recording === null || this.#isSearching.value ? null : shownScene(recording, atUs);
  });
  /** The first change that only the present run has, if it made a difference to the run that was forked; or null. */
  readonly partedUs: ReadonlySignal<number | null> = computed(() => {
    const [own] = ownChanges(this.#plan.value);
    return this.first === null || this.recording?.equals(this.first) !== false ? null : (own?.atUs ?? null);
  });
  readonly forkUs: ReadonlySignal<number | null> = computed(() => this.#plan.value.first?.forkUs ?? null);

  constructor(engine: Engine) {
    this.#engine = engine;
    this.explained = this.#explained;
    engine.listen((message) => this.#onMessage(message));
  }

  /** Which run it is, with everything that people did in it. */
  get plan(): Plan {
    return this.#plan.value;
  }

  /** The whole run, or null until the engine has started. Who reads it in a view is told when it grows. */
  get recording(): Recording | null {
    return this.#recordings.value[0] ?? null;
  }

  /** The run from which the present one was forked, or null. */
  get first(): Recording | null {
    return this.#recordings.value[1] ?? null;
  }

  // ── which run ───────────────────────────────────────────────────────────────────────────────────────────────────

  /** Opens a new run, at its first election that one can follow. */
  begin(setup: Setup): void {
    this.notice.value = '';
    const isFirst = JSON.stringify(setup) === JSON.stringify(FIRST_SETUP);
    if (!isFirst) return this.open({ setup, changes: [], first: null }, null, '');
    this.open(firstPlan(), FIRST_OPENING.atUs, '');
    this.#wanted = { atUs: FIRST_OPENING.atUs, engine: '', plays: true };
  }

  /** Opens a run at a moment. `engine` is the hash that the run then had, if it is known. */
  open(plan: Plan, atUs: number | null, engine: string): void {
    batch(() => {
      this.#plan.value = plan;
      this.#recordings.value = [];
      this.#atUs.value = 0;
      this.#isPlaying.value = false;
      this.#isSearching.value = true;
      this.pick.value = '';
      this.linkedUs.value = engine === '' ? null : atUs;
    });
    this.#askedUs = 0;
    this.#seenUs = 0;
    this.#isReplayed = false;
    this.#isOpening = atUs === null;
    this.#wanted = atUs === null ? null : { atUs, engine, plays: false };
    this.#isOpened = false;
    this.#engine.send({ type: 'open', plan, opening: ++this.#opening, code: codeOf(plan.setup) });
    this.#askFor(atUs ?? 0);
  }

  /** Forgets the changes that are still to come, such as the rest of a lesson. */
  dropFuture(): void {
    const { changes, ...plan } = this.#plan.peek();
    const atUs = this.#wanted?.atUs ?? this.#atUs.peek();
    const past = changes.filter((each) => each.atUs <= atUs);
    if (past.length === changes.length || plan.first !== null) return;
    this.open({ ...plan, changes: past }, atUs, '');
    this.play();
  }

  /** Everything that a link needs to show the same. */
  address(view: string): string {
    const event = this.#recordings.value[0]?.eventAt(this.#atUs.value) ?? 0;
    const engine = (this.#recordings.value[0]?.hashes[event - 1] ?? 0).toString(36);
    return formatAddress({
      view,
      plan: this.#plan.value,
      atUs: this.#atUs.value,
      pick: this.pick.value,
      engine,
      viewState: this.viewState.value,
    });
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

  /** Shows this moment, or the last one that is known. */
  seek(atUs: number): void {
    const endUs = this.#recordings.value[0]?.endUs ?? 0;
    this.#atUs.value = Math.round(Math.max(0, Math.min(atUs, endUs)));
    this.#seenUs = Math.max(this.#seenUs, this.#atUs.value);
    this.#askFor(this.#atUs.value);
  }

  /** Lets the engine run ahead to the end, for views that tell a whole run. Only for runs that end by themselves. */
  finish(): void {
    this.#askFor(Number.MAX_SAFE_INTEGER / 2);
  }

  /** Lets this much real time pass. */
  tick(seconds: number): void {
    const [recording] = this.#recordings.peek();
    if (recording === undefined || !this.#isPlaying.peek()) return;
    const wantedUs = paceAt(recording, this.#atUs.peek()) * (this.setup.peek().variant === 'dare' ? DARE_SPEED : 1);
    // Changes of pace are gentle.
    this.#paceUs += (wantedUs - this.#paceUs) * Math.min(1, seconds * 5);
    this.advance(this.#atUs.peek() + this.#paceUs * seconds, seconds);
    if (recording.ending === null || this.#atUs.peek() < recording.endUs) return;
    this.pause();
    this.#stoppedAtEnd = true;
  }

  /** Plays on to this moment, `seconds` after the last call, unless people are still reading. */
  advance(toUs: number, seconds: number): void {
    const [recording] = this.#recordings.peek();
    // Just after a change, the engine has not come back to the present yet. Playing never goes backwards.
    if (recording === undefined || recording.endUs < this.#atUs.peek()) return;
    const shown = this.scene.peek();
    const tell = this.#narrator;
    if (tell !== null && shown !== null) {
      const next = sceneAt(recording, Math.round(Math.min(toUs, recording.endUs)), 0);
      if (!this.#reader.allows(tell(shown, recording), tell(next, recording), seconds)) return;
    }
    this.seek(toUs);
  }

  /** Lets the run wait for those who read what the view says. The view calls the result when it closes. */
  narrate(narrator: Narrator): () => void {
    this.#narrator = narrator;
    return () => {
      if (this.#narrator === narrator) this.#narrator = null;
    };
  }

  // ── what people do ──────────────────────────────────────────────────────────────────────────────────────────────

  /** Changes the run now, or at a later moment. A change drops all that were planned for after it. */
  change(change: Change, atUs = this.#atUs.peek()): void {
    const recording = this.#recordings.peek()[0];
    if (recording === undefined) return;
    if (recording.ending !== null && this.#atUs.peek() >= recording.endUs) {
      this.notice.value = 'This run is over. Go back in time to change it.';
      return;
    }
    // What people have seen is not lost when they change something before it.
    if (atUs < this.#seenUs) this.fork();
    this.#seenUs = this.#atUs.peek();
    this.linkedUs.value = null;
    const { changes, ...plan } = this.#plan.peek();
    const before = changes.filter((each) => each.atUs <= atUs);
    this.#plan.value = { ...plan, changes: [...before, { atUs, change }] };
    this.#engine.send({ type: 'change', atUs, change });
  }

  /** Whether people have not seen the moment of this change yet. */
  isPlanned({ atUs }: TimedChange): boolean {
    return atUs > Math.max(this.#atUs.value, this.#seenUs);
  }

  stop(member: number): void {
    this.change({ type: 'stop', member });
  }

  start(member: number): void {
    this.change({ type: 'start', member });
  }

  /** Cuts exactly these links. */
  cut(links: readonly Link[]): void {
    this.change({ type: 'cut', links });
  }

  /** Asks the engine what its members have just done. The answer is in `explained`. */
  explain(): void {
    this.#engine.send({ type: 'explain', atUs: this.#atUs.peek() });
  }

  /** Keeps the present run beside a copy, which can then be changed. */
  fork(): void {
    const forkUs = this.#atUs.peek();
    const { setup, changes } = this.#plan.peek();
    this.#plan.value = { setup, changes, first: { forkUs, changes } };
    this.#engine.send({ type: 'fork', atUs: forkUs });
  }

  // ── the engine ──────────────────────────────────────────────────────────────────────────────────────────────────

  #askFor(atUs: number): void {
    const untilUs = atUs + AHEAD_US;
    if (untilUs < this.#askedUs + AHEAD_US / 4 && this.#askedUs > 0) return;
    this.#askedUs = untilUs;
    this.#engine.send({ type: 'run', untilUs });
  }

  #onMessage(message: ToPage): void {
    if (message.type === 'opened') this.#isOpened = message.opening === this.#opening;
    // What remains belongs to an earlier run.
    if (!this.#isOpened && message.type !== 'failed') return;
    switch (message.type) {
      case 'opened':
        this.#recordings.value = [new Recording(message.size)];
        return;
      case 'replayed':
        this.#isReplayed = true;
        return this.#onGrown();
      case 'part':
        this.#recordings.value[message.lane]?.add(message.part);
        return this.#onGrown();
      case 'changed':
        this.#recordings.value[0]?.cut(message.atUs);
        // The end was that of the run before the change.
        if (this.#stoppedAtEnd) this.play();
        return;
      case 'forked': {
        const [recording] = this.#recordings.value;
        if (recording !== undefined) this.#recordings.value = [recording, recording.copy()];
        return;
      }
      case 'explained':
        if (message.atUs === this.#atUs.peek()) this.#explained.value = message.sentences;
        return;
      case 'failed':
        if (message.opening !== null && message.opening !== this.#opening) return;
        // Rather another run than none.
        if (message.opening !== null) this.begin(FIRST_SETUP);
        this.notice.value = message.sentence;
        return;
      default:
        return message satisfies never;
    }
  }

  #onGrown(): void {
    batch(() => {
      this.#recordings.value = [...this.#recordings.value];
      if (!this.#isReplayed) return;
      if (this.#isOpening) this.#findOpening();
      if (this.#wanted !== null) this.#findWanted(this.#wanted);
    });
  }

  /** Goes on looking for the moment at which a new run is opened. */
  #findOpening(): void {
    const [recording] = this.#recordings.value;
    if (recording === undefined) return;
    const found = opening(recording, this.#plan.value);
    if (found.type === 'wait') return this.#askFor(recording.endUs);
    this.#isOpening = found.type === 'change';
    this.#isSearching.value = this.#isOpening;
    this.#atUs.value = found.atUs;
    if (found.type === 'show') return this.play();
    for (const change of found.changes) this.change(change);
  }

  #findWanted({ atUs, engine, plays }: Wanted): void {
    const [recording] = this.#recordings.value;
    if (recording === undefined || (recording.endUs < atUs && recording.ending === null)) return this.#askFor(atUs);
    this.#wanted = null;
    this.#isSearching.value = false;
    this.seek(atUs);
    if (plays) this.play();
    const hash = (recording.hashes[recording.eventAt(atUs) - 1] ?? 0).toString(36);
    if (engine === '' || engine === hash) return;
    this.notice.value = 'The engine has changed since this link was made, so the run may not be the same.';
  }
}
