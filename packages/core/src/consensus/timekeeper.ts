import type { ByteReader, ByteWriter } from '../base/bytes.ts';
import type { ReplicaStatus } from './replica.ts';
import type { StateMachine } from './state-machine.ts';

/**
 * Proposes commands as time passes, such as the expiry of a lease. A state machine has no clock, so everything that shall happen in it at
 * a certain time needs a log entry. The member that leads proposes it.
 */
export interface Timekeeper<Result, Query, Answer> {
  /** The time at which it needs a turn at the latest, or infinity. */
  readonly dueUs: number;
  /** Returns the commands to propose now. Called in each turn of the driver. */
  onTurn(
    nowUs: number,
    status: ReplicaStatus,
    state: Pick<StateMachine<Result, Query, Answer>, 'query'>,
  ): readonly Uint8Array[];
  /** Called with the result of each applied entry that was not a repeat. */
  onApplied(nowUs: number, result: Result): void;
  /** Called before `onTurn` if this leader could not serve requests for `durationUs`. That time must not count against clients. */
  onUnserved?(nowUs: number, durationUs: number): void;
  save(writer: ByteWriter): void;
  load(reader: ByteReader): void;
}
