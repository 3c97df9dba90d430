/** The events that `polder sim` prints, in order of simulated time. With `--json`, each becomes one line. */
import type { Fault, RunReport } from '@polder/core/simulation';

export interface MemberStatusRow {
  readonly member: number;
  readonly state: 'up' | 'paused' | 'down';
  /** The member's role, or null if it is down. */
  readonly role: string | null;
  readonly term: number | null;
  readonly commit: number | null;
  readonly applied: number | null;
}

export type SimEvent =
  | {
      readonly type: 'begin';
      readonly atUs: 0;
      readonly seed: number;
      readonly members: number;
      /** The duration of the fault phase. */
      readonly forUs: number;
    }
  | { readonly type: 'fault'; readonly atUs: number; readonly fault: Fault; readonly words: string }
  | { readonly type: 'elected'; readonly atUs: number; readonly member: number; readonly term: number }
  /** The member stopped itself, for example because its disk failed or the cluster removed it. */
  | { readonly type: 'stopped'; readonly atUs: number; readonly member: number; readonly why: string }
  | { readonly type: 'status'; readonly atUs: number; readonly members: readonly MemberStatusRow[] }
  /** The end of the fault phase. The cluster must make progress from here on. */
  | { readonly type: 'healed'; readonly atUs: number }
  | { readonly type: 'violation'; readonly atUs: number; readonly rule: string; readonly sentence: string }
  | { readonly type: 'end'; readonly atUs: number; readonly report: SimReport };

/** The statistics and the verdict of a run. */
export type SimReport = Omit<RunReport, 'history' | 'faultTimes' | 'hashes' | 'trace' | 'unplayed'>;
