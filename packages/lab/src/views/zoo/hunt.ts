/**
 * The state of the zoo view, which searches for a seed that exposes an injected bug. The failing run is then presented
 * as a sequence of captioned key events. Each bug breaks one rule of its protocol, so `withoutRule` is the buggy run,
 * and `withRule` is the same run without the bug.
 */

import { computed, effect, type ReadonlySignal, signal, untracked } from '@preact/signals';
import { getOtherRecording } from '../../comparison/other-run.ts';
import { malformedLinkError } from '../../run/address.ts';
import type { RunStore } from '../../run/store.ts';
import { traceToSetup } from '../../run/trace-link.ts';
import {
  bugsOfProtocol,
  describeMissingBug,
  findBug,
  type Guarantee,
  isWellFormedBugId,
  ZOO_BUGS,
  ZOO_PROTOCOLS,
  type ZooBug,
  type ZooProtocol,
} from './bugs.ts';
import type { ComparisonState } from './scenes.ts';
import { type Search, searchInWorkers } from './search.ts';
import { buildSteps, findStepIndex, listRequests, type RunStep } from './steps.ts';
import { compareRuns } from './symptoms.ts';
import type { ShrunkRun } from './trials.ts';

export interface FailingRun {
  readonly bug: ZooBug;
  /** Whether the page chose the bug at random and hides its name. */
  readonly isSecret: boolean;
  readonly seed: number;
  /** The replica that received each request, in order. Older URLs list only the last requests. */
  readonly receivers: readonly number[];
  /** The ID of the bug that the user picked in the quiz, or empty. */
  readonly guess: string;
}

export function formatFailingRun({ bug, isSecret, seed, receivers, guess }: FailingRun): string {
  return [isSecret ? disguise(bug, seed) : bug.id, isSecret ? 1 : 0, seed, receivers.join('-'), guess].join('.');
}

/** Returns a stand-in for the bug's ID, which would give the answer away in the address. */
function disguise({ id }: ZooBug, seed: number): string {
  return id
    .split('')
    .reduce((hash, letter) => Math.imul(hash ^ letter.charCodeAt(0), 0x1000193) >>> 0, seed)
    .toString(36);
}

const FAILING_RUN_PATTERN = /^([\w-]+)\.([01])\.(\d{1,9})\.([\d-]*)\.([\w-]*)$/;

/**
 * Parses the view state of a run whose bug the quiz lacks. Returns null for any other state. A secret bug has no ID
 * here: only the run's trace names it, so the engine reports it.
 */
export function parseMissingBug(viewState: string): { readonly id: string | null } | null {
  const [, id = '', secret] = FAILING_RUN_PATTERN.exec(viewState) ?? [];
  if (parseFailingRun(viewState) !== null) return null;
  if (isWellFormedBugId(id)) return { id };
  return secret === '1' ? { id: null } : null;
}

/** Parses a failing run from the view state. Returns null if there is none. */
export function parseFailingRun(viewState: string): FailingRun | null {
  const [, id = '', secret, seed, receivers = '', guess = ''] = FAILING_RUN_PATTERN.exec(viewState) ?? [];
  const bug = findBug(id) ?? ZOO_BUGS.find((each) => disguise(each, Number(seed)) === id);
  if (bug === undefined) return null;
  return {
    bug,
    isSecret: secret === '1',
    seed: Number(seed),
    receivers: receivers.split('-').map(Number),
    guess: findBug(guess)?.id ?? '',
  };
}

/**
 * Returns the quiz's four options: the actual bug and three distractors. The seed determines the position of the actual
 * bug.
 */
export function quizOptions({ bug, seed }: FailingRun): readonly ZooBug[] {
  const distractors = bug.distractors.map((id) => findBug(id)).filter((each) => each !== undefined);
  const position = (seed * 7 + ZOO_BUGS.indexOf(bug)) % 4;
  return [...distractors.slice(0, position), bug, ...distractors.slice(position)];
}

const VIOLATION_PHRASES: { readonly [guarantee in Guarantee]: string } = {
  'one leader': 'had two leaders at once',
  'saved writes stay': 'lost a saved write',
  'reads are up to date': 'gave an old answer',
  'answers are true': 'gave a false answer',
  'replicas agree': 'had replicas that disagreed',
};

/** Returns a headline that names the violated guarantee, but not the cause. */
export function formatHeadline({ bug, seed }: FailingRun): string {
  return `Run ${seed} ${VIOLATION_PHRASES[bug.guarantee]}.`;
}

/**
 * Contrasts the outcomes of the buggy run and the correct run. Returns null if the correct run also has a violation.
 */
export function describeOutcome(
  { bug }: FailingRun,
  { withRule, withoutRule }: ComparisonState['recordings'],
): string | null {
  if ((withRule.endReason?.violation?.atUs ?? Number.POSITIVE_INFINITY) <= withoutRule.endUs) return null;
  return `The run without the rule ${VIOLATION_PHRASES[bug.guarantee]}; the same run with the rule did not.`;
}

/** Later than the end of any failing run. */
const FAR_FUTURE_US = 1e10;
/** Playback starts this many message latencies before the next key event, and pauses at that event. */
const LEAD_IN_LATENCIES = 3;

export class Hunt {
  readonly #run: RunStore;
  readonly search: Search;
  /** The bug of the current or last search. */
  #searchedBug: { readonly bug: ZooBug; readonly isSecret: boolean } | null = null;
  /** True from when a run is found until playback has moved to its first key event. */
  #isNewRun = false;
  /** Whether the user has just guessed, and is waiting for the side-by-side comparison. */
  readonly #hasJustGuessed = signal(false);
  /** The time at which playback will stop, or null. */
  readonly #stopAtUs = signal<number | null>(null);
  /** The protocol whose bugs are offered. */
  readonly protocol: ReadonlySignal<ZooProtocol>;
  /** The failing run that the picture shows, or null. */
  readonly failingRun: ReadonlySignal<FailingRun | null>;
  readonly keyEvents: ReadonlySignal<readonly RunStep[]>;
  /** The index of the current key event. */
  readonly keyEventIndex: ReadonlySignal<number>;
  readonly isOver: ReadonlySignal<boolean>;
  /** The run, compared with the same run without the bug; null until both are known. */
  readonly comparison: ReadonlySignal<ComparisonState | null>;

  constructor(run: RunStore) {
    this.#run = run;
    this.search = searchInWorkers(
      (shrunk) => void this.#onFound(shrunk),
      (message) => (run.errorMessage.value = message),
    );
    this.protocol = computed(
      () => this.failingRun.value?.bug.protocol ?? ZOO_PROTOCOLS.find((each) => each === run.viewState.value) ?? 'raft',
    );
    this.failingRun = computed(() =>
      run.setup.value.faultSource.startsWith('trace-') ? parseFailingRun(run.viewState.value) : null,
    );
    this.keyEvents = computed(() => {
      const { recording } = run;
      return recording === null || this.failingRun.value === null ? [] : buildSteps(recording, this.failingRun.value);
    });
    this.keyEventIndex = computed(() => findStepIndex(this.keyEvents.value, run.atUs.value));
    this.isOver = computed(() => run.atUs.value >= (this.keyEvents.value.at(-1)?.atUs ?? Number.POSITIVE_INFINITY));
    this.comparison = computed(() => {
      const [{ recording }, failingRun] = [run, this.failingRun.value];
      if (recording === null || failingRun === null || this.keyEvents.value.length === 0) return null;
      const plan = { ...run.plan, setup: { ...run.setup.value, isBugDisabled: true } } as const;
      const withRule = getOtherRecording(run, plan, recording.endUs);
      if (withRule === null) return null;
      const requests = listRequests(recording, failingRun);
      return compareRuns(failingRun.bug.symptom, { withRule, withoutRule: recording }, this.keyEvents.value, requests);
    });
  }

  /** Subscribes to the run's state. Returns a cleanup function, which also stops the search. */
  start(): () => void {
    const { failingRun, keyEvents } = this;
    const disposers = [
      effect(() => this.#reportMissingBug()),
      effect(() => {
        // Opening a shared URL simulates only up to its timestamp, but finding the key events needs the whole run.
        if (failingRun.value !== null && keyEvents.value.length === 0 && this.#run.recording !== null)
          this.#run.simulateToEnd();
        if (keyEvents.value.length > 0 && this.#isNewRun) this.jumpToKeyEvent(0);
      }),
      effect(() => {
        // Reading `comparison` starts the bug-free run as a side effect. That run is then ready by the time the user
        // guesses.
        if (this.comparison.value === null || !this.#hasJustGuessed.value) return;
        this.#hasJustGuessed.value = false;
        untracked(() => this.playToDifference());
      }),
      effect(() => {
        const atUs = this.#stopAtUs.value;
        if (atUs === null || this.#run.atUs.value < atUs) return;
        this.#stopAtUs.value = null;
        this.#run.pause();
        this.#run.seek(atUs);
      }),
    ];
    const current = failingRun.peek();
    if (current !== null) this.search.begin(current.bug.id);
    return () => {
      for (const dispose of disposers) dispose();
      this.search.stop();
    };
  }

  /** Says why a link leads to the list of bugs, and not to its run. */
  #reportMissingBug(): void {
    const run = this.#run;
    const missingBug = parseMissingBug(run.viewState.value);
    if (missingBug === null) return;
    if (missingBug.id !== null) run.errorMessage.value = describeMissingBug(missingBug.id);
    else if (run.setup.value.faultSource.startsWith('trace-') && run.scene.value !== null)
      run.errorMessage.value = malformedLinkError('its bug does not match its run').message;
  }

  /** Offers the bugs of another protocol. */
  selectProtocol(protocol: ZooProtocol): void {
    this.#run.viewState.value = protocol;
  }

  /** Searches for the first run that exposes the bug. If `id` is unknown, a random bug is chosen. */
  searchForBug(id: string): void {
    const bugs = bugsOfProtocol(this.protocol.peek());
    const otherBugs = bugs.filter((each) => each !== this.failingRun.peek()?.bug);
    const randomBug = otherBugs[Math.floor(Math.random() * otherBugs.length)] as ZooBug;
    const bug = bugs.find((each) => each.id === id);
    this.#searchedBug = { bug: bug ?? randomBug, isSecret: bug === undefined };
    this.search.find(this.#searchedBug.bug.id, 0);
  }

  findNext(): void {
    const failingRun = this.failingRun.peek();
    if (failingRun === null || this.search.isWaiting.peek()) return;
    // The user knows the secret by now.
    if (failingRun.isSecret) return this.searchForBug('');
    this.#searchedBug = failingRun;
    this.search.find(failingRun.bug.id, failingRun.seed);
  }

  /** Goes back to the list of bugs. */
  returnToBugList(): void {
    this.search.stop();
    this.selectProtocol(this.protocol.peek());
  }

  guess(id: string): void {
    const failingRun = this.failingRun.peek();
    if (failingRun === null) return;
    this.#run.viewState.value = formatFailingRun({ ...failingRun, guess: id });
    this.#hasJustGuessed.value = id !== '';
  }

  /** Clears the guess, and returns to the first key event. */
  rewind(): void {
    this.guess('');
    this.jumpToKeyEvent(0);
  }

  jumpToKeyEvent(index: number): void {
    this.#showAt(this.keyEvents.peek()[index]?.atUs ?? 0);
  }

  #showAt(atUs: number): void {
    this.#isNewRun = false;
    this.#stopAtUs.value = null;
    this.#run.pause();
    this.#run.seek(atUs);
  }

  /** Plays on to the next key event, or jumps there if playback is already under way. */
  playToNextKeyEvent(): void {
    const now = this.#run.atUs.peek();
    const nextKeyEvent = this.keyEvents.peek().find(({ atUs }) => atUs > now);
    if (nextKeyEvent !== undefined) this.#playUpTo(nextKeyEvent.atUs, now);
  }

  /** Plays both runs up to their first difference. */
  playToDifference(): void {
    const atUs = this.comparison.peek()?.difference?.atUs;
    if (atUs !== undefined) this.#playUpTo(atUs, 0);
  }

  /** Plays both runs up to the violation. */
  playToEnd(): void {
    this.#playUpTo(this.keyEvents.peek().at(-1)?.atUs ?? 0, this.#run.atUs.peek());
  }

  /** Plays the short stretch leading up to `atUs`, starting no earlier than `earliestUs`. */
  #playUpTo(atUs: number, earliestUs: number): void {
    const run = this.#run;
    const isAlreadyPlaying = this.#stopAtUs.peek() === atUs;
    if (isAlreadyPlaying || matchMedia('(prefers-reduced-motion: reduce)').matches) return this.#showAt(atUs);
    run.seek(Math.max(earliestUs, atUs - LEAD_IN_LATENCIES * (run.recording?.typicalLatencyUs ?? 0)));
    this.#stopAtUs.value = atUs;
    run.play();
  }

  async #onFound(shrunk: ShrunkRun | null): Promise<void> {
    if (this.#searchedBug === null) return;
    if (shrunk === null) {
      this.#run.errorMessage.value = 'No further run fails. Choose another bug.';
      return;
    }
    const { bug, isSecret } = this.#searchedBug;
    const setup = await traceToSetup(shrunk.trace, null);
    // The page replaces the address of the new entry, so Back leads to what is shown now.
    history.pushState(history.state, '', location.hash);
    this.#isNewRun = true;
    this.#run.open({ setup, changes: [], original: null }, FAR_FUTURE_US, '');
    this.#run.viewState.value = formatFailingRun({ ...shrunk, bug, isSecret, guess: '' });
  }
}

const hunts = new WeakMap<RunStore, Hunt>();

/** Returns the instance that all components of the view share. */
export function getHunt(run: RunStore): Hunt {
  const hunt = hunts.get(run) ?? new Hunt(run);
  hunts.set(run, hunt);
  return hunt;
}
