/**
 * The engine for protocols without a dedicated visualization: users' own scenarios, and the leaderless register store.
 * Their messages and states are shown as text, and their clients run the scenario's workload.
 */
import type { AnyScenario, AnySpec, Engine } from './engine.ts';

/** Upper limit on the clients' think time. Long pauses are unnecessary in a fault-free run. */
const MAX_THINK_TIME_US = 4_000;
const FOREVER_US = 1e12;

export function createGenericEngine(scenario: AnyScenario): Engine {
  return {
    createCluster: (members) => withoutFaults(scenario, members),
    hasOwnClients: true,
    loadCampaigns: () => Promise.resolve({ [scenario.name]: () => scenario }),
    labelMessage: (_, __, kind) => ({ label: kind, category: 'entry' }),
    showsState: true,
  };
}

function withoutFaults({ spec }: AnyScenario, members: number): AnySpec {
  const { replicas, thinkUs = MAX_THINK_TIME_US } = spec.options;
  const options = {
    ...spec.options,
    // A protocol with a fixed cluster size ignores `members`.
    replicas:
      typeof replicas === 'function'
        ? (seed: number, _?: number, edition?: number) => replicas(seed, members, edition)
        : replicas,
    thinkUs: Math.min(thinkUs, MAX_THINK_TIME_US),
    faultPhaseUs: FOREVER_US,
  };
  return { ...spec, options, faults: { sources: [], swarm: false } };
}

/** Loads the code that `polder lab --scenario` serves. Throws an error with a message for the user. */
export async function loadCustomEngine(name: string, scriptPath: string | null): Promise<Engine> {
  const advice = 'Open the address that "polder lab --scenario FILE" prints.';
  if (scriptPath === null) throw new Error(`This page does not have the scenario "${name}". ${advice}`);
  let scenario: AnyScenario;
  // Keep this in a variable. If it were inlined below, Vite would try to resolve the file at build time.
  const scriptUrl = import.meta.url;
  try {
    // The scenario's code is served next to the HTML page, one directory above this script.
    ({ scenario } = await import(/* @vite-ignore */ new URL(`../${scriptPath}`, scriptUrl).href));
  } catch (cause) {
    throw new Error(`The scenario "${name}" cannot be loaded: ${String(cause)}. ${advice}`, { cause });
  }
  return createGenericEngine(scenario);
}
