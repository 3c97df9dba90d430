/** What the view knows beside the run that is shown: the search, the story of the run found, and where one is in it. */

import { computed, effect, type ReadonlySignal, signal, untracked } from '@preact/signals';
import type { RunStore } from '../../run/store.ts';
import { setupOfTrace } from '../../run/trace-link.ts';
import { firstDifference } from '../../worlds/difference.ts';
import { otherWorld } from '../../worlds/other-world.ts';
import {
  BROKEN_PROTOCOLS,
  type BrokenProtocol,
  MISTAKES,
  type Mistake,
  mistakeOf,
  mistakesIn,
  type Promised,
} from './mistakes.ts';
import type { Compared } from './scenes.ts';
import { type Search, searchInWorkers } from './search.ts';
import { requestsOf, type Stop, stopAt, storyOf } from './story.ts';
import type { Short } from './trials.ts';

export interface Found {
  readonly mistake: Mistake;
  /** Whether the page has chosen the mistake and keeps its name to itself. */
  readonly isSecret: boolean;
  readonly seed: number;
  /** The replicas that clients asked, in order. Older links have only the last ones. */
  readonly asked: readonly number[];
  /** The mistake whose rule somebody has chosen, or empty. */
  readonly guess: string;
}

export function formatFound({ mistake, isSecret, seed, asked, guess }: Found): string {
  return [mistake.id, isSecret ? 1 : 0, seed, asked.join('-'), guess].join('.');
}

/** Returns null if the address has no failing run. */
export function parseFound(viewState: string): Found | null {
  const [, id = '', secret, seed, asked = '', guess = ''] =
    /^([\w-]+)\.([01])\.(\d{1,9})\.([\d-]*)\.([\w-]*)$/.exec(viewState) ?? [];
  const mistake = mistakeOf(id);
  if (mistake === undefined) return null;
  return {
    mistake,
    isSecret: secret === '1',
    seed: Number(seed),
    asked: asked.split('-').map(Number),
    guess: mistakeOf(guess)?.id ?? '',
  };
}

/** Returns four mistakes, whose rules are the possible answers. The seed decides where the right one stands. */
export function answersOf({ mistake, seed }: Found): readonly Mistake[] {
  const answers = mistake.others.map((id) => mistakeOf(id)).filter((each) => each !== undefined);
  const place = (seed * 7 + MISTAKES.indexOf(mistake)) % 4;
  return [...answers.slice(0, place), mistake, ...answers.slice(place)];
}

const HARM: { readonly [promised in Promised]: string } = {
  'one leader': 'had two leaders at once',
  'saved writes stay': 'lost a saved write',
  'reads are up to date': 'gave an old answer',
  'answers are true': 'gave a false answer',
  'replicas agree': 'had two truths at once',
};

/** Says which promise the run breaks, but not why. */
export function headlineOf({ mistake, seed }: Found): string {
  return `Run ${seed} ${HARM[mistake.promised]}.`;
}

/** Says how both worlds end, or returns null if the run with the rule breaks a promise, too. */
export function outcomeOf({ mistake }: Found, { withRule, withoutRule }: Compared['recordings']): string | null {
  if ((withRule.ending?.violation?.atUs ?? Number.POSITIVE_INFINITY) <= withoutRule.endUs) return null;
  return `The run without the rule ${HARM[mistake.promised]}; the same run with the rule did not.`;
}

/** Later than the end of any run that breaks a promise. */
const THE_END_US = 1e10;
/** The picture moves for this many flights of a message before it rests at the next moment. */
const APPROACH_FLIGHTS = 3;

export class Hunt {
  readonly #run: RunStore;
  readonly search: Search;
  /** What is looked for at present, or was last. */
  #wanted: { readonly mistake: Mistake; readonly isSecret: boolean } | null = null;
  /** Whether a new run waits to be shown from its first moment. */
  #isNew = false;
  /** Whether somebody has just guessed, and waits for the two worlds. */
  readonly #hasGuessed = signal(false);
  /** Where the picture shall rest, or null. */
  readonly #target = signal<number | null>(null);
  /** The protocol whose mistakes are offered. */
  readonly protocol: ReadonlySignal<BrokenProtocol>;
  /** The failing run that the picture shows, or null. */
  readonly found: ReadonlySignal<Found | null>;
  readonly story: ReadonlySignal<readonly Stop[]>;
  /** The number of the present moment in the story. */
  readonly at: ReadonlySignal<number>;
  readonly isOver: ReadonlySignal<boolean>;
  /** The run beside the same one with the rule, or null until both are known. */
  readonly compared: ReadonlySignal<Compared | null>;

  constructor(run: RunStore) {
    this.#run = run;
    this.search = searchInWorkers(
      (short) => void this.#onFound(short),
      (sentence) => (run.notice.value = sentence),
    );
    this.protocol = computed(
      () =>
        this.found.value?.mistake.protocol ?? BROKEN_PROTOCOLS.find((each) => each === run.viewState.value) ?? 'raft',
    );
    this.found = computed(() => (run.setup.value.course.startsWith('trace-') ? parseFound(run.viewState.value) : null));
    this.story = computed(() => {
      const { recording } = run;
      return recording === null || this.found.value === null ? [] : storyOf(recording, this.found.value);
    });
    this.at = computed(() => stopAt(this.story.value, run.atUs.value));
    this.isOver = computed(() => run.atUs.value >= (this.story.value.at(-1)?.atUs ?? Number.POSITIVE_INFINITY));
    this.compared = computed(() => {
      const [{ recording }, found] = [run, this.found.value];
      if (recording === null || found === null || this.story.value.length === 0) return null;
      const plan = { ...run.plan, setup: { ...run.setup.value, keepsRule: true } } as const;
      const withRule = otherWorld(run, plan, recording.endUs);
      if (withRule === null) return null;
      const recordings = { withRule, withoutRule: recording };
      return {
        recordings,
        difference: firstDifference(recordings, recording.endUs),
        requests: requestsOf(recording, found),
      };
    });
  }

  /** Begins to follow the run. Returns what ends it, and the search. */
  start(): () => void {
    const { found, story } = this;
    const ends = [
      effect(() => {
        // A link shows one moment, but the story needs all of them.
        if (found.value !== null && story.value.length === 0 && this.#run.recording !== null) this.#run.finish();
        if (story.value.length > 0 && this.#isNew) this.show(0);
      }),
      effect(() => {
        // Reading this starts the other world as soon as there is a story, so that nobody waits after the guess.
        if (this.compared.value === null || !this.#hasGuessed.value) return;
        this.#hasGuessed.value = false;
        untracked(() => this.toDifference());
      }),
      effect(() => {
        const atUs = this.#target.value;
        if (atUs === null || this.#run.atUs.value < atUs) return;
        this.#target.value = null;
        this.#run.pause();
        this.#run.seek(atUs);
      }),
    ];
    const present = found.peek();
    if (present !== null) this.search.begin(present.mistake.id);
    return () => {
      for (const end of ends) end();
      this.search.stop();
    };
  }

  /** Offers the mistakes of another protocol. */
  offer(protocol: BrokenProtocol): void {
    this.#run.viewState.value = protocol;
  }

  /** Looks for the first run with this mistake, or with one that the page chooses. */
  find(id: string): void {
    const mistakes = mistakesIn(this.protocol.peek());
    const secret = mistakes[Math.floor(Math.random() * mistakes.length)] as Mistake;
    const mistake = mistakes.find((each) => each.id === id);
    this.#wanted = { mistake: mistake ?? secret, isSecret: mistake === undefined };
    this.search.find(this.#wanted.mistake.id, 0);
  }

  findNext(): void {
    const found = this.found.peek();
    if (found === null || this.search.isWaiting.peek()) return;
    this.#wanted = found;
    this.search.find(found.mistake.id, found.seed);
  }

  /** Goes back to the choice of mistakes. */
  leave(): void {
    this.search.stop();
    this.offer(this.protocol.peek());
  }

  guess(id: string): void {
    const found = this.found.peek();
    if (found === null) return;
    this.#run.viewState.value = formatFound({ ...found, guess: id });
    this.#hasGuessed.value = id !== '';
  }

  /** Tells the story again, and asks again. */
  again(): void {
    this.guess('');
    this.show(0);
  }

  /** Shows a moment of the story at once. */
  show(number: number): void {
    this.#showAt(this.story.peek()[number]?.atUs ?? 0);
  }

  #showAt(atUs: number): void {
    this.#isNew = false;
    this.#target.value = null;
    this.#run.pause();
    this.#run.seek(atUs);
  }

  /** Lets the picture move on to the next moment, or shows it at once if it is on its way. */
  next(): void {
    const now = this.#run.atUs.peek();
    const stop = this.story.peek().find(({ atUs }) => atUs > now);
    if (stop !== undefined) this.#approach(stop.atUs, now);
  }

  /** Lets both worlds run until their first difference. */
  toDifference(): void {
    const atUs = this.compared.peek()?.difference?.atUs;
    if (atUs !== undefined) this.#approach(atUs, 0);
  }

  /** Lets both worlds run on until one of them breaks its promise. */
  toEnd(): void {
    this.#approach(this.story.peek().at(-1)?.atUs ?? 0, this.#run.atUs.peek());
  }

  /** Plays the last moments before `atUs`, but none before `earliestUs`. */
  #approach(atUs: number, earliestUs: number): void {
    const run = this.#run;
    const isOnTheWay = this.#target.peek() === atUs;
    if (isOnTheWay || matchMedia('(prefers-reduced-motion: reduce)').matches) return this.#showAt(atUs);
    run.seek(Math.max(earliestUs, atUs - APPROACH_FLIGHTS * (run.recording?.typicalUs ?? 0)));
    this.#target.value = atUs;
    run.play();
  }

  async #onFound(short: Short | null): Promise<void> {
    if (this.#wanted === null) return;
    if (short === null) {
      this.#run.notice.value = 'No further run breaks a promise. Choose another mistake.';
      return;
    }
    const { mistake, isSecret } = this.#wanted;
    const setup = await setupOfTrace(short.trace, null);
    this.#isNew = true;
    this.#run.open({ setup, changes: [], first: null }, THE_END_US, '');
    this.#run.viewState.value = formatFound({ ...short, mistake, isSecret, guess: '' });
  }
}

const hunts = new WeakMap<RunStore, Hunt>();

/** Returns the same for all parts of the view. */
export function huntOf(run: RunStore): Hunt {
  const hunt = hunts.get(run) ?? new Hunt(run);
  hunts.set(run, hunt);
  return hunt;
}
