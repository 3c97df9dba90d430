/**
 * The scenarios of the zoo view, each a cluster with one injected bug. They are loaded lazily, per protocol, when the
 * user starts a bug search.
 */
import type { RunReport } from '@polder/core/simulation';
import type { AnyScenario, GetRecorder, Instrumentation } from '../../engine/engine.ts';
import type { AnyRun, ProtocolAdapter } from '../../engine/recorder.ts';
import { describeMissingBug, findBug, isWellFormedBugId, ZOO_BUGS, type ZooBug, type ZooProtocol } from './bugs.ts';

/** The log index of each value that a client writes. */
export type WriteIndexes = Map<string, number>;

export interface BugScenario {
  /**
   * Returns the scenario that exposes a bug. The replicas report events to the recorder that `getRecorder` returns, and
   * record each write's log index in `writeIndexes`. With `runsUntilRead`, the run continues after a lost write until a
   * client's read reveals the loss.
   */
  readonly createScenario: (
    bug: ZooBug,
    getRecorder: GetRecorder,
    writeIndexes: WriteIndexes,
    runsUntilRead: boolean,
  ) => AnyScenario;
  /** Whether the cluster diagram can show the violation and its cause. */
  readonly isViolationVisible: (run: AnyRun, report: RunReport, writeIndexes: WriteIndexes, bug: ZooBug) => boolean;
  /** Returns the acknowledged values that a run is about to lose. */
  readonly findLostWrites?: (report: RunReport, writeIndexes: WriteIndexes) => readonly unknown[];
  /** The labels of messages and states, if the scenario does not use the protocol's usual labels. */
  readonly adapter?: ProtocolAdapter;
}

const UNTIL_READ_SUFFIX = '-until-read';

/** A filter that selects none of the protocol's invariants, so that only the history checker can fail a run. */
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
 * Looks up a zoo scenario by the name stored in a trace. Returns a scenario factory, or null if the name is unknown.
 * With `omitsBug`, the bug is not injected. Throws an error with a message for the user if the quiz lacks the bug.
 */
export async function findScenarioForTrace(
  name: string,
  omitsBug: boolean,
): Promise<{
  readonly buildScenario: (instrumentation: Instrumentation) => AnyScenario;
  readonly adapter: ProtocolAdapter | undefined;
} | null> {
  const runsUntilRead = name.endsWith(UNTIL_READ_SUFFIX);
  const bug = ZOO_BUGS.find((each) => scenarioName(each, runsUntilRead) === name);
  const [, id = ''] = /^[a-z]+-zoo-(.+)$/.exec(name.replace(UNTIL_READ_SUFFIX, '')) ?? [];
  if (isWellFormedBugId(id) && findBug(id) === undefined) throw new Error(describeMissingBug(id));
  if (bug === undefined) return null;
  const { createScenario, adapter } = await loadBugScenario(bug);
  // An empty ID matches no bug, so the scenario injects none.
  const injectedBug = omitsBug ? { ...bug, id: '' } : bug;
  return {
    buildScenario: ({ getRecorder }) => createScenario(injectedBug, getRecorder, new Map(), runsUntilRead),
    adapter,
  };
}

/** Returns the name of the bug's scenario in traces. The page expects it to begin with the protocol. */
export function scenarioName({ protocol, id }: ZooBug, runsUntilRead = false): string {
  return `${protocol}-zoo-${id}${runsUntilRead ? UNTIL_READ_SUFFIX : ''}`;
}
