/** Searches for runs in which a bug shows, by running consecutive seeds in several workers. */
import { signal } from '@preact/signals';
import type { ShrunkRun, Trial } from './trials.ts';

export interface ToSearcher {
  readonly type: 'try' | 'shorten';
  readonly bug: string;
  readonly seed: number;
}

export type ToSearch =
  | { readonly type: 'tried'; readonly trial: Trial }
  /** `short` is null if the run cannot be shown. */
  | { readonly type: 'shortened'; readonly short: ShrunkRun | null };

/** A worker, or a test double. */
export interface Searcher {
  readonly ask: (question: ToSearcher, onAnswer: (answer: ToSearch) => void) => void;
  readonly end: () => void;
}

/** At least this many seeds always run, so that the user sees how often the bug shows. */
const SEEDS = 100;
const SEEDS_MAX = 2_000;

export class Search {
  /** The runs so far, by their seeds. Seeds begin with 1. */
  readonly trials = signal<ReadonlyMap<number, Trial>>(new Map());
  /** Whether the user is waiting for a failing run. */
  readonly isWaiting = signal(false);
  readonly #newSearcher: () => Searcher;
  readonly #count: number;
  readonly #onFound: (short: ShrunkRun | null) => void;
  #searchers: readonly Searcher[] = [];
  #idle: Searcher[] = [];
  #bug = '';
  /** The last seed that was begun. */
  #begun = 0;
  /** The search wants the first failing run after this seed. */
  #after = 0;
  #isShortening = false;

  /** `onFound` is called with the result of each `find`, or with null if no run fails. */
  constructor(newSearcher: () => Searcher, count: number, onFound: (short: ShrunkRun | null) => void) {
    this.#newSearcher = newSearcher;
    this.#count = count;
    this.#onFound = onFound;
  }

  /** Starts running seeds with this bug, unless that is already under way. */
  begin(bug: string): void {
    if (bug === this.#bug) return;
    this.stop();
    this.#bug = bug;
    this.#begun = 0;
    this.trials.value = new Map();
    this.#searchers = Array.from({ length: this.#count }, this.#newSearcher);
    for (const searcher of this.#searchers) this.#assignWork(searcher);
  }

  /** Searches for the first run after this seed in which the bug shows. */
  find(bug: string, after: number): void {
    this.begin(bug);
    this.#after = after;
    this.isWaiting.value = true;
    for (const searcher of this.#idle.splice(0)) this.#assignWork(searcher);
  }

  /** Ends all workers. */
  stop(): void {
    for (const searcher of this.#searchers) searcher.end();
    this.#searchers = [];
    this.#idle = [];
    this.#bug = '';
    this.#isShortening = false;
    this.isWaiting.value = false;
  }

  #assignWork(searcher: Searcher): void {
    const wanted = this.isWaiting.peek() && !this.#isShortening ? firstFailure(this.trials.peek(), this.#after) : null;
    if (wanted !== null) {
      this.#isShortening = true;
      return this.#ask(searcher, 'shorten', wanted);
    }
    const last = this.isWaiting.peek() && !this.#isShortening ? SEEDS_MAX : SEEDS;
    if (this.#begun < last) return this.#ask(searcher, 'try', ++this.#begun);
    this.#idle.push(searcher);
    if (this.#idle.length === this.#searchers.length && this.isWaiting.peek()) this.#end(null);
  }

  #ask(searcher: Searcher, type: ToSearcher['type'], seed: number): void {
    searcher.ask({ type, bug: this.#bug, seed }, (answer) => {
      if (answer.type === 'tried') {
        this.trials.value = new Map(this.trials.peek()).set(seed, answer.trial);
      } else {
        this.#isShortening = false;
        if (answer.short === null) this.#after = seed;
        else this.#end(answer.short);
      }
      for (const each of [searcher, ...this.#idle.splice(0)]) this.#assignWork(each);
    });
  }

  #end(short: ShrunkRun | null): void {
    this.isWaiting.value = false;
    this.#onFound(short);
  }
}

/** More workers would hardly find anything sooner. */
const SEARCHERS_MAX = 4;

export function searchInWorkers(
  onFound: (short: ShrunkRun | null) => void,
  onError: (sentence: string) => void,
): Search {
  const newSearcher = (): Searcher => {
    const worker = new Worker(new URL('./worker.ts', import.meta.url), { type: 'module' });
    worker.onerror = ({ message }) => onError(`The search has failed: ${message}`);
    return {
      ask: (question, onAnswer) => {
        worker.onmessage = ({ data }) => onAnswer(data);
        worker.postMessage(question);
      },
      end: () => worker.terminate(),
    };
  };
  return new Search(newSearcher, Math.min(SEARCHERS_MAX, navigator.hardwareConcurrency), onFound);
}

/** Returns the first failing seed after this one, or null while it is not known. */
export function firstFailure(trials: ReadonlyMap<number, Trial>, after: number): number | null {
  for (let seed = after + 1; ; seed++) {
    const trial = trials.get(seed);
    if (trial === undefined) return null;
    if (trial.isFailure) return seed;
  }
}
