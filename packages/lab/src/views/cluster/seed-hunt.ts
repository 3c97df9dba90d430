/** Runs seeds of the current scenario as `polder hunt` does, until one has a violation. */
import { signal } from '@preact/signals';
import { codeOf, ownScenario } from '../../run/own-scenario.ts';
import type { Setup } from '../../run/setup.ts';
import type { RunStore } from '../../run/store.ts';
import { setupOfTrace } from '../../run/trace-link.ts';
import { Search, type Searcher } from '../zoo/search.ts';
import type { ShrunkRun } from '../zoo/trials.ts';

/** What the workers run. A `Search` passes it on as JSON. */
export interface Hunted {
  readonly setup: Setup;
  readonly code: string | null;
}

/** More workers would hardly find anything sooner. */
const SEARCHERS_MAX = 4;
/** Later than the end of any failing run. */
const THE_END_US = 1e10;

export class SeedHunt {
  readonly #run: RunStore;
  readonly search: Search;
  /** The last failing seed. The next hunt begins after it. */
  readonly found = signal(0);
  #hunted = '';

  constructor(run: RunStore) {
    this.#run = run;
    const newSearcher = (): Searcher => {
      const worker = new Worker(new URL('./hunt-worker.ts', import.meta.url), { type: 'module' });
      worker.onerror = ({ message }) => {
        this.search.stop();
        run.notice.value = `The hunt has failed: ${message}`;
      };
      return {
        ask: (question, onAnswer) => {
          worker.onmessage = ({ data }) => onAnswer(data);
          worker.postMessage(question);
        },
        end: () => worker.terminate(),
      };
    };
    const count = Math.min(SEARCHERS_MAX, navigator.hardwareConcurrency);
    this.search = new Search(newSearcher, count, (short) => void this.#onFound(short));
  }

  find(): void {
    const { protocol, scenario, members } = this.#run.setup.peek();
    const setup = {
      protocol,
      members,
      seed: 0,
      course: 'hunt',
      ...(scenario === undefined ? {} : { scenario }),
    } as const;
    const hunted = JSON.stringify({ setup, code: codeOf(setup) } satisfies Hunted);
    if (hunted !== this.#hunted) this.found.value = 0;
    this.#hunted = hunted;
    this.search.find(hunted, this.found.peek());
  }

  async #onFound(short: ShrunkRun | null): Promise<void> {
    const tried = this.search.trials.peek().size;
    this.search.stop();
    if (short === null) {
      this.#run.notice.value = `No promise is broken in ${tried} seeds. "polder hunt" runs more of them, and faster.`;
      return;
    }
    this.found.value = short.seed;
    this.#run.open(
      { setup: await setupOfTrace(short.trace, ownScenario.peek()), changes: [], first: null },
      THE_END_US,
      '',
    );
  }
}

const hunts = new WeakMap<RunStore, SeedHunt>();

export function seedHuntOf(run: RunStore): SeedHunt {
  const hunt = hunts.get(run) ?? new SeedHunt(run);
  hunts.set(run, hunt);
  return hunt;
}
