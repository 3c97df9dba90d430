/**
 * The scenarios of the zoo view: a cluster with one injected bug. The engine and the search workers load a protocol's
 * scenarios only when the user searches for one of its bugs.
 */
import type { RunReport } from '@polder/core/simulation';
import type { AnyScenario, GetRecorder, Instrumentation } from '../../engine/engine.ts';
import type { AnyRun, ProtocolAdapter } from '../../engine/recorder.ts';
import { ZOO_BUGS, type ZooBug, type ZooProtocol } from './bugs.ts';

/** The log index of each value that a client writes. */
export type WriteIndexes = Map<string, number>;

export interface BugScenario {
  /**
   * Returns the scenario that exposes a bug. The replicas report events to the recorder from `getRecorder`, and store
   * their writes in `writeIndexes`. With `untilRead`, a lost write does not end the run until a client's read reveals
   * the loss.
   */
  readonly createScenario: (
    bug: ZooBug,
    getRecorder: GetRecorder,
    writeIndexes: WriteIndexes,
    untilRead: boolean,
  ) => AnyScenario;
  /** Whether the violation is visible in the picture. */
  readonly isViolationVisible: (run: AnyRun, report: RunReport, writeIndexes: WriteIndexes) => boolean;
  /** Returns the acknowledged values that a run is about to lose. */
  readonly findLostWrites?: (report: RunReport, writeIndexes: WriteIndexes) => readonly unknown[];
  /** The labels of messages and states, if the scenario does not use the protocol's usual labels. */
  readonly adapter?: ProtocolAdapter;
}

const UNTIL_READ_SUFFIX = '-until-read';

/** Matches no protocol invariant, so that only the history checker can end a run. */
export const ONLY_LINEARIZABILITY = { rule: 'Linearizability' } as const;

const BUG_SCENARIOS: { readonly [protocol in ZooProtocol]: () => Promise<BugScenario> } = {
  raft: async () => (await import('./scenarios/raft.ts')).bugScenario,
  paxos: async () => (await import('./scenarios/paxos.ts')).bugScenario,
  pbft: async () => (await import('./scenarios/pbft.ts')).bugScenario,
  registers: async () => (await import('./scenarios/registers.ts')).bugScenario,
};

export function loadBugScenario({ protocol }: ZooBug): Promise<BugScenario> {
  return BUG_SCENARIOS[protocol]();
}

/**
 * Returns a factory for the scenario that a trace names, or null if that is not a zoo scenario. With `omitsBug`, the
 * bug is not injected.
 */
export async function findScenarioForTrace(
  name: string,
  omitsBug: boolean,
): Promise<{
  readonly buildScenario: (instrumentation: Instrumentation) => AnyScenario;
  readonly adapter: ProtocolAdapter | undefined;
} | null> {
  const untilRead = name.endsWith(UNTIL_READ_SUFFIX);
  const bug = ZOO_BUGS.find((each) => scenarioName(each, untilRead) === name);
  if (bug === undefined) return null;
  const { createScenario, adapter } = await loadBugScenario(bug);
  // An empty ID matches no bug, so the scenario injects none.
  const injectedBug = omitsBug ? { ...bug, id: '' } : bug;
  return {
    buildScenario: ({ getRecorder }) => createScenario(injectedBug, getRecorder, new Map(), untilRead),
    adapter,
  };
}

/** Returns the name of the bug's scenario in traces. The page expects it to begin with the protocol. */
export function scenarioName({ protocol, id }: ZooBug, untilRead = false): string {
  return `${protocol}-zoo-${id}${untilRead ? UNTIL_READ_SUFFIX : ''}`;
}
