/** Web Worker that runs the simulation for a seed, or shrinks its failing run. */
import { defined } from '@polder/core/internal';
import { formatTrace } from '@polder/core/simulation';
import type { AnyScenario } from '../../engine/engine.ts';
import { loadEngine } from '../../engine/prepare-run.ts';
import type { SearchRequest, SearchResponse } from '../zoo/search.ts';
import { serveSearch } from '../zoo/serve-search.ts';
import type { ShrunkRun } from '../zoo/trials.ts';
import type { HuntTarget } from './seed-hunt.ts';

/** The limit on shrink attempts. More would barely shorten the trace, and would keep the user waiting. */
const MAX_SHRINK_ATTEMPTS = 300;

let scenario: Promise<AnyScenario> | null = null;

serveSearch(async ({ type, target, seed }) => {
  scenario ??= loadScenario(JSON.parse(target));
  return handleRequest(type, await scenario, seed);
});

async function loadScenario({ setup, code }: HuntTarget): Promise<AnyScenario> {
  const campaigns = await (await loadEngine(setup, code)).loadCampaigns();
  return defined(
    Object.values(campaigns)[0],
    'every protocol has a campaign',
  )({
    getRecorder: () => null,
    bug: undefined,
  });
}

function handleRequest(type: SearchRequest['type'], loadedScenario: AnyScenario, seed: number): SearchResponse {
  const { events, violation, trace } = loadedScenario.record(seed);
  if (type === 'try') return { type: 'tried', trial: { seed, eventCount: events, isFailure: violation !== null } };
  const shrunkTrace = shrinkTrace(loadedScenario, defined(trace ?? undefined, 'the run was recorded'));
  return { type: 'shrunk', shrunk: { seed, trace: formatTrace(shrunkTrace), receivers: [] } satisfies ShrunkRun };
}

function shrinkTrace(loadedScenario: AnyScenario, trace: Parameters<AnyScenario['shrink']>[0]): typeof trace {
  try {
    return loadedScenario.shrink(trace, { maxRuns: MAX_SHRINK_ATTEMPTS }).trace;
  } catch (error) {
    // If the violation does not reproduce, show the original trace.
    if (error instanceof Error && 'code' in error && error.code === 'NothingToShrink') return trace;
    throw error;
  }
}
