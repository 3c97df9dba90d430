/**
 * The faults that can be injected into workload processes. Each type has a definition that lists its fields, in the
 * same form as the definitions of member faults.
 */
import { FAULTS, type FaultField } from '@polder/core/simulation';

/**
 * The ways to cut a process off from the members. `silent`: all bytes are held back. `answers`: requests arrive, but
 * responses are held back. `reset`: all connections are reset, including new ones.
 */
export const CUT_MODES = ['silent', 'answers', 'reset'] as const;
export type CutMode = (typeof CUT_MODES)[number];

export type ProcessFault = { readonly process: number } & (
  | { readonly type: 'killProcess' | 'startProcess' | 'pauseProcess' | 'resumeProcess' | 'reconnect' }
  /** If `members` is omitted, the process is cut off from every member. */
  | { readonly type: 'cutOff'; readonly how: CutMode; readonly members?: readonly number[] }
  | { readonly type: 'shiftClock'; readonly driftPpm: number; readonly aheadMs: number }
);

interface FaultDefinition<SpecificFault> {
  readonly fields: Readonly<Record<string, FaultField>>;
  /** Whether this step undoes an earlier fault instead of injecting one. */
  readonly isRepair?: (fault: SpecificFault) => boolean;
  /** Returns the phrase that follows "process N" in the fault's description, such as "is killed". */
  readonly describe: (fault: SpecificFault) => string;
}

const { member: processField, driftPpm, stepMs: aheadMs } = FAULTS.clock.fields;
const modeField: FaultField<CutMode> = {
  read: (value) => CUT_MODES.find((cut) => cut === value),
  text: 'silent, answers or reset',
  default: 'silent',
};
const membersField: FaultField<readonly number[]> = {
  read: (value) =>
    Array.isArray(value) && value.length > 0 && value.every((each) => processField.read(each) !== undefined)
      ? value
      : undefined,
  text: 'a list such as [1, 3]',
  isOptional: true,
};
const CUT_PHRASES = { silent: 'is cut off from', answers: 'gets no answers from', reset: 'is refused by' };

export const PROCESS_FAULTS: {
  readonly [Type in ProcessFault['type']]: FaultDefinition<ProcessFault & { readonly type: Type }>;
} = {
  killProcess: { fields: { process: processField }, describe: () => 'is killed' },
  startProcess: { fields: { process: processField }, isRepair: () => true, describe: () => 'starts again' },
  pauseProcess: { fields: { process: processField }, describe: () => 'is paused' },
  resumeProcess: { fields: { process: processField }, isRepair: () => true, describe: () => 'is resumed' },
  cutOff: {
    fields: { process: processField, how: modeField, members: membersField },
    describe: (fault) =>
      `${CUT_PHRASES[fault.how]} ${fault.members?.map((id) => `m${id}`).join(', ') ?? 'all members'}`,
  },
  reconnect: { fields: { process: processField }, isRepair: () => true, describe: () => 'reaches all members again' },
  shiftClock: {
    fields: { process: processField, driftPpm, aheadMs },
    isRepair: (fault) => fault.driftPpm === 0 && fault.aheadMs === 0,
    describe: (fault) =>
      `has a clock that drifts by ${fault.driftPpm} ppm and is ${Math.abs(fault.aheadMs)} ms ${fault.aheadMs < 0 ? 'behind' : 'ahead'}`,
  },
};

export function getFaultDefinition(fault: ProcessFault): FaultDefinition<ProcessFault> {
  return PROCESS_FAULTS[fault.type] as FaultDefinition<ProcessFault>;
}
