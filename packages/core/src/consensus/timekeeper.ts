import type { ByteReader, ByteWriter } from '../base/bytes.ts';
import type { ReplicaStatus } from './replica.ts';
import type { StateMachine } from './state-machine.ts';

/**
 * Proposes time-triggered commands, such as the expiry of a lease. A state machine has no clock, so the leader turns
 * each such event into a log entry.
 */
export interface Timekeeper<Result, Query, Answer> {
  /** When the driver must next call `onTurn`, or Infinity. */
  readonly dueUs: number;
  /** Returns the commands to propose now. Called in each driver iteration. */
  onTurn(
    nowUs: number,
    status: ReplicaStatus,
    state: Pick<StateMachine<Result, Query, Answer>, 'query'>,
  ): readonly Uint8Array[];
  /** Called for every applied entry, the leaders' own included. PBFT does not call it. */
  onEntry?(index: number, term: number): void;
  /** Called with the result of each applied entry that was not a duplicate. */
  onApplied(nowUs: number, result: Result): void;
  /**
   * Called before `onTurn` if this leader could not serve requests for `durationUs`. That time must not count towards
   * clients' deadlines, such as lease expiry.
   */
  onOutage?(nowUs: number, durationUs: number): void;
  save(writer: ByteWriter): void;
  load(reader: ByteReader): void;
}
