/** Runs seeds of the current scenario, as `polder hunt` does, until a seed causes a violation. */
import { signal } from '@preact/signals';
import { findCodePath, ownScenario } from '../../run/own-scenario.ts';
import type { Setup } from '../../run/setup.ts';
import type { RunStore } from '../../run/store.ts';
import { traceToSetup } from '../../run/trace-link.ts';
import { Search, type SearchWorker } from '../zoo/search.ts';
import type { ShrunkRun } from '../zoo/trials.ts';

/** The scenario that the workers run. `Search` sends this object to the workers as JSON. */
export interface HuntTarget {
  readonly setup: Setup;
  /** The script path of the user's own scenario, or null. */
  readonly code: string | null;
}

/** The maximum number of workers. Additional workers would barely speed up the search. */
const MAX_WORKERS = 4;
/** A time later than the end of any failing run. */
const FAR_FUTURE_US = 1e10;

export class SeedHunt {
  readonly #run: RunStore;
  readonly search: Search;
  /** The last failing seed. The next hunt begins after it. */
  readonly lastFailingSeed = signal(0);
  #targetJson = '';

  constructor(run: RunStore) {
    this.#run = run;
    const createWorker = (): SearchWorker => {
      const worker = new Worker(new URL('./hunt-worker.ts', import.meta.url), { type: 'module' });
      worker.onerror = ({ message }) => {
        this.search.stop();
        run.errorMessage.value = `The hunt has failed: ${message}`;
      };
      return {
        request: (request, onResponse) => {
          worker.onmessage = ({ data }) => onResponse(data);
          worker.postMessage(request);
        },
        terminate: () => worker.terminate(),
      };
    };
    const workerCount = Math.min(MAX_WORKERS, navigator.hardwareConcurrency);
    this.search = new Search(createWorker, workerCount, (shrunkRun) => void this.#onSearchFinished(shrunkRun));
  }

  start(): void {
    const { protocol, scenario, members } = this.#run.setup.peek();
    const setup = {
      protocol,
      members,
      seed: 0,
      faultSource: 'hunt',
      ...(scenario === undefined ? {} : { scenario }),
    } as const;
    const targetJson = JSON.stringify({ setup, code: findCodePath(setup) } satisfies HuntTarget);
    if (targetJson !== this.#targetJson) this.lastFailingSeed.value = 0;
    this.#targetJson = targetJson;
    this.search.find(targetJson, this.lastFailingSeed.peek());
  }

  async #onSearchFinished(shrunkRun: ShrunkRun | null): Promise<void> {
    const triedCount = this.search.trials.peek().size;
    this.search.stop();
    if (shrunkRun === null) {
      this.#run.errorMessage.value = `No promise is broken in ${triedCount} seeds. "polder hunt" runs more of them, and faster.`;
      return;
    }
    this.lastFailingSeed.value = shrunkRun.seed;
    this.#run.open(
      { setup: await traceToSetup(shrunkRun.trace, ownScenario.peek()), changes: [], original: null },
      FAR_FUTURE_US,
      '',
    );
  }
}

const hunts = new WeakMap<RunStore, SeedHunt>();

export function getSeedHunt(run: RunStore): SeedHunt {
  const hunt = hunts.get(run) ?? new SeedHunt(run);
  hunts.set(run, hunt);
  return hunt;
}
