/** The faults of workload processes. Each type has a definition with fields like those of the members' faults. */
import { FAULTS, type FaultField } from '@polder/core/simulation';

/**
 * `silent`: all bytes are held back. `answers`: requests arrive, but responses are held back. `reset`: all connections
 * are reset, including new ones.
 */
export const CUTS = ['silent', 'answers', 'reset'] as const;
export type Cut = (typeof CUTS)[number];

export type ProcessFault = { readonly process: number } & (
  | { readonly type: 'killProcess' | 'startProcess' | 'pauseProcess' | 'resumeProcess' | 'reconnect' }
  /** Without `members`, the process is cut off from all of them. */
  | { readonly type: 'cutOff'; readonly how: Cut; readonly members?: readonly number[] }
  | { readonly type: 'shiftClock'; readonly driftPpm: number; readonly aheadMs: number }
);

interface FaultDefinition<OwnFault> {
  readonly fields: Readonly<Record<string, FaultField>>;
  readonly repairs?: (fault: OwnFault) => boolean;
  /** The description that follows "process 2". */
  readonly sentence: (fault: OwnFault) => string;
}

const { member: process, driftPpm, stepMs: aheadMs } = FAULTS.clock.fields;
const how: FaultField<Cut> = {
  read: (given) => CUTS.find((cut) => cut === given),
  text: 'silent, answers or reset',
  default: 'silent',
};
const members: FaultField<readonly number[]> = {
  read: (given) =>
    Array.isArray(given) && given.length > 0 && given.every((each) => process.read(each) !== undefined)
      ? given
      : undefined,
  text: 'a list such as [1, 3]',
  isOptional: true,
};
const CUT_PHRASES = { silent: 'is cut off from', answers: 'gets no answers from', reset: 'is refused by' };

export const PROCESS_FAULTS: {
  readonly [Type in ProcessFault['type']]: FaultDefinition<ProcessFault & { readonly type: Type }>;
} = {
  killProcess: { fields: { process }, sentence: () => 'is killed' },
  startProcess: { fields: { process }, repairs: () => true, sentence: () => 'starts again' },
  pauseProcess: { fields: { process }, sentence: () => 'is paused' },
  resumeProcess: { fields: { process }, repairs: () => true, sentence: () => 'goes on' },
  cutOff: {
    fields: { process, how, members },
    sentence: (fault) => `${CUT_PHRASES[fault.how]} ${fault.members?.map((id) => `m${id}`).join(', ') ?? 'all members'}`,
  },
  reconnect: { fields: { process }, repairs: () => true, sentence: () => 'reaches all members again' },
  shiftClock: {
    fields: { process, driftPpm, aheadMs },
    repairs: (fault) => fault.driftPpm === 0 && fault.aheadMs === 0,
    sentence: (fault) => `has a clock that drifts by ${fault.driftPpm} ppm and is ${fault.aheadMs} ms ahead`,
  },
};

export function getFaultDefinition(fault: ProcessFault): FaultDefinition<ProcessFault> {
  return PROCESS_FAULTS[fault.type] as FaultDefinition<ProcessFault>;
}
