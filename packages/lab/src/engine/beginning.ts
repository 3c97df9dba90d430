/** From a setup to the run that it describes. */
import { defined } from '@polder/core';
import { type ProtocolTypes, parseTrace, Run, type RunOptions, type Trace } from '@polder/core/simulation';
import type { ProtocolId, Setup } from '../run/setup.ts';
import { unpacked } from '../run/trace-link.ts';
import { dareCluster, Writers } from './dare.ts';
import type { Engine, Tap } from './engine.ts';
import { engine as raft } from './raft.ts';
import type { Language } from './recorder.ts';
import { watched } from './watch.ts';

/** No trouble comes by itself, and a calm run never ends. */
const FOREVER_US = 1e12;

const ENGINES: { readonly [protocol in Exclude<ProtocolId, 'own'>]: () => Promise<Engine> } = {
  // Everybody needs this one, so it is part of the worker.
  raft: () => Promise.resolve(raft),
  paxos: async () => (await import('./paxos.ts')).engine,
  pbft: async () => (await import('./pbft.ts')).engine,
  registers: async () => (await import('./registers.ts')).engine,
};

/** `code`: where people's own scenario is, or null. */
export async function engineOf({ protocol, scenario = '' }: Setup, code: string | null): Promise<Engine> {
  return protocol === 'own' ? (await import('./plain.ts')).ownEngine(scenario, code) : ENGINES[protocol]();
}

export interface Beginning {
  /** Creates the run, the same one each time. */
  readonly begin: () => Run<ProtocolTypes>;
  readonly language: Language;
}

export async function beginning(setup: Setup, engine: Engine, tap: Tap): Promise<Beginning> {
  const { course, seed, members, variant } = setup;
  const inside = {
    tap,
    mistake: setup.bug === undefined ? undefined : (await import('./mistakes.ts')).mistakeOf(setup.bug),
  };
  const onFault: NonNullable<RunOptions['onFault']> = (_, fault) => tap()?.onFault(fault);
  if (course === 'calm') {
    if (variant === 'dare') {
      const spec = watched(dareCluster(members, inside), tap);
      const begin = (): Run<ProtocolTypes> => {
        const run = new Run(spec, seed, {
          trace: calmTrace(setup, spec.name),
          onFault: (atUs, fault) => {
            onFault(atUs, fault);
            writers.wake();
          },
        });
        const writers = new Writers(run);
        return run;
      };
      return { begin, language: raft };
    }
    const cluster = variant === undefined ? engine.cluster : (await import('./variants.ts')).CLUSTERS[variant];
    const spec = watched(cluster(members, inside), tap);
    if (engine.hasOwnClients === true) return { begin: () => new Run(spec, seed, { onFault }), language: engine };
    const trace = calmTrace(setup, spec.name);
    return { begin: () => new Run(spec, seed, { trace, onFault }), language: engine };
  }
  const campaigns = await engine.campaigns();
  if (course === 'hunt') {
    const spec = watched(defined(Object.values(campaigns)[0], 'every protocol has a campaign')(inside).spec, tap);
    return { begin: () => new Run(spec, seed, { onFault }), language: engine };
  }
  const trace = parseTrace(await unpacked(course.slice('trace-'.length)));
  const own = campaigns[trace.scenario];
  const zoo = own === undefined ? await import('../views/zoo/stagings.ts') : null;
  const staged = await zoo?.stagedCampaign(trace.scenario, setup.keepsRule === true);
  const campaign = own ?? staged?.campaign;
  if (campaign === undefined) throw new Error(`The page does not have the scenario "${trace.scenario}" of this trace.`);
  const spec = watched(campaign(inside).spec, tap);
  return { begin: () => new Run(spec, trace.seed, { trace, onFault }), language: staged?.language ?? engine };
}

/** A trace in which nobody does anything. What people do is added while it runs. */
function calmTrace({ seed, members }: Setup, scenario: string): Trace {
  const nothing = { violation: null, hashes: [], script: [], frames: [] };
  return { polder: 'trace', version: 1, scenario, seed, members, troubleUs: FOREVER_US, ...nothing };
}
