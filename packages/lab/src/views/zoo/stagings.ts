/**
 * The runs of the view: a cluster of the page with one mistake of the zoo switched on. The engine and the searching
 * workers load those of a protocol only when somebody looks for one of its bugs.
 */
import type { RunReport } from '@polder/core/simulation';
import type { AnyScenario, Inside, Tap } from '../../engine/engine.ts';
import type { AnyRun, Language } from '../../engine/recorder.ts';
import { type BrokenProtocol, MISTAKES, type Mistake } from './mistakes.ts';

/** Where each value that a client writes stands in the log. */
export type Written = Map<string, number>;

export interface Staging {
  /**
   * Returns the scenario in which a mistake shows. The replicas report to the tap, and note in `written` what they write.
   * With `goesOn`, a lost write does not end the run. Only a client that notices the loss does.
   */
  readonly scenarioOf: (mistake: Mistake, tap: Tap, written: Written, goesOn: boolean) => AnyScenario;
  /** Whether a person can see in the picture what went wrong. */
  readonly isSeen: (run: AnyRun, report: RunReport, written: Written) => boolean;
  /** Returns the values that a run is about to lose, although clients have heard that they are saved. */
  readonly lostWrites?: (report: RunReport, written: Written) => readonly unknown[];
  /** What messages and states mean, if that differs from other runs of the protocol. */
  readonly language?: Language;
}

const GOES_ON = '-until-read';

/** Names no invariant of a protocol, so that only the checker of the clients' history ends a run. */
export const ONLY_ANSWERS = { rule: 'Linearizability' } as const;

const STAGINGS: { readonly [protocol in BrokenProtocol]: () => Promise<Staging> } = {
  raft: async () => (await import('./staging/raft.ts')).staging,
  paxos: async () => (await import('./staging/paxos.ts')).staging,
  pbft: async () => (await import('./staging/pbft.ts')).staging,
  registers: async () => (await import('./staging/registers.ts')).staging,
};

export function stagingOf({ protocol }: Mistake): Promise<Staging> {
  return STAGINGS[protocol]();
}

/**
 * Returns the scenario of a trace, for the engine, or null if it belongs to no mistake. With `keepsRule`, it is the same
 * scenario without the mistake.
 */
export async function stagedCampaign(
  name: string,
  keepsRule: boolean,
): Promise<{ readonly campaign: (inside: Inside) => AnyScenario; readonly language: Language | undefined } | null> {
  const goesOn = name.endsWith(GOES_ON);
  const mistake = MISTAKES.find((each) => scenarioName(each, goesOn) === name);
  if (mistake === undefined) return null;
  const { scenarioOf, language } = await stagingOf(mistake);
  // A staging switches on the bug with this ID, and no bug has an empty one.
  const staged = keepsRule ? { ...mistake, id: '' } : mistake;
  return { campaign: ({ tap }) => scenarioOf(staged, tap, new Map(), goesOn), language };
}

/** The name of its scenario in traces. It begins with the protocol, as the page expects. */
export function scenarioName({ protocol, id }: Mistake, goesOn = false): string {
  return `${protocol}-zoo-${id}${goesOn ? GOES_ON : ''}`;
}
