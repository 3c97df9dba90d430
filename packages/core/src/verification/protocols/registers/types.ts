import type {
  CheckpointOptions,
  HostStatus,
  RegisterOutcome,
  RegisterRequest,
  RegistersOptions,
  RegisterTiming,
} from '../../../registers/index.ts';
import type { RegisterRules } from '../../../registers/rules.ts';
import type { MemberChanges } from './agreed-members.ts';

/** Options of the `registers()` function. */
export interface RegistersSimulationOptions {
  readonly timing?: RegisterTiming;
  /** Overrides of the protocol's safety rules, used to inject bugs. */
  readonly rules?: Partial<RegisterRules>;
  readonly limits?: RegistersOptions['limits'];
  readonly checkpoint?: CheckpointOptions;
  /** Key prefixes that have their own consistency policy. */
  readonly buckets?: RegistersOptions['buckets'];
  /** The data that the members start with. */
  readonly initial?: RegistersOptions['initial'];
  /** Has no effect: the registers always use the newest rules. */
  readonly upgradeAfterUs?: number;
  /** Membership changes. Default: the members stay the same. */
  readonly changes?: MemberChanges;
}

/**
 * A client's request. `repeats` enables one retry of a `strong` write whose outcome is unknown. The retry reuses the
 * tag (version timestamp).
 */
export interface RegistersClientRequest {
  readonly request: RegisterRequest;
  readonly repeats: boolean;
}

export type RegistersMemberStatus = HostStatus & { readonly member: number; readonly ready: boolean };

/** The types of requests, outcomes and status in simulated registers. */
export interface RegistersTypes {
  readonly request: RegistersClientRequest;
  readonly outcome: RegisterOutcome;
  readonly status: RegistersMemberStatus;
}

/** Checkpoints the log every few dozen writes, in chunks of a few versions. */
export const SMALL_CHECKPOINTS: CheckpointOptions = { growthBytesMin: 8_000, pieceBytes: 250 };

/** Short intervals, so that every timer fires within a second or two of virtual time. */
export const FAST_REGISTER_TIMING: RegisterTiming = {
  exchangeUs: 60_000,
  retryUs: 40_000,
  auditUs: 250_000,
  awayUs: 400_000,
};
